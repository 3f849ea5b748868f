/* Copies the messages that a group has missed to the retry topic, once a consumer of their
 * subscription has returned. handover.c reads and stores the batches. */
#include "broker/classes/share/absences.h"

#include "broker/classes/skips.h"
#include "broker/feature.h"
#include "codec/stored/record.h"

static bool was_missed(const struct absence *absence, struct slice properties)
{
    if (!matcher_matches(absence->filters[0].matchers, properties)) return false;
    for (size_t i = 1; i < absence->filter_count; i++) {
        if (matcher_matches(absence->filters[i].matchers, properties)) return false;
    }
    return matcher_matches(absence->returned.matchers, properties);
}

/* The consumer's class may have taken the group's name since. */
static struct slice find_reader(const struct absence *absence)
{
    const struct subscription_class *class =
        class_by_storage_name(absence->table, slice_text(absence->reader));
    return class && !class->retired ? class_stored_as(class) : slice_text(absence->group);
}

bool catch_up_takes(const struct transfer *t, const struct message *m, struct slice origin)
{
    const struct absence *absence = t->absence;
    if (!slice_eq(origin, absence_topic(absence)) || !was_missed(absence, m->properties))
        return false;
    /* In %RETRY%group, the other consumers have taken all but the copies. */
    if (!t->origin.n && !share_is_copy(m->properties)) return false;
    if (!absence->only_counts) return true;
    struct group_queue queue = {find_reader(absence), t->topic, m->queue_id};
    skips_note_message(t->table->broker, &queue, m->queue_offset);
    return false;
}

err_t catch_up_copy(const struct transfer *t, const struct message *m, append_done *done, void *ctx)
{
    struct copy_target target = {
        .group = t->group,
        .reader = find_reader(t->absence),
        .origin = absence_topic(t->absence),
        .is_for_pulls = !t->absence->pops,
        .starts_reader = true,
    };
    return share_store_copy(t->table->broker, &target, m, 1, done, ctx);
}

static bool has_tag(void *ctx, int64_t tag_hash)
{
    const struct subscription *tags = ctx;
    return filter_tags_match(tags->codes.items, tags->codes.count, tag_hash);
}

static bool continue_topic(struct transfer *t, struct slice end_cursor)
{
    struct broker *b = t->table->broker;
    for (int32_t id = 0; id < class_queue_count(b, t->topic); id++) {
        int64_t next = offsets_query(b->offsets, t->topic, t->cursor, id);
        t->end_offset = offsets_query(b->offsets, t->topic, end_cursor, id);
        if (next < 0 || next >= t->end_offset) continue;
        if (next >= store_max_offset(b->store, t->topic, id)) continue;
        if (!t->table->handover.busy) handover_begin_batch(t, id, next);
        return true;
    }
    return false;
}

bool catch_up_continue(struct absence *absence)
{
    /* A cursor counts only once the file names it. */
    if (absence->table->file.version > absence->table->file.saved_version) return true;
    struct buf topic = BUF_EMPTY, next = BUF_EMPTY, end = BUF_EMPTY;
    struct subscription *tags = &absence->filters[0].matchers->tags;
    struct read_filter filter = {.entry = has_tag, .ctx = tags};
    absence_put_cursor(absence, CURSOR_NEXT, &next);
    absence_put_cursor(absence, CURSOR_END, &end);
    struct transfer t = {
        .absence = absence,
        .table = absence->table,
        .group = slice_text(absence->group),
        .cursor = buf_slice(&next),
        .filter = tags->codes.count ? &filter : NULL,
    };
    bool is_pending = false;
    for (int index = 0; !is_pending && index < ABSENCE_TOPICS; index++) {
        absence_put_topic(absence, index, &topic);
        t.topic = buf_slice(&topic);
        t.origin = index == 1 ? SLICE("") : absence_topic(absence);
        is_pending = continue_topic(&t, buf_slice(&end));
    }
    buf_done(&topic);
    buf_done(&next);
    buf_done(&end);
    return is_pending;
}
