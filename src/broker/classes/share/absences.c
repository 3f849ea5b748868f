/* The records of ended subscriptions, and their cursors in the offset table. */
#include "broker/classes/share/absences.h"

#include "base/log.h"
#include "base/utf8.h"
#include "broker/classes/share/rules.h"
#include "broker/feature.h"
#include "codec/handle/pop_info.h"
#include "meta/names.h"

#include <assert.h>
#include <stdlib.h>

#define COMMITTER SLICE("classes")
#define ABSENCE_OF(at) LIST_OWNER(at, struct absence, node)

enum { LOGGED_EXPRESSION_BYTES = 200 };

/* --- records --- */

struct absence *absence_add(struct classes *table, struct slice group, struct slice stored_as,
                            uint64_t token)
{
    struct absence *absence = must_zero(sizeof *absence);
    absence->table = table;
    absence->group = must_dup(group);
    absence->stored_as = must_dup(stored_as);
    absence->token = token ? token : table->absences.last_token + 2;
    if (absence->token > table->absences.last_token) table->absences.last_token = absence->token;
    list_add(&table->absences.list, &absence->node);
    table->absences.count++;
    return absence;
}

static err_t compile_filter(const struct class_filter *filter, struct variant *out)
{
    struct subscription_set *set = NULL;
    err_t e = subscription_set_new(filter, 1, &set);
    if (!e && set->count != 1) e = err_new(ERR_INVALID, "a retry topic has no filter");
    if (!e) variant_init(out, set);
    free(set);
    return e;
}

err_t absence_add_filter(struct absence *absence, const struct class_filter *filter)
{
    struct variant compiled;
    err_t e = compile_filter(filter, &compiled);
    if (e) return e;
    absence->filters =
        must_realloc(absence->filters, (absence->filter_count + 1) * sizeof *absence->filters);
    absence->filters[absence->filter_count++] = compiled;
    absence->table->absences.bytes += compiled.set->text.n;
    return NULL;
}

err_t absence_set_reader(struct absence *absence, const struct class_filter *filter,
                         struct slice reader, bool pops)
{
    err_t e = compile_filter(filter, &absence->returned);
    if (e) return e;
    absence->reader = must_dup(reader);
    absence->pops = pops;
    return NULL;
}

static void free_absence(struct absence *absence)
{
    for (size_t i = 0; i < absence->filter_count; i++) {
        absence->table->absences.bytes -= absence->filters[i].set->text.n;
        variant_done(&absence->filters[i]);
    }
    if (absence->reader) variant_done(&absence->returned);
    absence->table->absences.count--;
    list_remove(&absence->node);
    free(absence->filters);
    free(absence->group);
    free(absence->stored_as);
    free(absence->reader);
    free(absence);
}

void absence_remove(struct absence *absence)
{
    if (!absence->removed_version) absence->removed_version = class_file_mark_table(absence->table);
}

static bool is_waiting(const struct absence *absence, struct slice group)
{
    return !absence->removed_version && !absence->reader &&
           slice_eq(slice_text(absence->group), group);
}

/* --- cursors --- */

void absence_put_cursor(const struct absence *absence, enum absence_cursor cursor, struct buf *out)
{
    buf_clear(out);
    handover_put_cursor(slice_text(absence->group), absence->token + cursor, out);
}

void absence_put_topic(const struct absence *absence, int index, struct buf *out)
{
    static const enum pop_kind kinds[ABSENCE_TOPICS] = {POP_NORMAL, POP_NORMAL, POP_RETRY_V1,
                                                        POP_RETRY_V2};
    buf_clear(out);
    if (index == 1)
        retry_topic_name(slice_text(absence->group), out);
    else
        pop_topic_name(kinds[index], slice_text(absence->stored_as), absence_topic(absence), out);
}

static struct position_facts gather_position(struct broker *b, const struct group_queue *queue)
{
    const struct queue_offsets *at =
        offsets_of_queue(b->offsets, queue->topic, queue->group, queue->queue_id);
    return (struct position_facts){
        .committed = at ? at->committed : -1,
        .pulled = at ? at->pulled : -1,
        .reset = at ? at->reset : -1,
        .max_offset = store_max_offset(b->store, queue->topic, queue->queue_id),
        .puller_is_connected = at && members_client_of(&b->members, at->last.puller),
        .is_retry = topic_name_is_retry(queue->topic),
    };
}

static int64_t find_start(struct broker *b, const struct group_queue *queue)
{
    struct position_facts facts = gather_position(b, queue);
    if (facts.committed < 0)
        facts.starts_at_zero = class_starts_at_zero(b->store, queue->topic, queue->queue_id);
    int64_t start = share_find_absence_start(&facts);
    bool has_only_commit = facts.committed >= 0 && facts.reset < 0 && !facts.puller_is_connected;
    assert(!has_only_commit || start == facts.committed); /* SH5 */
    return start;
}

static int64_t find_end(struct broker *b, const struct group_queue *queue, bool pops)
{
    struct position_facts facts = gather_position(b, queue);
    facts.pops = pops;
    int64_t end = share_find_absence_end(&facts);
    assert(facts.committed < 0 || facts.reset >= 0 || end >= facts.pulled); /* SH5 */
    return end;
}

/* Returns the lowest offset at which a subscription of the group has ended in the queue, or -1. */
static int64_t find_lowest_cursor(const struct classes *table, struct slice group,
                                  const struct group_queue *queue)
{
    struct buf name = BUF_EMPTY;
    int64_t lowest = -1;
    LIST_EACH(&table->absences.list, node) {
        const struct absence *absence = ABSENCE_OF(node);
        if (!is_waiting(absence, group)) continue;
        if (!slice_eq(absence_topic(absence), queue->topic)) continue;
        absence_put_cursor(absence, CURSOR_NEXT, &name);
        int64_t next =
            offsets_query(table->broker->offsets, queue->topic, buf_slice(&name), queue->queue_id);
        if (next >= 0 && (lowest < 0 || next < lowest)) lowest = next;
    }
    buf_done(&name);
    return lowest;
}

static size_t count_subscribers(struct broker *b, struct slice group, struct slice topic)
{
    const struct member_group *members = members_consumers(&b->members, group);
    size_t count = 0;
    if (!members) return 0;
    LIST_EACH(&members->members, node) {
        const struct member *member = MEMBER_OF(node);
        for (size_t i = 0; i < member->count; i++)
            count += slice_eq(member->interests[i].subscription.topic, topic);
    }
    return count;
}

void absences_restore_offset(const struct classes *table, struct slice group,
                             const struct group_queue *queue)
{
    struct broker *b = table->broker;
    struct position_facts facts = gather_position(b, queue);
    if (facts.committed >= 0 || facts.pulled >= 0) return;
    if (classes_is_later_segment(b, queue->topic, queue->queue_id)) return;
    int64_t offset = find_lowest_cursor(table, group, queue);
    /* An earlier consumer may have chosen a later start, and be about to pull from there. */
    if (offset < 0 || count_subscribers(b, group, queue->topic) > 1) return;
    offsets_commit(b->offsets, COMMITTER, queue->topic, queue->group, queue->queue_id, offset);
    /* No consumer is beyond that offset, so nothing has to be copied. */
    offsets_note_pull(b->offsets, queue->topic, queue->group, queue->queue_id, offset,
                      &(struct pull_note){0});
}

/* Sets the cursors of a new record. With `waiting`, it is the part of that one which has returned.
 */
static void set_cursors(const struct absence *absence, const struct absence *waiting)
{
    struct broker *b = absence->table->broker;
    struct buf topic = BUF_EMPTY, next = BUF_EMPTY, end = BUF_EMPTY, since = BUF_EMPTY;
    absence_put_cursor(absence, CURSOR_NEXT, &next);
    absence_put_cursor(absence, CURSOR_END, &end);
    if (waiting) absence_put_cursor(waiting, CURSOR_NEXT, &since);
    for (int index = absence->only_retries; index < ABSENCE_TOPICS; index++) {
        absence_put_topic(absence, index, &topic);
        /* Only the class that had them has an offset in the pop retry topics. */
        const char *reader = waiting && index <= 1 ? absence->reader : absence->stored_as;
        struct group_queue queue = {slice_text(reader), buf_slice(&topic), 0};
        for (; queue.queue_id < class_queue_count(b, queue.topic); queue.queue_id++) {
            int32_t id = queue.queue_id;
            int64_t start = waiting ? offsets_query(b->offsets, queue.topic, buf_slice(&since), id)
                                    : find_start(b, &queue);
            /* A queue without a cursor is newer than the record. */
            offsets_commit(b->offsets, COMMITTER, queue.topic, buf_slice(&next), id,
                           start < 0 ? 0 : start);
            if (!waiting) continue;
            absences_restore_offset(absence->table, slice_text(absence->group), &queue);
            offsets_commit(b->offsets, COMMITTER, queue.topic, buf_slice(&end), id,
                           find_end(b, &queue, absence->pops));
        }
    }
    buf_done(&topic);
    buf_done(&next);
    buf_done(&end);
    buf_done(&since);
}

static void remove_cursors(const struct absence *absence)
{
    struct buf topic = BUF_EMPTY, name = BUF_EMPTY;
    for (enum absence_cursor cursor = CURSOR_NEXT; cursor <= CURSOR_END; cursor++) {
        absence_put_cursor(absence, cursor, &name);
        for (int index = 0; index < ABSENCE_TOPICS; index++) {
            absence_put_topic(absence, index, &topic);
            offsets_remove(absence->table->broker->offsets, buf_slice(&topic), buf_slice(&name));
        }
    }
    buf_done(&topic);
    buf_done(&name);
}

/* --- which messages were missed --- */

static bool is_tag_served(const struct absence *absence, struct slice tag)
{
    for (size_t i = 1; i < absence->filter_count; i++) {
        if (matcher_takes_tag(absence->filters[i].matchers, tag)) return true;
    }
    return false;
}

/* Returns whether a missed message can match the filter. That is exact only for lists of tags. */
static bool has_missed(const struct absence *absence, const struct class_matcher *asking)
{
    const struct class_matcher *wanted = absence->filters[0].matchers;
    for (size_t i = 1; i < absence->filter_count; i++) {
        const struct class_filter *served = absence->filters[i].set->filters;
        if (matcher_is_covered(wanted, served) || matcher_is_covered(asking, served)) return false;
    }
    const struct class_matcher *listed = wanted->tags.tags.count ? wanted : asking;
    const struct class_matcher *other = listed == wanted ? asking : wanted;
    for (size_t i = 0; i < listed->tags.tags.count; i++) {
        struct slice tag = listed->tags.tags.items[i];
        if ((other->sql || matcher_takes_tag(other, tag)) && !is_tag_served(absence, tag))
            return true;
    }
    return !listed->tags.tags.count;
}

/* --- the end of a subscription --- */

/* Returns whether one of these variants reads the topic. */
static bool add_served(struct absence *absence, const struct variant *variants, size_t count)
{
    bool is_read = false;
    for (size_t i = 0; i < count; i++) {
        const struct class_filter *filter =
            subscription_set_find(variants[i].set, absence_topic(absence));
        if (filter) err_drop(absence_add_filter(absence, filter), "it is from a valid set");
        is_read |= filter != NULL;
    }
    return is_read;
}

static bool has_room(const struct classes *table)
{
    return table->absences.count <= ABSENCES_MAX && table->absences.bytes <= ABSENCE_BYTES_MAX;
}

static void log_end(const struct absence *absence, bool is_kept)
{
    const struct class_filter *filter = absence->filters[0].set->filters;
    log_warn("subscription.ended group=\"%s\" topic=\"%.*s\" expression=\"%.*s\" text=\"its last "
             "consumer has left, so the group passes the messages that only it matches; %s\"",
             absence->group, SLICE_ARG(filter->topic),
             SLICE_ARG(utf8_cut(filter->expression, LOGGED_EXPRESSION_BYTES)),
             is_kept ? "a consumer that returns gets them" : "they are skipped for good");
}

static void begin_topic(struct absence *absence, const struct subscription_class *class,
                        size_t kept, size_t index)
{
    bool is_read = add_served(absence, class->variants, kept);
    add_served(absence, class->variants + kept, index - kept);
    for (size_t i = 0; i < class->group->count; i++) {
        const struct subscription_class *other = class->group->classes[i];
        if (other != class && !other->gone)
            add_served(absence, other->variants, other->variant_count);
    }
    absence->only_retries = kept && !is_read;
    bool has_missed_some = has_missed(absence, absence->filters[0].matchers);
    if (has_missed_some && !absence->only_retries)
        log_end(absence, has_room(absence->table) && !absence->only_counts);
    if (has_missed_some && has_room(absence->table))
        set_cursors(absence, NULL);
    else
        free_absence(absence);
}

void absences_begin(const struct subscription_class *class, size_t kept, size_t index,
                    int64_t left_ms)
{
    const struct variant *variant = &class->variants[index];
    struct classes *table = class->group->table;
    struct slice name = slice_text(class->group->name);
    const struct group *group = groups_find(table->broker->groups, name);
    for (size_t i = 0; i < variant->set->count; i++) {
        struct absence *absence = absence_add(table, name, class_stored_as(class), 0);
        absence->left_ms = left_ms;
        absence->ended_ms = tasks_wall_ms(table->broker->tasks);
        absence->only_counts = class->is_ordered || variant->reads_no_retries ||
                               (group && group->config.consume_orderly);
        err_t e = absence_add_filter(absence, &variant->set->filters[i]);
        if (e)
            free_absence(absence);
        else
            begin_topic(absence, class, kept, index);
        err_drop(e, "the filter is from a valid set");
    }
    class_file_mark_table(table);
}

/* --- its return --- */

struct returning_consumer {
    struct slice group, reader;
    struct class_filter filter;
    bool pops, only_counts;
};

/* The consumer may want only some of the missed messages, so the rest keeps waiting. */
static void split_off(struct absence *waiting, const struct returning_consumer *consumer)
{
    struct classes *table = waiting->table;
    struct absence *part = absence_add(table, consumer->group, slice_text(waiting->stored_as), 0);
    part->left_ms = waiting->left_ms;
    part->ended_ms = waiting->ended_ms;
    part->only_retries = waiting->only_retries;
    part->only_counts = waiting->only_counts || consumer->only_counts;
    err_t e = absence_set_reader(part, &consumer->filter, consumer->reader, consumer->pops);
    for (size_t i = 0; !e && i < waiting->filter_count; i++)
        e = absence_add_filter(part, waiting->filters[i].set->filters);
    if (!e) e = absence_add_filter(waiting, &consumer->filter);
    if (e) {
        err_drop(e, "the filters were compiled before");
        free_absence(part);
        return;
    }
    set_cursors(part, waiting);
    bool is_full = waiting->filter_count > VARIANTS_MAX || !has_room(table);
    if (is_full || !has_missed(waiting, waiting->filters[0].matchers)) absence_remove(waiting);
    class_file_mark_table(table);
    classes_schedule(table, 0);
}

static void note_consumer(struct classes *table, const struct returning_consumer *consumer)
{
    struct variant asking = {0};
    LIST_EACH(&table->absences.list, node) {
        struct absence *absence = ABSENCE_OF(node);
        if (!is_waiting(absence, consumer->group)) continue;
        if (!slice_eq(absence_topic(absence), consumer->filter.topic)) continue;
        if (!asking.set)
            err_drop(compile_filter(&consumer->filter, &asking), "it asks for nothing");
        if (asking.set && has_missed(absence, asking.matchers)) split_off(absence, consumer);
    }
    if (asking.set) variant_done(&asking);
}

void absences_note_member(struct classes *table, const struct member *member)
{
    /* A consumer that pops is known by its pops. */
    if (!table->absences.count || member->type == CONSUME_POP) return;
    if (member->model == MODEL_BROADCASTING) return;
    struct slice name = slice_text(member->group->name);
    const struct class_group *group = class_group_isolated(table, name);
    const struct subscription_class *class = group ? class_by_id(group, member->class_id) : NULL;
    struct returning_consumer consumer = {name, class ? class_stored_as(class) : name,
                                          .only_counts = member->type == CONSUME_ACTIVELY};
    for (size_t i = 0; i < member->count; i++) {
        const struct subscription *s = &member->interests[i].subscription;
        consumer.filter = (struct class_filter){s->topic, s->type, s->expression};
        note_consumer(table, &consumer);
    }
}

void share_note_pop(struct broker *b, const struct pop_header *h)
{
    if (!feature_classes(b)->absences.count) return;
    struct returning_consumer consumer = {
        .group = classes_group_name(b, h->consumer_group),
        .reader = h->consumer_group,
        .filter = {h->topic, h->exp.n ? h->exp_type : SLICE("TAG"), h->exp},
        .pops = true,
        .only_counts = h->order,
    };
    note_consumer(feature_classes(b), &consumer);
}

/* --- operators --- */

bool share_find_ended(const struct broker *b, struct slice group, struct ended_subscription *out)
{
    bool is_found = false;
    LIST_EACH(&feature_classes(b)->absences.list, node) {
        const struct absence *absence = ABSENCE_OF(node);
        if (!is_waiting(absence, group) || absence->only_retries) continue;
        const struct class_filter *filter = absence->filters[0].set->filters;
        *out = (struct ended_subscription){absence->left_ms, absence->ended_ms, filter->topic,
                                           filter->expression, !absence->only_counts};
        is_found = true;
    }
    return is_found;
}

bool share_next_backlog(const struct broker *b, struct slice topic, size_t *at,
                        struct ended_backlog *out)
{
    LIST_EACH(&feature_classes(b)->absences.list, node) {
        const struct absence *absence = ABSENCE_OF(node);
        if (absence->token <= *at || absence->removed_version || absence->reader) continue;
        if (!slice_eq(absence_topic(absence), topic)) continue;
        *at = (size_t)absence->token;
        out->group = slice_text(absence->group);
        out->expression = absence->filters[0].set->filters[0].expression;
        buf_clear(&out->reader);
        if (absence->only_retries)
            buf_put_text(&out->reader, absence->stored_as);
        else
            absence_put_cursor(absence, CURSOR_NEXT, &out->reader);
        return true;
    }
    return false;
}

void absences_note_reset(struct classes *table, const struct group_queue *queue, int64_t offset)
{
    struct offsets *offsets = table->broker->offsets;
    struct slice group = classes_group_name(table->broker, queue->group);
    struct buf name = BUF_EMPTY;
    LIST_EACH(&table->absences.list, node) {
        if (!slice_eq(slice_text(ABSENCE_OF(node)->group), group)) continue;
        absence_put_cursor(ABSENCE_OF(node), CURSOR_NEXT, &name);
        int64_t next = offsets_query(offsets, queue->topic, buf_slice(&name), queue->queue_id);
        if (next < 0 || next >= offset) continue;
        offsets_commit(offsets, COMMITTER, queue->topic, buf_slice(&name), queue->queue_id, offset);
    }
    buf_done(&name);
}

void absences_forget_group(struct classes *table, struct slice group)
{
    LIST_EACH(&table->absences.list, node) {
        if (slice_eq(slice_text(ABSENCE_OF(node)->group), group)) absence_remove(ABSENCE_OF(node));
    }
}

/* --- the periodic work --- */

bool absences_tend(struct classes *table)
{
    struct broker *b = table->broker;
    int64_t oldest_ms = tasks_wall_ms(b->tasks) - b->cfg->broker.class_reserved_ms;
    bool is_unfinished = false;
    LIST_EACH(&table->absences.list, node) {
        struct absence *absence = ABSENCE_OF(node);
        if (!absence->removed_version) {
            bool is_needed =
                absence->reader ? catch_up_continue(absence) : absence->ended_ms > oldest_ms;
            is_unfinished |= is_needed && absence->reader;
            if (!is_needed) absence_remove(absence);
        } else if (absence->removed_version <= table->file.saved_version && !table->handover.busy) {
            remove_cursors(absence);
            free_absence(absence);
        }
    }
    return is_unfinished;
}

void absences_done(struct classes *table)
{
    LIST_EACH(&table->absences.list, node)
        free_absence(ABSENCE_OF(node));
}
