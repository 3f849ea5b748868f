/* Counts the stored messages that somebody is still to consume. Unlike the lag of `group list`, it
 * errs on the side of too many: any trace of a consumer group counts, and so does the lack of one.
 */
#include "broker/drain/state.h"

#include "broker/classes/classes.h"
#include "broker/classes/listing.h"
#include "broker/disk/tier_reads.h"
#include "broker/pop/progress.h"
#include "broker/start/later_queues.h"
#include "codec/lite_topic.h"
#include "codec/lmq.h"
#include "broker/lite/lite.h"
#include "meta/names.h"

/* A consumer group, or one of its subscription classes. */
struct reader {
    struct reader *next; /* of the same topic */
    struct slice stored_as;
    bool is_lite_wildcard; /* It reads all lite topics below the topic. */
};

/* The stored messages of one queue. */
struct queue_range {
    int64_t first, end;
};

struct backlog {
    struct drain_tally *tally;
    struct slice topic;
    struct slice parent; /* of a lite topic; else empty */
    BEAN_LIST(struct queue_range) queues;
    int64_t messages;
    int64_t history; /* those of the messages that the tier has, or will get */
};

/* --- who reads what --- */

static struct reader *ensure_reader(struct drain_tally *tally, struct slice stored_as,
                                    struct slice topic)
{
    struct reader *first = map_get(&tally->readers, topic), *reader = first;
    for (; reader; reader = reader->next, tally->walk.budget--) {
        if (slice_eq(reader->stored_as, stored_as)) return reader;
    }
    reader = arena_take(&tally->arena, sizeof *reader);
    *reader = (struct reader){first, arena_copy(&tally->arena, stored_as)};
    map_put(&tally->readers, topic, reader);
    return reader;
}

static void add_reader(void *ctx, struct slice stored_as, struct slice topic)
{
    ensure_reader(ctx, stored_as, topic);
}

static const struct group *find_user_group(const struct broker *b, struct slice name)
{
    const struct group *group = groups_find(b->groups, name);
    return group && !group->system && !group_name_is_system(name) ? group : NULL;
}

static bool is_in_use(const struct broker *b, const struct group_offsets *offsets)
{
    return find_user_group(b, classes_group_name(b, offsets->group)) &&
           classes_use_offsets(b, offsets);
}

enum walk_result backlog_read_offsets(struct walk *walk)
{
    const struct offsets *table = walk->broker->offsets;
    walk_restarts(walk, offsets_moves(table)); /* A reader is added only once. */
    for (; walk->budget > 0; walk->budget -= COST_OF_ROW) {
        const struct group_offsets *offsets = offsets_next(table, &walk->at);
        if (!offsets) return WALK_DONE;
        if (is_in_use(walk->broker, offsets))
            add_reader(tally_of(walk), offsets->group, offsets->topic);
    }
    return WALK_MORE;
}

static void read_group(struct drain_tally *tally, const struct group_config *group)
{
    struct broker *b = tally->walk.broker;
    struct slice bound = lite_wildcard_topic(b, group->name);
    if (bound.n) ensure_reader(tally, group->name, bound)->is_lite_wildcard = true;
    if (classes_each_topic(b, group->name, add_reader, tally)) return;
    const struct member_group *members = members_consumers(&b->members, group->name);
    const struct map_entry *entry;
    for (size_t at = 0; members && (entry = map_next(&members->view, &at));)
        add_reader(tally, group->name, entry->key);
}

enum walk_result backlog_read_groups(struct walk *walk)
{
    const struct groups *table = walk->broker->groups;
    walk_restarts(walk, groups_moves(table));
    for (; walk->budget > 0; walk->budget -= COST_OF_ROW) {
        const struct group *group = groups_next(table, &walk->at);
        if (!group) return WALK_DONE;
        if (find_user_group(walk->broker, group->config.name))
            read_group(tally_of(walk), &group->config);
    }
    return WALK_MORE;
}

/* --- one topic --- */

/* Queues above the topic's count may have messages from before it was lowered. */
static void read_queues(struct backlog *backlog, const struct topic_config *config,
                        struct arena *arena)
{
    const struct broker *b = backlog->tally->walk.broker;
    struct store *store = b->store;
    for (int32_t id = 0; id < TOPIC_QUEUES_MAX; id++) {
        struct queue_range range = {.end = store_max_offset(store, backlog->topic, id)};
        if (!range.end && id >= config->read_queues && id >= config->write_queues) break;
        if (range.end) range.first = store_min_offset(store, backlog->topic, id);
        if (range.end) backlog->history += tier_count_history(b, backlog->topic, id);
        *SPEC_LIST_ADD(arena, backlog->queues) = range;
        backlog->messages += range.end - range.first;
        backlog->tally->walk.budget -= COST_OF_ROW;
    }
}

/* Returns whether the blocker needs a row of its own. Otherwise an earlier one has its count. */
static bool merge_blocker(struct drain_tally *tally, const struct drain_blocker *blocker)
{
    if (!blocker->count) return false;
    struct buf key = BUF_EMPTY;
    buf_printf(&key, "%.*s %.*s %.*s", SLICE_ARG(blocker->kind), SLICE_ARG(blocker->topic),
               SLICE_ARG(blocker->group));
    size_t *row = map_get(&tally->rows, buf_slice(&key));
    if (row) {
        tally->report.blockers.items[*row].count += blocker->count;
    } else {
        size_t *added = arena_take(&tally->arena, sizeof *added);
        *added = tally->report.blockers.count;
        map_put(&tally->rows, buf_slice(&key), added);
    }
    buf_done(&key);
    return !row;
}

/* A class is known here only once one of its consumers has connected, and may be owed anything. */
static void count_absent_classes(struct drain_tally *tally, struct slice group)
{
    const struct broker *b = tally->walk.broker;
    if (!classes_is_isolated(b, group) || map_put(&tally->checked_groups, group, tally)) return;
    struct drain_blocker blocker = {SLICE("absent_class"), .group = group,
                                    .count = class_listing_count_absent(b, group)};
    drain_tally_add(tally, blocker,
                    "start a consumer of each class in 'skylark admin group classes %.*s', or give "
                    "a class up with 'group drop-class'",
                    SLICE_ARG(group));
}

static void report_lag(const struct backlog *backlog, struct drain_blocker lag)
{
    struct drain_tally *tally = backlog->tally;
    if (!merge_blocker(tally, &lag)) return;
    if (backlog->parent.n) {
        drain_tally_add(tally, lag, "let the group consume its lite topics, or delete the group");
        return;
    }
    drain_tally_add(tally, lag,
                    "let the group consume them, or skip them: skylark admin group reset-offset "
                    "%.*s %.*s --to end -b %s",
                    SLICE_ARG(lag.group), SLICE_ARG(lag.topic), tally->address);
}

static void count_lag(const struct backlog *backlog, struct slice stored_as)
{
    struct drain_tally *tally = backlog->tally;
    struct broker *b = tally->walk.broker;
    struct group_queue queue = {stored_as, backlog->topic};
    struct drain_blocker lag = {
        .kind = topic_name_is_retry(queue.topic) ? SLICE("retries") : SLICE("lag"),
        .topic = backlog->parent.n ? backlog->parent : queue.topic,
        .group = classes_group_name(b, stored_as),
        .is_messages = true,
    };
    struct drain_blocker popped = {SLICE("in_flight"), lag.topic, lag.group, .is_messages = true};
    struct member_group *members = members_consumers(&b->members, lag.group);
    for (; (size_t)queue.queue_id < backlog->queues.count; queue.queue_id++) {
        struct queue_range range = backlog->queues.items[queue.queue_id];
        int64_t next = offsets_query(b->offsets, queue.topic, stored_as, queue.queue_id);
        if (members && members->model == MODEL_BROADCASTING) {
            int64_t pulled = later_queues_broadcast_position(b, members, &queue);
            tally->walk.budget -= (int)members->count;
            if (pulled > next) next = pulled;
        }
        if (next < range.end) lag.count += range.end - (next > range.first ? next : range.first);
        popped.count += pop_progress_of(b, &queue).concurrent;
        tally->walk.budget -= COST_OF_QUEUE;
    }
    report_lag(backlog, lag);
    if (merge_blocker(tally, &popped))
        drain_tally_add(tally, popped, "wait until the consumers acknowledge them");
    count_absent_classes(tally, lag.group);
}

/* Other features count dead letters, compacted keys and what MQTT sessions are owed. A light queue
 * only points to the messages of another topic. */
static bool needs_reader(const struct broker *b, const struct topic *topic)
{
    struct slice name = topic->config.name;
    return !topics_is_system(b->topics, name) && !topic_name_is_system(name) && !topic->compacted &&
           !topic_name_is_dead_letter(name) && !name_is_lmq(name) &&
           !slice_eq(name, slice_text(b->cfg->mqtt.default_topic));
}

static void count_unread(const struct backlog *backlog)
{
    struct drain_tally *tally = backlog->tally;
    struct drain_blocker unread = {
        .kind = topic_name_is_retry(backlog->topic) ? SLICE("retries") : SLICE("unread"),
        .topic = backlog->parent.n ? backlog->parent : backlog->topic,
        .group = SLICE(""),
        .is_messages = true,
    };
    for (size_t id = 0; id < backlog->queues.count; id++) {
        struct queue_range range = backlog->queues.items[id];
        unread.count +=
            range.end - mqtt_messages_skip(tally, backlog->topic, (int32_t)id, range.first);
        if (tally->repeats_visit) return;
    }
    if (!merge_blocker(tally, &unread)) return;
    drain_tally_add(tally, unread,
                    "no group has read them yet; consume them, or give them up: skylark admin "
                    "topic delete %.*s -b %s",
                    SLICE_ARG(unread.topic), tally->address);
}

/* History is kept to be read again, so it counts even if all groups have consumed it. */
static void count_history(const struct backlog *backlog)
{
    struct drain_tally *tally = backlog->tally;
    struct drain_blocker history = {SLICE("tiered_history"), backlog->topic, SLICE(""),
                                    .count = backlog->history, .is_messages = true};
    drain_tally_add(tally, history,
                    "only this group can serve these kept messages; wait until they expire, "
                    "copy them with a rule or mirror, or give them up: skylark admin topic delete "
                    "%.*s -b %s",
                    SLICE_ARG(history.topic), tally->address);
}

/* The consumers of lite topics have no offsets in the parent's own queues. */
static void count_backlog(const struct backlog *backlog, const struct topic *topic)
{
    struct drain_tally *tally = backlog->tally;
    const struct broker *b = tally->walk.broker;
    bool is_parent =
        slice_eq(topic_attribute(&topic->config, SLICE("message.type")), SLICE("LITE"));
    const struct reader *reader =
        backlog->parent.n ? map_get(&tally->readers, backlog->parent) : NULL;
    for (; reader; reader = reader->next) {
        if (reader->is_lite_wildcard) add_reader(tally, reader->stored_as, backlog->topic);
    }
    reader = map_get(&tally->readers, backlog->topic);
    if (!reader && !is_parent && (backlog->parent.n || needs_reader(b, topic)))
        count_unread(backlog);
    for (; reader; reader = reader->next) {
        const struct group_offsets *offsets =
            offsets_find(b->offsets, backlog->topic, reader->stored_as);
        if (!is_parent || (offsets && offsets_has_committed(offsets)))
            count_lag(backlog, reader->stored_as);
    }
    if (tally->repeats_visit) return;
    if (needs_reader(b, topic) && !topic_name_is_retry(backlog->topic)) count_history(backlog);
    survey_check_answers(tally, backlog->topic);
}

static void measure_topic(struct drain_tally *tally, struct slice name)
{
    const struct broker *b = tally->walk.broker;
    const struct topic *topic = topics_find(b->topics, name);
    if (!topic) return;
    struct arena arena = SPEC_ARENA;
    struct backlog backlog = {tally, name};
    struct slice parent, lite;
    if (lite_queue_parse(name, &parent, &lite)) backlog.parent = parent;
    read_queues(&backlog, &topic->config, &arena);
    if (backlog.messages && !store_is_cold(b->store)) count_backlog(&backlog, topic);
    arena_done(&arena);
}

enum walk_result backlog_measure(struct walk *walk)
{
    struct drain_tally *tally = tally_of(walk);
    if (!tally->names.count) store_each_topic(walk->broker->store, tally_add_name, tally);
    return tally_visit_names(tally, measure_topic);
}
