/* The rules of topics, and what follows from them and from the consumer offsets. It implements
 * store/topic_retention.h and cutoff.h. */
#include "store/cleaning/cutoff.h"
#include "store/cleaning/sizes.h"
#include "store/hold.h"
#include "store/clock_step.h"
#include "store/state.h"
#include "store/tier/core.h"
#include "store/topic_retention.h"

#include <assert.h>
#include <stdlib.h>

enum { HOUR_MS = 3600000, SOON_MS = 100 };
enum { CLASS_TIMES = 16, CLASS_LIMITED = CLASS_TIMES, CLASS_UNCONSUMED = 2 * CLASS_TIMES };

#define RESERVED_MS_MAX (INT64_MAX / 4) /* It can be added to any time. */

int64_t store_default_retention_ms(const struct store *s)
{
    const struct clean_options *o = &s->options.clean;
    return s->tier && o->tier_reserved_ms > o->reserved_ms ? o->tier_reserved_ms : o->reserved_ms;
}

struct retention_rule store_rule_in_force(const struct store *s, struct retention_rule rule)
{
    if (rule.reserved_ms < 0) rule.reserved_ms = store_default_retention_ms(s);
    return rule;
}

bool store_is_long_retention(const struct store *s, struct retention_rule rule)
{
    return rule.reserved_ms > s->options.clean.reserved_ms ||
           rule.reserved_ms > (int64_t)USUAL_RETENTION_HOURS * HOUR_MS;
}

static bool has_messages(const struct store *s, struct slice topic)
{
    return map_get(&s->queues.topics, topic) || tier_may_have_topic(s, topic);
}

/* --- rules --- */

static void show_all(struct consume_queue *q)
{
    q->expired_below = 0;
}

static bool raises_size(struct retention_rule before, struct retention_rule after)
{
    return before.max_bytes && (!after.max_bytes || after.max_bytes > before.max_bytes);
}

static bool may_keep_more(struct retention_rule before, struct retention_rule after)
{
    return after.reserved_ms > before.reserved_ms ||
           (after.reserved_ms < 0 && before.reserved_ms >= 0) || raises_size(before, after) ||
           after.until_consumed > before.until_consumed;
}

void store_set_retention(struct store *s, struct slice topic, struct retention_rule rule)
{
    assert_on_loop(s->tasks);
    struct retention *r = &s->cleaning.retention;
    if (!queue_topic_is_legal(topic)) return;
    if (rule.reserved_ms > RESERVED_MS_MAX) rule.reserved_ms = RESERVED_MS_MAX;
    if (rule.reserved_ms < 0) rule.reserved_ms = -1;
    const struct topic_rule *old = map_get(&r->rules, topic);
    struct retention_rule before = old ? old->rule : RETENTION_DEFAULT;
    int64_t log_floor = old && !raises_size(before, rule) ? old->log_floor : 0;
    if (retention_rule_equals(before, rule)) return;
    retention_note_rule(s, topic, rule, has_messages(s, topic));
    if (may_keep_more(before, rule) && has_messages(s, topic)) {
        queues_each_of(&s->queues, topic, show_all); /* Or consumers would skip what is kept now. */
        r->version++;
    }
    free(map_remove(&r->rules, topic));
    if (!retention_rule_equals(rule, RETENTION_DEFAULT)) {
        struct topic_rule *added = must_alloc(sizeof *added);
        *added = (struct topic_rule){rule, log_floor, ++r->serial};
        map_put(&r->rules, topic, added);
    }
    if (s->options.clean.interval_ms > 0) timer_start(s->tasks, &s->cleaning.timer, SOON_MS);
}

void store_reserve(struct store *s, struct slice topic, int64_t reserved_ms)
{
    store_set_retention(s, topic, (struct retention_rule){.reserved_ms = reserved_ms});
}

void retention_promote(struct store *s)
{
    struct retention *r = &s->cleaning.retention;
    const struct map_entry *entry;
    for (size_t at = 0; (entry = map_next(&r->rules, &at));) {
        ((struct topic_rule *)entry->value)->serial = ++r->serial;
        queues_each_of(&s->queues, entry->key, show_all);
    }
}

/* --- consumers --- */

void store_each_kept_until_consumed(const struct store *s,
                                    void (*each)(void *ctx, struct slice topic), void *ctx)
{
    const struct map_entry *entry;
    for (size_t at = 0; (entry = map_next(&s->cleaning.retention.rules, &at));) {
        if (((const struct topic_rule *)entry->value)->rule.until_consumed) each(ctx, entry->key);
    }
}

void store_keep_unconsumed(struct store *s, struct slice topic, int32_t queue_id,
                           int64_t queue_offset)
{
    struct map *listed = &s->cleaning.retention.listed;
    uint8_t key_bytes[QUEUE_KEY_BYTES];
    if (!queue_topic_is_legal(topic)) return;
    struct slice key = queue_key(topic, queue_id, key_bytes);
    int64_t *lowest = map_get(listed, key);
    if (!lowest) {
        lowest = must_alloc(sizeof *lowest);
        *lowest = INT64_MAX;
        map_put(listed, key, lowest);
    }
    if (queue_offset < *lowest) *lowest = queue_offset;
}

void store_hold_everything(struct store *s, const char *kind)
{
    s->cleaning.retention.is_list_incomplete = true;
    store_hold_log(s, kind, 0);
}

int64_t retention_unconsumed_from(const struct retention *r, const struct topic_rule *rule,
                                  struct slice topic, int32_t queue_id)
{
    uint8_t key[QUEUE_KEY_BYTES];
    bool awaits = rule && rule->rule.until_consumed;
    /* The offsets may be those of an earlier topic of that name. */
    if (awaits && rule->serial > r->listed_serial) return 0;
    const int64_t *lowest = map_get(&r->unconsumed, queue_key(topic, queue_id, key));
    if (lowest) return *lowest;
    return awaits ? 0 : INT64_MAX;
}

/* --- the tier --- */

/* The times of one class differ by less than a factor of two. */
static int class_of_time(int64_t reserved_ms)
{
    int class = 0;
    for (int64_t hours = reserved_ms / HOUR_MS; hours && class < CLASS_TIMES - 1; hours /= 2)
        class ++;
    return class;
}

int64_t retention_local_first(const struct store *s)
{
    int64_t first = commit_log_first(&s->log);
    return s->tier && tier_log_end(s) > first ? tier_log_end(s) : first;
}

int64_t store_clock_stepped_ms(const struct store *s)
{
    return s->cleaning.retention.clock_gap.accepted_ms;
}

bool cutoff_is_known(const struct store *s)
{
    return s->cleaning.retention.is_known;
}

struct cutoff cutoff_of_queue(const struct store *s, struct slice topic, int32_t queue_id)
{
    const struct retention *r = &s->cleaning.retention;
    const struct topic_rule *own = map_get(&r->rules, topic);
    struct retention_rule rule = own ? own->rule : RETENTION_DEFAULT;
    int64_t reserved_ms = rule.reserved_ms < 0 ? store_default_retention_ms(s) : rule.reserved_ms;
    struct cutoff cutoff = {.before_ms = INT64_MIN};
    if (!r->is_known || !queue_topic_is_legal(topic)) return cutoff;
    uint8_t key[QUEUE_KEY_BYTES];
    if (waiting_is_topic(topic))
        return waiting_cutoff(&s->cleaning.holds.waiting, queue_key(topic, queue_id, key));
    cutoff.before_ms = clock_gap_cutoff_ms(&r->clock_gap, tasks_wall_ms(s->tasks), reserved_ms);
    cutoff.unconsumed_from = retention_unconsumed_from(r, own, topic, queue_id);
    cutoff.log_floor = own ? own->log_floor : 0;
    cutoff.retention_class =
        (uint8_t)(class_of_time(reserved_ms) | (rule.max_bytes ? CLASS_LIMITED : 0) |
                  (cutoff.unconsumed_from < INT64_MAX ? CLASS_UNCONSUMED : 0));
    return cutoff;
}

struct cutoff cutoff_final(const struct store *s, struct slice topic, int32_t queue_id)
{
    struct cutoff cutoff = cutoff_of_queue(s, topic, queue_id);
    if (cutoff.is_of_waiting || !cutoff_can_be_undone(s, topic)) return cutoff;
    return (struct cutoff){.before_ms = INT64_MIN, .retention_class = cutoff.retention_class};
}

uint64_t cutoff_version(const struct store *s)
{
    return (s->cleaning.retention.version << 40) + (uint64_t)store_default_retention_ms(s);
}

int64_t cutoff_tier_bytes(const struct store *s, struct slice topic)
{
    const struct topic_rule *own = map_get(&s->cleaning.retention.rules, topic);
    if (!own || !own->rule.max_bytes || !cutoff_is_known(s)) return INT64_MAX;
    struct queue_topic *local = map_get(&s->queues.topics, topic);
    int64_t left = own->rule.max_bytes;
    if (!local) return left;
    LIST_EACH(&local->queues, node) {
        const struct consume_queue *q = LIST_OWNER(node, struct consume_queue, in_topic);
        if (!size_is_current(q, retention_local_first(s))) return INT64_MAX;
        left -= q->tally.bytes;
    }
    return left > 0 ? left : 0;
}

/* --- what is left --- */

uint64_t store_expiry_count(const struct store *s)
{
    return s->cleaning.retention.hidings + (uint64_t)commit_log_first(&s->log) + tier_version(s);
}

int64_t store_hidden_from(struct store *s, struct slice topic, int32_t queue_id)
{
    int64_t first = tier_stored_from(s, topic, queue_id);
    struct consume_queue *q = queues_find(&s->queues, topic, queue_id);
    if (first >= 0) return first;
    if (!q) return store_min_offset(s, topic, queue_id);
    int64_t expired_below = q->expired_below;
    show_all(q);
    first = store_min_offset(s, topic, queue_id);
    q->expired_below = expired_below;
    return first;
}

int32_t store_count_queues(struct store *s, struct slice topic, int32_t limit)
{
    struct queue_topic *found = map_get(&s->queues.topics, topic);
    int32_t count = 0;
    if (!found) return 0;
    LIST_EACH(&found->queues, node) {
        int32_t id = LIST_OWNER(node, struct consume_queue, in_topic)->queue_id;
        if (id >= count && id < limit) count = id + 1;
    }
    return count;
}

struct topic_size store_topic_size(struct store *s, struct slice topic)
{
    return (struct topic_size){size_of_topic(&s->queues, topic), tier_topic_bytes(s, topic)};
}
