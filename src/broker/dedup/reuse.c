/* Tells the retry of a send from a new send of the same, unchanged message object. Their bytes are
 * the same, but a client retries only after an error, a timeout or the loss of its connection
 * (invariant DD7).
 *
 * So the broker expects a retry after an error for that id, while its reply is overdue and not yet
 * written, or if a connection may have been lost. Once an id is stored twice with the same content,
 * no further send of it counts as a retry.
 */
#include "base/clamped.h"
#include "broker/dedup/drops.h"
#include "broker/dedup/state.h"
#include "codec/stored/properties.h"

#include <stdlib.h>

enum {
    SLOW_MS = 1000, /* A client may have given up after this time. The default timeout is 3 s. */
    RETRY_SPAN_MS = 30000, /* A later try is not taken for that of a lost reply. */
    TROUBLES_MAX = 16384,
};

/* The last send of a message id that failed, or was answered late. */
struct trouble {
    struct addr client;
    bool awaits_retry; /* It failed, and no send of the id has succeeded since. */
};

/* An address as a key of a map. It has no padding. */
struct sender_key {
    uint16_t port;
    uint8_t ip[16];
};

/* --- open connections --- */

static struct slice sender_key(const struct addr *client, struct sender_key *out)
{
    out->port = client->port;
    memcpy(out->ip, client->ip, sizeof out->ip);
    return slice_of(out, sizeof out->port + (client->v6 ? 16 : 4));
}

static void note_connection(struct dedup *dedup, const struct rpc_conn *conn)
{
    struct sender_key key;
    if (usually(dedup->senders.count && dedup->last_sender == rpc_conn_id(conn))) return;
    dedup->last_sender = rpc_conn_id(conn);
    map_put(&dedup->senders, sender_key(rpc_conn_remote(conn), &key), dedup);
}

void dedup_forget_connection(struct broker *b, struct rpc_conn *conn)
{
    struct dedup *dedup = feature_dedup(b);
    struct sender_key key;
    if (dedup) map_remove(&dedup->senders, sender_key(rpc_conn_remote(conn), &key));
}

static bool is_connected(const struct broker *b, const struct addr *client)
{
    struct sender_key key;
    return map_get(&feature_dedup(b)->senders, sender_key(client, &key));
}

/* --- replies --- */

int64_t dedup_arrival_ms(const struct broker *b, const struct call *call)
{
    return tasks_wall_ms(b->tasks) - (tasks_mono_ms(b->tasks) - call->begun_ms);
}

static struct trouble *find_trouble(const struct broker *b, struct slice unique_key)
{
    const struct map *troubles = &feature_dedup(b)->troubles;
    return troubles->count && unique_key.n ? map_get(troubles, unique_key) : NULL;
}

/* A forgotten trouble can cause a duplicate, but no loss. */
static struct trouble *add_trouble(struct dedup *dedup, struct slice unique_key)
{
    struct trouble *trouble = must_zero(sizeof *trouble);
    if (dedup->troubles.count == TROUBLES_MAX) map_done_with(&dedup->troubles, free);
    map_put(&dedup->troubles, unique_key, trouble);
    return trouble;
}

void dedup_note_reply(struct broker *b, const struct call *call, struct slice unique_key,
                      bool has_failed)
{
    struct dedup *dedup = feature_dedup(b);
    if (!dedup_may_reuse_ids(call) || call_is_abandoned(call) || !dedup->index) return;
    note_connection(dedup, call->conn);
    struct trouble *trouble = find_trouble(b, unique_key);
    if (rarely(trouble)) trouble->awaits_retry = false;
    bool is_slow = tasks_mono_ms(b->tasks) - call->begun_ms >= SLOW_MS;
    if (usually(!has_failed && !is_slow) || call->oneway || !unique_key.n) return;
    if (!trouble) trouble = add_trouble(dedup, unique_key);
    *trouble = (struct trouble){*rpc_conn_remote(call->conn), has_failed};
}

/* --- the decision; the client's clock is compared only with itself --- */

static bool has_reason_to_retry(const struct broker *b, const struct dedup_send *send,
                                const struct dedup_attempt *first, bool is_unanswered)
{
    const struct dedup_attempt *second = &send->attempt;
    const struct trouble *trouble =
        find_trouble(b, properties_get(send->properties, SLICE("UNIQ_KEY")));
    if (trouble && trouble->awaits_retry) return true;
    int64_t waited_ms = clamped_minus(second->born_ms, first->born_ms);
    /* An asynchronous retry keeps the born time, while a new send would have a later one. */
    if (!waited_ms && clamped_minus(second->arrival_ms, first->arrival_ms) >= SLOW_MS) return true;
    /* A try that was held up can arrive after its retry. That happens on one connection too, if a
     * replica that had stalled forwards it. */
    if (waited_ms <= -SLOW_MS) return true;
    if (addr_eq(&first->client, &second->client)) return is_unanswered && waited_ms >= SLOW_MS;
    if (waited_ms > RETRY_SPAN_MS) return false;
    /* After a timeout, a client may leave a connection without the broker's noticing. */
    return waited_ms >= SLOW_MS || !is_connected(b, &first->client);
}

/* The half message that is being committed and the committed one may be tries of one send. */
static bool may_be_one_transaction(const struct broker *b, const struct dedup_send *send,
                                   const struct dedup_attempt *commit)
{
    const struct dedup_attempt *half = &send->attempt;
    if (half->arrival_ms > commit->arrival_ms) return false;
    int64_t waited_ms = clamped_minus(commit->born_ms, half->born_ms);
    /* A producer that ends the earlier one unasked has received its reply. */
    if (waited_ms >= 0 && !send->is_from_check) return false;
    if (!addr_eq(&commit->client, &half->client))
        return waited_ms >= -RETRY_SPAN_MS && waited_ms <= RETRY_SPAN_MS;
    const struct trouble *trouble =
        find_trouble(b, properties_get(send->properties, SLICE("UNIQ_KEY")));
    return waited_ms >= 0 && trouble && addr_eq(&trouble->client, &half->client);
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

/* Within one millisecond, the send was there already if its connection has received nothing since.
 */
static bool arrived_before_drop(const struct dedup_send *send, const struct dedup_drop *drop)
{
    if (send->begun_ms != drop->dropped_ms) return send->begun_ms < drop->dropped_ms;
    return send->received_bytes && send->received_bytes == drop->received_bytes;
}

bool dedup_is_retry(const struct broker *b, const struct dedup_send *send, struct dedup_item *item,
                    const struct dedup_attempt *stored, int64_t log_offset)
{
    if (!may_be_reused(send, item)) return true;
    const struct dedup_drop *drop = dedup_drops_find_earlier(b, send, item);
    bool is_later = drop && drop->attempt.arrival_ms >= stored->arrival_ms;
    const struct dedup_attempt *last = is_later ? &drop->attempt : stored;
    bool is_unanswered =
        dedup_arrived_before_reply(b, log_offset) || (is_later && arrived_before_drop(send, drop));
    bool is_retry = send->is_commit ? may_be_one_transaction(b, send, stored)
                                    : has_reason_to_retry(b, send, last, is_unanswered);
    if (!is_retry) mark_reused(send, item);
    return is_retry;
}
