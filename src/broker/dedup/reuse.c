/* Tells the retry of a send from a new send of the same, unchanged message object. Their bytes are
 * the same, but a client retries only after an error, a timeout or the loss of its connection
 * (invariant DD7). */
#include "base/clamped.h"
#include "broker/dedup/drops.h"
#include "broker/dedup/state.h"
#include "codec/stored/properties.h"

#include <stdlib.h>

enum {
    SLOW_MS = 1000, /* A client may have given up after this time. The default timeout is 3 s. */
    PERIOD_GAP_MS = 10000, /* Troubles that are further apart begin a new period. */
};

struct period {
    int64_t from_ms, to_ms; /* wall */
};

/* When a connection had sends in flight that then failed, or were answered late. */
struct troubles {
    struct period failed, slow;
};

/* --- what a connection has been answered --- */

static void extend(struct period *period, struct period by)
{
    if (by.from_ms > period->to_ms + PERIOD_GAP_MS || by.from_ms < period->from_ms)
        period->from_ms = by.from_ms;
    if (by.to_ms > period->to_ms) period->to_ms = by.to_ms;
}

static bool is_within(struct period period, int64_t ms)
{
    return ms >= period.from_ms - 1 && ms <= period.to_ms; /* The two clocks round differently. */
}

int64_t dedup_arrival_ms(const struct broker *b, const struct call *call)
{
    return tasks_wall_ms(b->tasks) - (tasks_mono_ms(b->tasks) - call->begun_ms);
}

void dedup_note_reply(struct broker *b, const struct call *call, bool has_failed,
                      int64_t reply_at_ms)
{
    struct dedup *dedup = feature_dedup(b);
    char text[ADDR_TEXT_MAX];
    int64_t now_ms = tasks_mono_ms(b->tasks);
    bool is_slow = (reply_at_ms > now_ms ? reply_at_ms : now_ms) - call->begun_ms >= SLOW_MS;
    if (usually(!has_failed && !is_slow)) return;
    if (call->oneway || call_is_abandoned(call) || !dedup->index) return;
    struct slice client = slice_text(addr_format(rpc_conn_remote(call->conn), text));
    struct troubles *troubles = map_get(&dedup->troubles, client);
    if (!troubles) {
        troubles = must_zero(sizeof *troubles);
        map_put(&dedup->troubles, client, troubles);
    }
    extend(has_failed ? &troubles->failed : &troubles->slow,
           (struct period){dedup_arrival_ms(b, call), tasks_wall_ms(b->tasks)});
}

void dedup_forget_connection(struct broker *b, struct rpc_conn *conn)
{
    struct dedup *dedup = feature_dedup(b);
    char text[ADDR_TEXT_MAX];
    if (dedup && dedup->troubles.count)
        free(map_remove(&dedup->troubles, slice_text(addr_format(rpc_conn_remote(conn), text))));
}

static struct troubles troubles_of(const struct broker *b, const struct addr *client)
{
    char text[ADDR_TEXT_MAX];
    const struct troubles *troubles =
        map_get(&feature_dedup(b)->troubles, slice_text(addr_format(client, text)));
    return troubles ? *troubles : (struct troubles){0};
}

/* --- the decision --- */

/* Both attempts came by one connection. The client's clock is compared only with itself. */
static bool has_reason_to_retry(const struct broker *b, const struct dedup_attempt *first,
                                const struct dedup_attempt *second)
{
    struct troubles troubles = troubles_of(b, &first->client);
    int64_t waited_ms = clamped_minus(second->born_ms, first->born_ms);
    bool is_same_request = !waited_ms && first->queue_id == second->queue_id;
    if (is_same_request || is_within(troubles.failed, first->arrival_ms)) return true;
    /* The first request was held up before the broker read it, so the second has caught up. */
    int64_t held_ms =
        clamped_minus(waited_ms, clamped_minus(second->arrival_ms, first->arrival_ms));
    return waited_ms >= SLOW_MS &&
           (held_ms >= SLOW_MS || is_within(troubles.slow, first->arrival_ms));
}

/* The half message that is being committed and the committed one may be tries of one send. */
static bool may_be_one_transaction(const struct broker *b, const struct dedup_attempt *commit,
                                   const struct dedup_attempt *half)
{
    if (half->arrival_ms > commit->arrival_ms) return false;
    struct troubles troubles = troubles_of(b, &half->client);
    bool is_first_try = half->born_ms <= commit->born_ms;
    return !addr_eq(&commit->client, &half->client) ||
           (is_first_try && (is_within(troubles.failed, half->arrival_ms) ||
                             is_within(troubles.slow, half->arrival_ms)));
}

/* gRPC SDKs give each send its own id, and their proxies set __BORNHOST. */
static bool may_be_reused(const struct dedup_send *send, const struct dedup_item *item)
{
    return send->may_reuse_ids && !item->key.has_own_id &&
           !properties_get(item->content.properties, SLICE("__BORNHOST")).n;
}

static void mark_reused(const struct dedup_send *send, struct dedup_item *item)
{
    item->is_new = true;
    send->topic->stored_repeats =
        (struct dedup_repeater){send->attempt.client, send->attempt.arrival_ms};
}

bool dedup_is_known_as_reused(const struct dedup_send *send, struct dedup_item *item)
{
    if (may_be_reused(send, item) &&
        (send->is_oneway ||
         dedup_table_has_twice(&send->topic->table, dedup_key_hash(&item->key, DEDUP_MESSAGE))))
        mark_reused(send, item);
    return item->is_new;
}

bool dedup_is_retry(const struct broker *b, const struct dedup_send *send, struct dedup_item *item,
                    const struct dedup_attempt *stored)
{
    if (!may_be_reused(send, item)) return true;
    const struct dedup_drop *drop = dedup_drops_find_earlier(b, send, item);
    bool is_later = drop && drop->attempt.arrival_ms >= stored->arrival_ms;
    const struct dedup_attempt *last = is_later ? &drop->attempt : stored;
    bool is_retry = send->is_commit ? may_be_one_transaction(b, stored, &send->attempt)
                                    : !addr_eq(&last->client, &send->attempt.client) ||
                                          has_reason_to_retry(b, last, &send->attempt);
    if (!is_retry) mark_reused(send, item);
    return is_retry;
}
