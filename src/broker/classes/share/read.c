/* Filters a read of a class with several variants, and copies the messages that its reader would
 * otherwise pass. A read stops before such a message until the copy is stored (invariant SH1). */
#include "broker/classes/share/share_state.h"

#include "base/log.h"
#include "broker/classes/share/rules.h"
#include "broker/classes/skips.h"
#include "codec/bytes/java_hash.h"
#include "codec/lmq.h"
#include "codec/stored/attempts.h"
#include "codec/stored/properties.h"
#include "codec/stored/record.h"
#include "meta/names.h"
#include "store/try_read.h"

#include <assert.h>
#include <stdlib.h>

/* The property that counts how often a message was copied. Consumers see it. */
#define COPIES_PROPERTY SLICE("SKYLARK_PASSED_ON")

enum { SCAN_ENTRIES = 256, COPY_BYTES = 1 << 20, RETRY_MS = 1000 };

/* --- one message --- */

static struct slice group_of(const struct share_read *read)
{
    return classes_group_name(read->broker, read->queue.group);
}

static bool pulls_retries(const struct share_read *read)
{
    return read->is_retry && !read->pops;
}

static struct slice origin_of(const struct share_read *read, struct slice properties)
{
    if (read->pops) return read->origin;
    if (!read->is_retry) return read->queue.topic;
    return attempts_consumed_topic(properties_get(properties, SLICE("RETRY_TOPIC")),
                                   group_of(read));
}

bool share_is_copy(struct slice properties)
{
    return properties_get(properties, COPIES_PROPERTY).n > 0;
}

static int count_copies(const struct share_read *read, struct slice properties)
{
    struct slice text = read->is_retry ? properties_get(properties, COPIES_PROPERTY) : SLICE("");
    return !text.n ? 0 : slice_eq(text, SLICE("1")) ? 1 : SHARE_COPIES_MAX;
}

static bool passes_own_filter(const struct share_read *read, struct slice record)
{
    const struct read_filter *own = read->own;
    if (own && own->entry) {
        struct slice tags = properties_get(record_properties(record), SLICE("TAGS"));
        if (!own->entry(own->ctx, tags.n ? tags_hash(tags) : 0)) return false;
    }
    return !own || !own->record || own->record(own->ctx, record);
}

/* What the variants that subscribe to a message's topic say of it. */
struct opinions {
    bool all_match;    /* also if there is no such variant */
    bool all_are_tags; /* Clients check tags themselves. */
};

static struct opinions ask_variants(const struct share_read *read, struct slice origin,
                                    struct slice properties, struct message_facts *facts)
{
    struct opinions opinions = {true, true};
    for (size_t i = 0; read->class && i < read->class->variant_count; i++) {
        const struct variant *variant = &read->class->variants[i];
        const struct class_filter *filter = subscription_set_find(variant->set, origin);
        if (!filter && !read->is_retry) continue;
        opinions.all_are_tags &= !filter || subscription_is_tag(filter->type);
        if (!matchers_match(variant->set, variant->matchers, origin, properties)) {
            opinions.all_match = false;
            continue;
        }
        facts->has_subscriber = true;
        facts->has_copy_reader |= !variant->reads_no_retries;
    }
    return opinions;
}

static bool member_subscribes(const struct member *member, struct slice origin,
                              struct slice properties)
{
    const struct interest *own = members_own_interest(member->group, member, origin);
    if (!own) return false;
    struct class_matcher matcher = {own->subscription, own->filter};
    return matcher_matches(&matcher, properties);
}

/* A reader whose subscription is not known gets what any of the variants would get. */
static bool reader_subscribes(const struct share_read *read, struct slice record,
                              struct message_facts *facts)
{
    struct slice properties = record_properties(record), origin = origin_of(read, properties);
    if (!pulls_retries(read) && !read->lacks_filter && passes_own_filter(read, record)) return true;
    struct opinions opinions = ask_variants(read, origin, properties, facts);
    if (!pulls_retries(read)) {
        if (!read->lacks_filter) return false;
        return facts->has_subscriber ? opinions.all_match : opinions.all_are_tags;
    }
    const struct member *member = members_find(&read->broker->members, read->conn, group_of(read));
    if (!member || !member->subscribed) return opinions.all_match;
    return member_subscribes(member, origin, properties);
}

static enum share_action decide(const struct share_read *read, struct slice record)
{
    struct slice properties = record_properties(record);
    struct message_facts facts = {
        .pops = read->pops,
        .is_ordered = read->is_ordered,
        .is_retry = read->is_retry,
        .copies = count_copies(read, properties),
        .awaits_heartbeat = read->awaits_heartbeat,
    };
    if (pulls_retries(read)) {
        /* This filter leaves out the retries of other classes. */
        if (!passes_own_filter(read, record)) return SHARE_PASS;
        if (!read->state && !facts.copies) return SHARE_DELIVER;
        if (properties_get(properties, SLICE(INHERITED_PROPERTY)).n) return SHARE_DELIVER;
    }
    facts.reader_subscribes = reader_subscribes(read, record, &facts);
    enum share_action action = share_decide_message(&facts);
    assert(action != SHARE_PASS || (!facts.reader_subscribes && !facts.has_copy_reader)); /* SH1 */
    assert(action != SHARE_COPY || !facts.is_ordered);                                    /* SH2 */
    return action;
}

/* --- the read --- */

static bool has_copy(const struct share_read *read, int64_t offset)
{
    return read->state && shared_queue_has_copy(read->state, offset);
}

static bool stop_before(struct share_read *read, int64_t offset)
{
    read->stop_offset = offset;
    read->is_done = true;
    return false;
}

static bool is_delivered(void *ctx, struct slice record)
{
    struct share_read *read = ctx;
    int64_t offset = record_queue_offset(record.p);
    if (has_copy(read, offset)) {
        bool is_storing = read->state->storing && offset >= read->state->first_storing;
        return is_storing && !read->only_looks && stop_before(read, offset);
    }
    enum share_action action = decide(read, record);
    read->is_done = read->own && read->own->enough && *read->own->enough;
    if (action == SHARE_LOSE && !read->only_looks)
        skips_note_message(read->broker, &read->queue, offset);
    /* A notification looks beyond a message that the next pop would copy. */
    read->must_copy = action == SHARE_COPY && !read->only_looks;
    if (read->must_copy || action == SHARE_WAIT) return stop_before(read, offset);
    return action == SHARE_DELIVER;
}

static bool filters_differ(const struct subscription_class *class, struct slice topic)
{
    const struct class_filter *first = NULL;
    for (size_t i = 0; i < class->variant_count; i++) {
        const struct class_filter *filter = subscription_set_find(class->variants[i].set, topic);
        if (filter && first && !subscription_set_has(class->variants[i].set, first)) return true;
        if (!first) first = filter;
    }
    return false;
}

static bool is_locked(const struct share_read *read)
{
    struct broker *b = read->broker;
    struct message_queue queue = {read->queue.topic, slice_text(b->cfg->broker.name),
                                  read->queue.queue_id};
    int64_t silent_ms;
    return locks_holder(&b->locks, read->queue.group, &queue, &silent_ms);
}

/* A class with one variant, or a group without classes, can still have copies that none of its
 * consumers subscribes to. */
static bool needs_filter(struct share_read *read)
{
    struct slice topic = read->queue.topic;
    if (pulls_retries(read)) return slice_eq(topic_name_group(topic), group_of(read));
    if (!read->class || name_is_lmq(topic)) return false;
    if (filters_differ(read->class, read->pops ? read->origin : topic)) return true;
    return read->lacks_filter || shared_queue_find(read->class, &read->queue, false);
}

bool share_begin_read(struct share_read *read, struct read_request *request)
{
    struct subscription_class *class = share_find_class(read->broker, read->queue.group);
    read->class = class && class->variant_count > 1 ? class : NULL;
    read->is_retry = read->pops ? !slice_eq(read->queue.topic, read->origin)
                                : topic_name_is_retry(read->queue.topic);
    if (!needs_filter(read)) return false;
    if (read->class) {
        read->state = shared_queue_find(class, &read->queue, true);
        if (request->max_scan > SCAN_ENTRIES) request->max_scan = SCAN_ENTRIES;
    }
    if (!read->pops) read->is_ordered = (read->class && class->is_ordered) || is_locked(read);
    read->stop_offset = -1;
    read->own = request->filter;
    read->filter =
        (struct read_filter){.record = is_delivered, .ctx = read, .enough = &read->is_done};
    request->filter = &read->filter;
    return true;
}

/* --- copying --- */

err_t share_store_copy(struct broker *b, const struct copy_target *target, const struct message *m,
                       int number, append_done *done, void *ctx)
{
    struct buf own = BUF_EMPTY, properties = BUF_EMPTY;
    properties_put_without(&own, m->properties, COPIES_PROPERTY);
    copies_put_properties(b, target, buf_slice(&own), &properties);
    properties_put(&properties, COPIES_PROPERTY, number > 1 ? SLICE("2") : SLICE("1"));
    err_t e = copies_store(b, target, m, buf_slice(&properties), done, ctx);
    buf_done(&own);
    buf_done(&properties);
    return e;
}

struct pending_copy {
    struct shared_queue *state;
    struct tasks *tasks;
    int64_t offset;
};

static void note_failure(struct shared_queue *state, struct tasks *tasks, int64_t offset)
{
    shared_queue_remove_copy(state, offset);
    state->retry_ms = tasks_mono_ms(tasks) + RETRY_MS;
}

static void on_copy_stored(void *ctx, err_t e)
{
    struct pending_copy *copy = ctx;
    if (e) note_failure(copy->state, copy->tasks, copy->offset);
    err_drop(e, "the next read copies the message again");
    shared_queue_release(copy->state);
    free(copy);
}

/* `offset` is that of the message's record, which can be a batch. Errors: as copies_store(). */
static err_t copy_message(const struct share_read *read, const struct message *m, int64_t offset)
{
    struct copy_target target = {
        .group = group_of(read),
        .reader = read->queue.group,
        .origin = origin_of(read, m->properties),
        .is_for_pulls = !read->pops,
        .starts_reader = true,
    };
    struct pending_copy *copy = must_alloc(sizeof *copy);
    *copy = (struct pending_copy){read->state, read->broker->tasks, offset};
    read->state->storing++;
    int number = count_copies(read, m->properties) + 1;
    err_t e = share_store_copy(read->broker, &target, m, number, on_copy_stored, copy);
    if (e) {
        read->state->storing--;
        free(copy);
    }
    return e;
}

static err_t copy_record(const struct share_read *read, const struct message *record)
{
    if (!(record->sys_flag & SYS_FLAG_INNER_BATCH))
        return copy_message(read, record, record->queue_offset);
    struct message m = *record;
    bool is_broken;
    err_t e = NULL;
    for (struct slice rest = record->body; !e && batch_next(&rest, &m, &is_broken);) {
        m.body_crc = record_crc(m.body);
        e = copy_message(read, &m, record->queue_offset);
    }
    return e;
}

/* Returns whether all are being stored. */
static bool copy_records(const struct share_read *read, struct slice rest)
{
    struct message m;
    while (rest.n && record_read(rest, &m) == RECORD_WHOLE) {
        shared_queue_add_copy(read->state, m.queue_offset);
        err_t e = copy_record(read, &m);
        if (err_code(e) == ERR_BUSY) {
            shared_queue_remove_copy(read->state, m.queue_offset);
        } else if (e) {
            note_failure(read->state, read->broker->tasks, m.queue_offset);
            log_warn("subscription.copy_failed group=\"%.*s\" topic=\"%.*s\" queue=%d offset=%lld "
                     "error=\"%s\" text=\"the queue waits until the message can be passed on\"",
                     SLICE_ARG(group_of(read)), SLICE_ARG(read->queue.topic), m.queue_id,
                     (long long)m.queue_offset, err_text(e));
        }
        if (e) {
            err_free(e);
            return false;
        }
        rest = slice_skip(rest, record_read_size(&m));
    }
    return !rest.n;
}

static bool needs_copy(void *ctx, struct slice record)
{
    struct share_read *read = ctx;
    if (has_copy(read, record_queue_offset(record.p))) return false;
    enum share_action action = decide(read, record);
    read->is_done = action == SHARE_WAIT;
    return action == SHARE_COPY;
}

static void begin_copies(struct share_read *read, int64_t offset)
{
    struct broker *b = read->broker;
    struct shared_queue *state = read->state;
    const struct group_queue *queue = &read->queue;
    assert(state); /* Only a variant can want a copy. */
    if (state->storing || tasks_mono_ms(b->tasks) < state->retry_ms) return;
    read->is_done = false;
    read->filter.record = needs_copy;
    struct read_request request = {
        .topic = queue->topic,
        .queue_id = queue->queue_id,
        .offset = offset,
        .max_messages = SCAN_ENTRIES,
        .max_bytes = COPY_BYTES,
        .max_scan = SCAN_ENTRIES,
        .filter = &read->filter,
    };
    struct read_result result;
    if (!store_try_read(b->store, &request, &result)) return;
    int64_t committed = offsets_query(b->offsets, queue->topic, queue->group, queue->queue_id);
    shared_queue_trim(state, committed < read->stop_offset ? committed : read->stop_offset);
    state->first_storing = read->stop_offset;
    state->storing++;
    for (size_t i = 0; i < result.slices && copy_records(read, result.slice[i].bytes); i++) {
    }
    read_result_release(&result);
    shared_queue_release(state);
}

bool share_end_read(struct share_read *read, const struct read_request *request,
                    struct read_result *result)
{
    bool has_stopped = read->stop_offset >= 0;
    bool is_stuck = has_stopped && !result->messages && read->stop_offset <= request->offset;
    read->is_blocked = is_stuck && !read->must_copy && !has_copy(read, read->stop_offset);
    if (read->state) read->state->holder.is_blocked = read->is_blocked;
    if (!has_stopped) return false;
    /* A batch record can begin before the offset of the request. */
    result->next_offset = is_stuck ? request->offset : read->stop_offset;
    if (!is_stuck) return false;
    result->status = READ_OFFSET_AT_END;
    if (read->must_copy) begin_copies(read, request->offset);
    return true;
}
