/* Copies the pending retries of a gone class to its successors, one batch at a time. In the same
 * way a new class inherits the pop retries that the group had before it was split, and an
 * heir gets the messages that heir.c chooses. It also moves the retries that stranded.c finds,
 * and runs the batches of share/catch_up.c.
 *
 * The gone class keeps its retries, in case it returns. How far they have been copied is recorded
 * in the offset table under a cursor name, after the copies are stored: a crash can repeat a copy,
 * but cannot skip one (invariant SC6). */
#include "broker/classes/classes_state.h"

#include "base/log.h"
#include "broker/classes/copies.h"
#include "broker/classes/share/absences.h"
#include "broker/disk/tier_reads.h"
#include "broker/feature.h"
#include "broker/pop/pop.h"
#include "codec/handle/pop_info.h"
#include "codec/stored/attempts.h"
#include "codec/stored/properties.h"
#include "codec/stored/record.h"
#include "meta/names.h"
#include "store/try_read.h"

enum { FILTERED_SCAN = 4096 };
enum { BATCH_MESSAGES = 64, BATCH_BYTES = 1 << 20, CURSOR_SUFFIX_BYTES = SUBSCRIPTION_ID_TEXT };

/* --- cursors --- */

/* No group name can contain '#'. */
void handover_put_cursor(struct slice stored_as, uint64_t token, struct buf *out)
{
    char digits[SUBSCRIPTION_ID_TEXT];
    buf_put_slice(out, stored_as);
    buf_put_u8(out, '#');
    buf_put_slice(out, subscription_id_format(token, digits));
}

void handover_put_cursor_name(const struct subscription_class *class, uint64_t successor,
                              struct buf *out)
{
    handover_put_cursor(class_stored_as(class), successor, out);
}

bool handover_is_cursor_name(struct slice name)
{
    return name.n > CURSOR_SUFFIX_BYTES && name.p[name.n - CURSOR_SUFFIX_BYTES] == '#';
}

void handover_forget(struct subscription_class *class, uint64_t successor)
{
    struct handover *batch = &class->group->table->handover;
    struct buf cursor = BUF_EMPTY;
    size_t kept = 0;
    /* The name that a move reads or writes may be about to change its owner. */
    if (batch->moves_in == class->group) batch->failed = true;
    for (size_t i = 0; i < class->successor_count; i++) {
        if (successor && class->successors[i] != successor) {
            class->successors[kept++] = class->successors[i];
            continue;
        }
        buf_clear(&cursor);
        handover_put_cursor_name(class, class->successors[i], &cursor);
        offsets_remove_group(class_broker(class)->offsets, buf_slice(&cursor));
        if (slice_eq(buf_slice(&batch->cursor), buf_slice(&cursor))) batch->failed = true;
    }
    class->successor_count = kept;
    buf_done(&cursor);
}

/* --- one batch --- */

static struct classes *table_of(const struct transfer *t)
{
    return t->from ? t->from->group->table : t->table;
}

static struct slice group_of(const struct transfer *t)
{
    return t->from ? slice_text(t->from->group->name) : t->group;
}

/* Returns whether the copies go to %RETRY%group, and not to a pop retry topic. */
static bool is_for_pulls(const struct transfer *t)
{
    return t->from ? t->to && !t->to->pops : t->origin.n > 0;
}

/* A move commits the reader's own offset, unless that was changed meanwhile. */
static bool may_commit(const struct handover *batch, struct offsets *offsets)
{
    struct slice topic = buf_slice(&batch->topic), name = buf_slice(&batch->cursor);
    if (batch->failed || !batch->is_move) return !batch->failed;
    if (offsets_query(offsets, topic, name, batch->queue_id) != batch->first_offset) return false;
    offsets_take_reset(offsets, topic, name, batch->queue_id);
    return true;
}

/* After a failure the next tick repeats the batch. */
static void finish_step(struct classes *table)
{
    struct handover *batch = &table->handover;
    if (--batch->storing) return;
    batch->busy = false;
    if (!may_commit(batch, table->broker->offsets)) return;
    offsets_commit(table->broker->offsets, SLICE("classes"), buf_slice(&batch->topic),
                   buf_slice(&batch->cursor), batch->queue_id, batch->next_offset);
    classes_schedule(table, 0);
}

static void on_stored(void *ctx, err_t e)
{
    struct classes *table = ctx;
    if (e) table->handover.failed = true;
    err_drop(e, "the batch is copied again");
    finish_step(table);
}

static void put_properties(const struct transfer *t, const struct message *m, struct slice origin,
                           struct buf *out)
{
    char digits[SUBSCRIPTION_ID_TEXT];
    properties_put_without(out, m->properties, CLASS_PROPERTY);
    if (t->choose && !properties_get(m->properties, SLICE(INHERITED_PROPERTY)).n)
        properties_put(out, SLICE(INHERITED_PROPERTY),
                       subscription_id_format(t->from->set->id, digits));
    if (t->choose && t->to->pops &&
        !slice_eq(properties_get(m->properties, SLICE("ORIGIN_GROUP")),
                  slice_text(t->to->group->name)))
        properties_put(out, SLICE("ORIGIN_GROUP"), slice_text(t->to->group->name));
    if (!t->to || t->to->pops) return;
    if (t->origin.n) properties_put(out, SLICE("RETRY_TOPIC"), origin);
    properties_put(out, CLASS_PROPERTY, subscription_id_format(t->to->token, digits));
}

/* A retry under the group's name needs only one receiver: the class that pops it there, or else the
 * oldest one that subscribes to it. */
static bool has_other_receiver(const struct transfer *t, const struct message *m)
{
    const struct class_group *group = t->to->group;
    bool is_older = true;
    for (size_t i = 0; i < group->count; i++) {
        const struct subscription_class *other = group->classes[i];
        is_older &= other != t->to;
        if (other->merged || !other->pops || !(is_older || class_has_group_name(other))) continue;
        if (class_accepts(other, t->origin, m->properties) &&
            !class_pop_discards(other, t->origin, m->properties))
            return true;
    }
    return false;
}

static bool is_passed_on(const struct transfer *t, const struct message *m, struct slice origin)
{
    if (t->absence) return catch_up_takes(t, m, origin);
    if (!t->from) return stranded_is_owed(t, m);
    if (!t->to) return true;
    if (!class_matches(t->to, origin, m->properties)) return false;
    if (t->origin.n) return !t->inherits || !has_other_receiver(t, m);
    bool gets_it_anyway = !t->to->pops && classes_gets_retry(t->to, m->properties);
    return classes_gets_retry(t->from, m->properties) && !gets_it_anyway;
}

/* Returns why no pop could get a retry that is moved, or DEAD_NOT. */
static enum dead_letter_reason find_obstacle(const struct transfer *t, const struct message *m,
                                             struct slice origin)
{
    if (t->from || is_for_pulls(t)) return DEAD_NOT;
    if (!topics_find(t->table->broker->topics, origin)) return DEAD_NO_TOPIC;
    return t->to && class_pop_discards(t->to, origin, m->properties) ? DEAD_OTHER_TAG : DEAD_NOT;
}

static err_t store_copy(const struct transfer *t, const struct message *m, struct slice origin)
{
    struct classes *table = table_of(t);
    struct broker *b = table->broker;
    if (t->absence) return catch_up_copy(t, m, on_stored, table);
    struct copy_target target = {group_of(t), t->cursor, origin, is_for_pulls(t), !t->from};
    if (t->from) target.reader = t->to ? class_stored_as(t->to) : target.group;
    /* Such a retry must neither be skipped nor hold up those behind it. */
    enum dead_letter_reason obstacle = find_obstacle(t, m, origin);
    if (obstacle) return copies_store_dead_letter(b, &target, m, obstacle, on_stored, table);
    struct buf properties = BUF_EMPTY;
    if (t->from)
        put_properties(t, m, origin, &properties);
    else
        copies_put_properties(b, &target, m->properties, &properties);
    err_t e = copies_store(b, &target, m, buf_slice(&properties), on_stored, table);
    buf_done(&properties);
    return e;
}

/* Returns whether a copy is being stored. */
static bool copy_message(const struct transfer *t, const struct message *m, struct slice origin)
{
    err_t e = store_copy(t, m, origin);
    if (!e) {
        table_of(t)->handover.storing++;
        return true;
    }
    if (err_code(e) == ERR_MESSAGE_ILLEGAL) {
        log_error("class.retry_not_passed group=\"%.*s\" topic=\"%.*s\" offset=%lld error=\"%s\"",
                  SLICE_ARG(group_of(t)), SLICE_ARG(t->topic), (long long)m->queue_offset,
                  err_text(e));
    }
    err_drop(e, "the message waits for the next batch");
    return false;
}

/* Ends the batch before a message that must wait. The copies before it are not repeated. */
static void stop_before(struct handover *batch, const struct message *m)
{
    batch->next_offset = m->queue_offset;
    batch->failed |= m->queue_offset <= batch->first_offset;
}

/* Adds to `*copies`. Returns false if the batch has ended. */
static bool copy_or_stop(const struct transfer *t, const struct message *m, struct slice origin,
                         size_t *copies)
{
    bool is_copied = copy_message(t, m, origin);
    if (!is_copied) stop_before(&table_of(t)->handover, m);
    *copies += is_copied;
    return is_copied;
}

/* The same for a record. A retry topic cannot hold a whole batch in one. */
static bool copy_record(const struct transfer *t, const struct message *record, struct slice origin,
                        size_t *copies)
{
    if (!(record->sys_flag & SYS_FLAG_INNER_BATCH)) return copy_or_stop(t, record, origin, copies);
    const struct handover *batch = &table_of(t)->handover;
    struct message m = *record;
    bool is_broken;
    for (struct slice rest = record->body; !batch->failed && batch_next(&rest, &m, &is_broken);) {
        m.body_crc = record_crc(m.body);
        if (m.queue_offset >= batch->first_offset && !copy_or_stop(t, &m, origin, copies))
            return false;
        m.queue_offset++;
    }
    return true;
}

/* Returns the number of copies. A message that must wait becomes the batch's next offset. */
static size_t copy_records(const struct transfer *t, const struct read_result *result)
{
    struct handover *batch = &table_of(t)->handover;
    struct transfer one = *t;
    size_t copies = 0;
    struct message m;
    for (size_t i = 0; i < result->slices; i++) {
        struct slice rest = result->slice[i].bytes;
        while (!batch->failed && rest.n && record_read(rest, &m) == RECORD_WHOLE) {
            struct slice origin =
                t->origin.n ? t->origin : properties_get(m.properties, SLICE("RETRY_TOPIC"));
            if (!t->from) origin = attempts_consumed_topic(origin, t->group);
            if (t->choose && !t->choose(t, &m, origin, &one.to)) {
                stop_before(batch, &m);
                return copies;
            }
            bool is_wanted = t->choose ? one.to != NULL : is_passed_on(t, &m, origin);
            if (is_wanted && !copy_record(&one, &m, origin, &copies)) return copies;
            rest = slice_skip(rest, record_read_size(&m));
        }
    }
    return copies;
}

static void log_copies(const struct transfer *t, size_t copies)
{
    char from[SUBSCRIPTION_ID_TEXT], to[SUBSCRIPTION_ID_TEXT];
    if (t->absence) {
        log_often("subscription.caught_up group=\"%.*s\" topic=\"%.*s\" messages=%zu",
                  SLICE_ARG(t->group), SLICE_ARG(absence_topic(t->absence)), copies);
        return;
    }
    if (!t->from) {
        log_often("group.retries_moved group=\"%.*s\" from=\"%.*s\" messages=%zu",
                  SLICE_ARG(t->group), SLICE_ARG(t->topic), copies);
        return;
    }
    subscription_id_format(t->from->set->id, from);
    if (t->choose) {
        log_often("class.inherited group=\"%s\" class=%s messages=%zu", t->from->group->name, from,
                  copies);
    } else if (t->to && !t->inherits) {
        subscription_id_format(t->to->set->id, to);
        log_often("class.retries_passed group=\"%s\" class=%s successor=%s messages=%zu",
                  t->from->group->name, from, to, copies);
    }
}

static void on_fetched(struct disk_wait *wait, bool stopping)
{
    struct classes *table = LIST_OWNER(wait, struct classes, handover.disk);
    table->handover.busy = false;
    if (!stopping) classes_tick(table);
}

static void on_tier_read(struct disk_wait *wait, bool stopping)
{
    struct classes *table = LIST_OWNER(wait, struct classes, handover.tier);
    table->handover.awaits_tier = false;
    if (!stopping && !wait->fetch.error) classes_tick(table);
}

enum batch_result handover_wait_for_disk(struct classes *table)
{
    struct handover *batch = &table->handover;
    batch->busy = !store_miss_is_in_tier(table->broker->store);
    if (batch->busy) {
        batch->disk.go_on = on_fetched;
        disk_wait(table->broker, &batch->disk);
    } else if (batch->awaits_tier) {
        tier_read_prefetch(table->broker);
    } else {
        batch->awaits_tier = true;
        batch->tier.go_on = on_tier_read;
        disk_wait(table->broker, &batch->tier);
    }
    return batch->busy ? BATCH_COLD : BATCH_STOPPED;
}

void classes_watch_reads(struct broker *b, class_read_watcher *watcher)
{
    feature_classes(b)->read_watcher = watcher;
}

enum batch_result handover_begin_batch(const struct transfer *t, int32_t queue_id, int64_t offset)
{
    struct classes *table = table_of(t);
    struct handover *batch = &table->handover;
    struct read_request request = {
        .topic = t->topic,
        .queue_id = queue_id,
        .offset = offset,
        .max_messages = BATCH_MESSAGES,
        .max_bytes = BATCH_BYTES,
        .max_scan = t->filter ? FILTERED_SCAN : BATCH_MESSAGES,
        .filter = t->filter,
    };
    if (t->absence && request.max_scan > t->end_offset - offset)
        request.max_scan = (int32_t)(t->end_offset - offset);
    struct read_result result;
    batch->busy = true;
    if (!store_try_read(table->broker->store, &request, &result))
        return handover_wait_for_disk(table);
    buf_clear(&batch->topic);
    buf_put_slice(&batch->topic, t->topic);
    buf_clear(&batch->cursor);
    buf_put_slice(&batch->cursor, t->cursor);
    batch->queue_id = queue_id;
    batch->is_move = t->choose || (!t->from && !t->absence);
    batch->moves_in = batch->is_move ? class_group_find(table, group_of(t)) : NULL;
    batch->first_offset = offset;
    batch->next_offset = result.next_offset;
    batch->failed = result.next_offset <= offset;
    batch->storing = 1;
    struct group_queue queue = {t->from ? class_stored_as(t->from) : t->cursor, t->topic, queue_id};
    if (table->read_watcher && !t->absence && (batch->is_move || result.status != READ_FOUND))
        table->read_watcher(table->broker, &queue, offset, &result);
    size_t copies = copy_records(t, &result);
    if (copies) log_copies(t, copies);
    bool has_stopped = batch->failed || batch->next_offset < result.next_offset;
    read_result_release(&result);
    finish_step(table);
    if (has_stopped) return BATCH_STOPPED;
    return batch->next_offset < store_max_offset(table->broker->store, t->topic, queue_id)
               ? BATCH_HAS_MORE
               : BATCH_AT_END;
}

/* --- finding work --- */

static bool continue_topic(const struct transfer *t)
{
    struct broker *b = table_of(t)->broker;
    const struct topic *topic = topics_find(b->topics, t->topic);
    int32_t queues = topic ? topic->config.read_queues : 0;
    for (int32_t id = 0; id < queues; id++) {
        int64_t consumed = offsets_query(b->offsets, t->topic, class_stored_as(t->from), id);
        int64_t copied = offsets_query(b->offsets, t->topic, t->cursor, id);
        int64_t offset = consumed > copied ? consumed : copied;
        /* A class that pops and has never read %RETRY%group has nothing pending there. */
        if (offset < 0 && t->from->pops && !t->origin.n) continue;
        if (offset < 0) offset = 0;
        if (offset >= store_max_offset(b->store, t->topic, id)) continue;
        if (stranded_is_hidden(b, t->topic, id)) continue;
        if (!table_of(t)->handover.busy) handover_begin_batch(t, id, offset);
        return true;
    }
    return false;
}

static bool continue_successor(struct transfer *t)
{
    const struct subscription_set *set = t->from->set;
    struct buf topic = BUF_EMPTY;
    bool pending = false;
    /* A merged record has no retries of its own in %RETRY%group. */
    if (t->to) {
        retry_topic_name(group_of(t), &topic);
        t->topic = buf_slice(&topic);
        pending = continue_topic(t);
    }
    for (size_t i = 0; !pending && i < set->count; i++) {
        for (enum pop_kind kind = POP_RETRY_V1; !pending && kind < POP_KINDS; kind++) {
            t->origin = set->filters[i].topic;
            buf_clear(&topic);
            pop_topic_name(kind, class_stored_as(t->from), t->origin, &topic);
            t->topic = buf_slice(&topic);
            pending = continue_topic(t);
        }
    }
    buf_done(&topic);
    return pending;
}

bool handover_continue(const struct subscription_class *class)
{
    struct buf cursor = BUF_EMPTY;
    bool pending = false;
    /* A cursor counts only once the file names its successor, and a copy's mark its class. */
    if (class->group->version > class->group->table->file.saved_version) return true;
    for (size_t i = 0; !pending && i < class->successor_count; i++) {
        buf_clear(&cursor);
        handover_put_cursor_name(class, class->successors[i], &cursor);
        struct transfer transfer = {
            .from = class,
            .to = class_by_token(class->group, class->successors[i]),
            .cursor = buf_slice(&cursor),
        };
        pending = continue_successor(&transfer);
    }
    buf_done(&cursor);
    return pending;
}

/* --- the retries of the group's own name --- */

bool handover_has_unread(const struct broker *b, struct slice group, struct slice topic)
{
    int32_t queues = class_queue_count(b, topic);
    for (int32_t id = 0; id < queues; id++) {
        int64_t end = store_max_offset(b->store, topic, id);
        if (end > 0 && end > offsets_query(b->offsets, topic, group, id)) return true;
    }
    return false;
}

/* The cursor marks the inheritance, so a topic that does not exist yet gets one too. */
static void start_cursor(struct broker *b, struct slice group, struct slice topic,
                         struct slice cursor)
{
    int32_t queues = class_queue_count(b, topic);
    for (int32_t id = 0; id < queues || id == 0; id++) {
        int64_t offset = offsets_query(b->offsets, topic, group, id);
        offsets_commit(b->offsets, SLICE("classes"), topic, cursor, id, offset > 0 ? offset : 0);
    }
}

void handover_begin_inheritance(const struct subscription_class *class)
{
    struct broker *b = class_broker(class);
    struct slice group = slice_text(class->group->name);
    struct buf cursor = BUF_EMPTY, topic = BUF_EMPTY;
    handover_put_cursor_name(class, 0, &cursor);
    for (size_t i = 0; i < class->set->count; i++) {
        struct slice origin = class->set->filters[i].topic;
        /* Until pop has read its log, nothing is known about messages in flight. */
        bool in_flight =
            !pop_has_started(feature_pop(b)) || class_topic_in_flight(b, group, origin, false);
        for (enum pop_kind kind = POP_RETRY_V1; kind < POP_KINDS; kind++) {
            buf_clear(&topic);
            pop_topic_name(kind, group, origin, &topic);
            if (!in_flight && !handover_has_unread(b, group, buf_slice(&topic))) continue;
            start_cursor(b, group, buf_slice(&topic), buf_slice(&cursor));
        }
    }
    buf_done(&cursor);
    buf_done(&topic);
}

/* If the class with the group's name does not read this retry topic, the originals stay unread. The
 * cursor becomes an offset of the heir, which then skips them when it takes the group's name. */
static void keep_cursor(const struct transfer *t)
{
    struct broker *b = class_broker(t->to);
    const struct subscription_class *named = class_by_slot(t->to->group, 0);
    if (named && subscription_set_find(named->set, t->origin)) return;
    for (int32_t id = 0; id < class_queue_count(b, t->topic); id++) {
        int64_t copied = offsets_query(b->offsets, t->topic, t->cursor, id);
        if (copied <= 0) continue;
        offsets_commit(b->offsets, SLICE("classes"), t->topic, class_stored_as(t->to), id, copied);
    }
}

/* Returns whether more retries can still be inherited from this retry topic. */
static bool continue_inherited_topic(const struct transfer *t)
{
    struct broker *b = class_broker(t->to);
    const struct class_group *group = t->to->group;
    if (!offsets_find(b->offsets, t->topic, t->cursor)) return false;
    if (group->version > group->table->file.saved_version || continue_topic(t)) return true;
    if (class_topic_in_flight(b, slice_text(group->name), t->origin, false)) return true;
    keep_cursor(t);
    offsets_remove(b->offsets, t->topic, t->cursor);
    return false;
}

bool handover_continue_inheritance(const struct subscription_class *class)
{
    if (class->merged || class_has_group_name(class)) return false;
    struct buf cursor = BUF_EMPTY, topic = BUF_EMPTY;
    bool pending = false;
    handover_put_cursor_name(class, 0, &cursor);
    struct transfer t = {
        .from = class, .to = class, .cursor = buf_slice(&cursor), .inherits = true};
    for (size_t i = 0; i < class->set->count; i++) {
        for (enum pop_kind kind = POP_RETRY_V1; kind < POP_KINDS; kind++) {
            t.origin = class->set->filters[i].topic;
            buf_clear(&topic);
            pop_topic_name(kind, slice_text(class->group->name), t.origin, &topic);
            t.topic = buf_slice(&topic);
            pending |= continue_inherited_topic(&t);
        }
    }
    buf_done(&cursor);
    buf_done(&topic);
    return pending;
}
