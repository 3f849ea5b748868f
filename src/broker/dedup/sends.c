/* Takes a send apart, decides what becomes of it, and remembers what was stored. */
#include "auth/guard.h"
#include "broker/dedup/drops.h"
#include "broker/dedup/state.h"
#include "broker/intake/half.h"
#include "broker/intake/intake.h"
#include "broker/transaction/half_message.h"
#include "broker/write_gate.h"
#include "codec/remoting/requests.h"
#include "codec/stored/properties.h"
#include "codec/stored/record.h"
#include "rpc/conn_facts.h"

#include <stdlib.h>

enum { UNIQUE_KEY_MAX = 128 };

/* `out` is zeroed. */
static void read_item(struct broker *b, const struct dedup_send *send, const struct message *m,
                      struct dedup_item *out)
{
    struct dedup_hasher *hasher = &feature_dedup(b)->hasher;
    out->key = send->is_commit ? dedup_key_of(hasher, m) : dedup_key_of_request(hasher, m);
    dedup_table_prefetch(&send->topic->table, dedup_key_hash(&out->key, DEDUP_MESSAGE));
    out->content = dedup_content_of(m);
    out->content.is_request = !send->is_commit;
}

static void read_single(struct broker *b, struct dedup_send *send, const struct message *m)
{
    send->items = &send->single;
    send->count = 1;
    read_item(b, send, m, send->items);
}

void dedup_keep_unique_key(struct dedup_send *send, struct dedup_item *item, struct slice key)
{
    if (!key.n || key.n > UNIQUE_KEY_MAX || memchr(key.p, ',', key.n)) return;
    item->unique_key_at = send->unique_keys.n;
    item->unique_key_bytes = key.n;
    buf_put_slice(&send->unique_keys, key);
}

/* A message id that occurs twice in one batch is that of a reused object. */
static void find_twin(struct broker *b, struct dedup_send *send, struct dedup_item *item)
{
    uint32_t *slot = dedup_item_slot(send, &item->key);
    if (!*slot) {
        *slot = (uint32_t)(item - send->items) + 1;
        return;
    }
    struct dedup_item *first = &send->items[*slot - 1];
    if (!item->key.has_own_id || first->is_new ||
        !dedup_is_same(&feature_dedup(b)->hasher, first->content, item->content)) {
        first->is_new = item->is_new = true;
        return;
    }
    item->twin = first;
    item->is_duplicate = true;
    dedup_keep_unique_key(send, item, properties_get(first->content.properties, SLICE("UNIQ_KEY")));
    send->duplicates++;
}

/* A batch that the send handler is going to refuse as malformed gets no items. */
static void read_batch(struct broker *b, struct dedup_send *send, struct message *m)
{
    struct slice body = m->body;
    size_t count = 0;
    bool is_broken = false;
    for (struct slice rest = body; batch_next(&rest, m, &is_broken);)
        count++;
    if (is_broken || !count || count > BATCH_MESSAGES_MAX) return;
    send->count = count;
    send->items = must_zero(count * sizeof *send->items);
    send->by_key = must_zero(2 * count * sizeof *send->by_key);
    for (struct dedup_item *item = send->items; batch_next(&body, m, &is_broken); item++) {
        read_item(b, send, m, item);
        if (item->key.kind != DEDUP_EXEMPT) find_twin(b, send, item);
    }
}

/* A broker that could not take the message now does not vouch for its first copy either. */
static err_t check_gate(struct broker *b, const struct dedup_send *send)
{
    const char *refusal = write_gate_refusal(b);
    struct message m = {.topic = send->topic_name};
    if (refusal) return err_new(ERR_NOT_AVAILABLE, "%s", refusal);
    return b->write_hooks.check ? b->write_hooks.check(b, &m) : NULL;
}

/* Returns false if it has taken the call. */
static bool conclude(struct broker *b, struct call *call, const struct dedup_send *send,
                     const struct dedup_line *line, struct dedup_search search)
{
    err_t e = NULL;
    switch (search.state) {
    case SEARCH_WAITS:
    case SEARCH_COLD: dedup_hold(b, call, line, search, send); return false;
    case SEARCH_TOO_LARGE:
        e = err_new(ERR_MESSAGE_ILLEGAL,
                    "the batch repeats stored messages of more than %d MiB; split it",
                    DEDUP_READ_BYTES_MAX >> 20);
        break;
    case SEARCH_DONE: e = send->duplicates ? check_gate(b, send) : NULL; break;
    }
    if (e) call_fail(call, e);
    return !e;
}

static void collect_new_messages(struct dedup_send *send)
{
    for (const struct dedup_item *item = send->items; item < send->items + send->count; item++) {
        if (item->is_duplicate) continue;
        batch_put(&send->new_messages, item->content.flag, item->content.body,
                  item->content.properties);
    }
}

/* Returns false if it has taken the call. Transactions get their order from their commits. */
static bool search_in_order(struct broker *b, struct call *call, int32_t queue_id,
                            struct dedup_send *send)
{
    struct dedup_line line = {rpc_conn_id(call->conn), (uintptr_t)send->topic, queue_id};
    struct dedup_search search = {.state = SEARCH_WAITS};
    if (send->is_half || !dedup_is_behind(b, &line)) search = dedup_find_first_copies(b, send);
    return conclude(b, call, send, send->is_half ? NULL : &line, search);
}

bool dedup_check_send(struct broker *b, struct dedup_topic *topic, struct call *call,
                      const struct send_header *h, struct known_properties *out_known,
                      struct dedup_send *out)
{
    struct message m = {.topic = h->topic,
                        .flag = h->flag,
                        .sys_flag = h->sys_flag,
                        .body = call->body,
                        .properties = h->properties};
    *out = (struct dedup_send){
        .topic = topic,
        .topic_name = h->topic,
        .properties = h->properties,
        .attempt = {*rpc_conn_remote(call->conn), h->born_timestamp, dedup_arrival_ms(b, call)},
        .begun_ms = call->begun_ms,
        .may_reuse_ids = dedup_may_reuse_ids(call),
        .is_oneway = call->oneway,
    };
    if (out->may_reuse_ids && rpc_conn_open(call->conn))
        out->received_bytes = rpc_conn_facts(call->conn).totals.bytes_in;
    if (!h->batch && call->code != REQUEST_SEND_BATCH_MESSAGE) {
        read_single(b, out, &m);
    } else {
        read_batch(b, out, &m);
    }
    known_properties_read(h->properties, out_known);
    out->wait = intake_wait(b, out_known);
    out->is_half = !out->by_key && intake_is_half(h, out_known);
    if (out->is_half && b->guard) out->user = guard_user_name(b->guard, &call->principal);
    if (out->is_half) out->group = properties_get(h->properties, HALF_PRODUCER_GROUP);
    if (!out->group.n) out->group = h->producer_group;
    /* Nobody repeats a one-way send whose wait fails, so it is stored when in doubt. */
    if (call->oneway) {
        if (dedup_find_first_copies(b, out).state == SEARCH_COLD) store_forget_cold(b->store);
    } else if (!search_in_order(b, call, h->queue_id, out)) {
        return false;
    }
    if (out->duplicates) collect_new_messages(out);
    return true;
}

static void remember(struct broker *b, struct dedup_topic *topic, uint64_t hash,
                     const struct appended *at)
{
    dedup_index_add(feature_dedup(b)->index, topic, hash, at->log_offset,
                    (uint32_t)(at->store_ms / 1000));
}

void dedup_note_stored(struct broker *b, struct dedup_send *send, const struct message *m,
                       const struct appended *appended)
{
    bool is_one_record = m->sys_flag & SYS_FLAG_INNER_BATCH;
    enum dedup_kind kind = send->is_half ? DEDUP_HALF : DEDUP_MESSAGE;
    int64_t stored = 0;
    for (struct dedup_item *item = send->items; item < send->items + send->count; item++) {
        if (item->is_duplicate) continue;
        const struct appended *at = &appended[is_one_record ? 0 : stored];
        item->store_host = b->advertised;
        item->queue_id = m->queue_id;
        item->queue_offset = appended->queue_offset + stored++;
        item->log_offset = at->log_offset;
        if (item->key.kind != DEDUP_EXEMPT) {
            remember(b, send->topic, dedup_key_hash(&item->key, kind), at);
        } else if (!slice_eq(m->topic, send->topic_name)) {
            dedup_note_record(b, send->topic_name, m,
                              at); /* A client may send a recall as a message. */
        }
    }
    send->is_one_record = is_one_record;
}

void dedup_send_done(struct dedup_send *send)
{
    if (send->by_key) {
        free(send->items);
        free(send->by_key);
    }
    if (!send->duplicates) return;
    buf_done(&send->unique_keys);
    buf_done(&send->recall_handle);
    buf_done(&send->new_messages);
}

/* --- commits and recalls --- */

/* A producer that commits a half message from after the last commit has run a new transaction. */
static bool follows_commit(const struct dedup_send *send, const struct message *half)
{
    const struct dedup_key *key = &send->single.key;
    return !key->has_own_id &&
           dedup_table_find(&send->topic->table, dedup_key_hash(key, DEDUP_MESSAGE)) <
               half->log_offset;
}

enum dedup_commit dedup_check_commit(struct broker *b, struct call *call,
                                     const struct message *half, const struct half_facts *facts,
                                     bool is_from_check)
{
    struct dedup_topic *known = dedup_find_topic(b, facts->topic);
    if (!known) return DEDUP_COMMIT_NEW;
    struct dedup_send send = {
        .topic = known,
        .topic_name = facts->topic,
        .wait = STORE_WAIT_DISK,
        .attempt = {half->born_host, half->born_ms, facts->first_store_ms},
        .may_reuse_ids = dedup_may_reuse_ids(call),
        .is_commit = true,
        .is_from_check = is_from_check,
        .properties = half->properties,
    };
    struct message m = *half;
    struct buf properties = BUF_EMPTY;
    properties_put_without(&properties, half->properties, HALF_REAL_TOPIC);
    m.properties = buf_slice(&properties);
    m.topic = facts->topic;
    read_single(b, &send, &m);
    send.single.is_new = !is_from_check && follows_commit(&send, half);
    bool is_decided = conclude(b, call, &send, NULL, dedup_find_first_copies(b, &send));
    if (is_decided) dedup_drops_add(b, &send);
    dedup_send_done(&send);
    buf_done(&properties);
    if (!is_decided) return DEDUP_COMMIT_TAKEN;
    return send.duplicates ? DEDUP_COMMIT_REPEATED : DEDUP_COMMIT_NEW;
}

void dedup_note_record(struct broker *b, struct slice topic_name, const struct message *m,
                       const struct appended *appended)
{
    struct dedup_topic *topic = dedup_find_topic(b, topic_name);
    if (!topic) return;
    struct dedup_key key = dedup_key_of(&feature_dedup(b)->hasher, m);
    if (key.kind != DEDUP_EXEMPT) remember(b, topic, dedup_key_hash(&key, key.kind), appended);
}
