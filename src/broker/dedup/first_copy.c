/* Proves from the commit log that a message is a duplicate. The table only says where to look
 * (invariants DD1 and DD2).
 *
 * A half message is a duplicate of a committed message with the same DEDUP_ID. It is a duplicate of
 * an open transaction only if that one has the same UNIQ_KEY, was not answered with an error, and
 * was never checked; any other may be about to be rolled back (DD4). If one message is committed
 * several times, only the first commit is stored.
 */
#include "broker/accounts/access.h"
#include "broker/breaks/breaks.h"
#include "broker/dedup/state.h"
#include "broker/intake/delay.h"
#include "broker/transaction/transaction.h"
#include "codec/stored/properties.h"
#include "codec/stored/record.h"
#include "codec/stored/timer_order.h"
#include "codec/transaction_owner.h"
#include "store/replica.h"
#include "timer/timer.h"

struct finder {
    struct broker *broker;
    struct dedup_hasher *hasher;
    struct dedup_send *send;
    struct dedup_search result;
    struct pinned record; /* The one that was read last. */
};

int64_t dedup_durable_end(struct broker *b, enum store_wait wait)
{
    int64_t end = store_log_durable(b->store), visible = store_log_visible(b->store);
    int64_t confirmed = wait == STORE_WAIT_REPLICAS ? store_log_confirmed(b->store) : end;
    if (visible < end) end = visible;
    return confirmed < end ? confirmed : end;
}

static bool has_id(const struct dedup_item *item, const struct dedup_key *key)
{
    return (item->key.hash | DEDUP_CONTENT_BITS) == (key->hash | DEDUP_CONTENT_BITS);
}

uint32_t *dedup_item_slot(const struct dedup_send *send, const struct dedup_key *key)
{
    size_t slots = 2 * send->count, at = (dedup_key_hash(key, DEDUP_MESSAGE) >> 32) * slots >> 32;
    while (send->by_key[at]) {
        if (has_id(&send->items[send->by_key[at] - 1], key)) break;
        if (++at == slots) at = 0;
    }
    return &send->by_key[at];
}

/* --- reading a record --- */

static bool require_durable(struct finder *f, int64_t log_end)
{
    if (log_end <= dedup_durable_end(f->broker, f->send->wait)) return true;
    f->result.state = SEARCH_WAITS;
    f->result.awaited_end = log_end;
    return false;
}

static bool belongs_to_topic(const struct finder *f, const struct message *record)
{
    struct store *store = f->broker->store;
    return slice_eq(half_real_topic(record), f->send->topic_name) &&
           !breaks_precedes_deletion(f->broker, f->send->topic_name, record->log_offset) &&
           access_record_is_real(store, record);
}

/* Reads a durable record of the topic, which stays valid until the next one. If it returns false,
 * there is none, or the search's state says why that is not known yet. */
static bool read_record(struct finder *f, int64_t log_offset, struct message *out)
{
    struct store *store = f->broker->store;
    if (log_offset < store_log_min(store) || log_offset >= store_replicate_position(store))
        return false;
    if (!require_durable(f, log_offset + 1)) return false;
    pin_release(&f->record);
    f->record = (struct pinned){0};
    err_t e = store_record_at(store, log_offset, &f->record);
    bool is_found = !e && record_read(f->record.bytes, out) == RECORD_WHOLE;
    err_drop(e, "the record is fetched, or the message counts as new");
    if (is_found) f->result.read_bytes += out->record_bytes;
    is_found = is_found && belongs_to_topic(f, out);
    if (!store_is_cold(store))
        return is_found && require_durable(f, log_offset + out->record_bytes);
    f->result.state = SEARCH_COLD;
    return false;
}

/* A recall is younger than its message, but an eviction may still take its entry first. */
static bool may_be_recalled(struct finder *f, const struct message *record)
{
    const struct dedup_table *table = &f->send->topic->table;
    if (!slice_eq(record->topic, SLICE(TIMER_TOPIC))) return false;
    struct dedup_key key = dedup_key_of_recall(f->hasher, record);
    return record->store_ms / 1000 <= table->forgotten_s ||
           dedup_table_find(table, dedup_key_hash(&key, DEDUP_RECALL)) >= timer_order(record);
}

static bool read_candidate(struct finder *f, struct dedup_item *item, enum dedup_kind kind,
                           struct message *out)
{
    const struct dedup_topic *topic = f->send->topic;
    int64_t log_offset = dedup_table_find(&topic->table, dedup_key_hash(&item->key, kind));
    if (usually(log_offset == DEDUP_NO_OFFSET) || dedup_is_known_as_reused(f->send, item))
        return false;
    if (!read_record(f, log_offset, out)) return false;
    int64_t start_ms = tasks_wall_ms(f->broker->tasks) - (int64_t)topic->window_s * 1000;
    return out->store_ms >= start_ms && !may_be_recalled(f, out);
}

/* Returns the item that has the id of `m`, or NULL. */
static struct dedup_item *find_item(struct finder *f, const struct message *m, enum dedup_kind kind)
{
    struct dedup_key key = dedup_key_of(f->hasher, m);
    uint32_t number = f->send->by_key ? *dedup_item_slot(f->send, &key) : 1;
    if (key.kind != kind || !number) return NULL;
    struct dedup_item *item = &f->send->items[number - 1];
    return has_id(item, &key) ? item : NULL;
}

static int32_t real_queue_id(const struct dedup_send *send, const struct message *m)
{
    int32_t id;
    bool waits = !slice_eq(m->topic, send->topic_name) &&
                 slice_to_i32(properties_get(m->properties, HALF_REAL_QUEUE), &id);
    return waits ? id : m->queue_id;
}

/* Returns the item that is a retry of `m`, or NULL. Only an id's last message can have one. */
static struct dedup_item *match(struct finder *f, const struct message *m, enum dedup_kind kind)
{
    const struct dedup_send *send = f->send;
    struct dedup_item *item = find_item(f, m, kind);
    if (!item || item->is_duplicate || item->is_new) return NULL;
    if (dedup_table_find(&send->topic->table, dedup_key_hash(&item->key, kind)) != m->log_offset)
        return NULL;
    if ((m->sys_flag & SYS_FLAG_INNER_BATCH) && item->last_with_id != m->queue_offset) return NULL;
    if (!dedup_is_same(f->hasher, dedup_content_of(m), item->content)) return NULL;
    struct dedup_attempt stored = {m->born_host, m->born_ms, m->store_ms};
    return dedup_is_retry(f->broker, send, item, &stored, m->log_offset) ? item : NULL;
}

static void mark_duplicate(struct finder *f, struct dedup_item *item, const struct message *first)
{
    struct dedup_send *send = f->send;
    struct slice unique_key = properties_get(first->properties, SLICE("UNIQ_KEY"));
    item->is_duplicate = true;
    item->is_settled = slice_eq(first->topic, send->topic_name);
    item->store_host = first->store_host;
    item->log_offset = first->log_offset;
    item->queue_offset = first->queue_offset;
    item->queue_id = real_queue_id(send, first);
    dedup_keep_unique_key(send, item, unique_key);
    send->duplicates++;
    if (item != send->items) return;
    send->is_one_record = first->sys_flag & SYS_FLAG_INNER_BATCH;
    intake_recall_handle(f->broker, first, send->topic_name, unique_key, &send->recall_handle);
}

static void find_last_of_ids(struct finder *f, const struct message *batch)
{
    struct message m;
    for (struct slice rest = batch->body; dedup_next_message(batch, &rest, &m);) {
        struct dedup_item *item = find_item(f, &m, DEDUP_MESSAGE);
        if (item) item->last_with_id = m.queue_offset;
    }
}

/* One record of a whole batch settles all items that it holds. */
static void find_message(struct finder *f, struct dedup_item *wanted)
{
    struct message record, m;
    if (!read_candidate(f, wanted, DEDUP_MESSAGE, &record)) return;
    wanted->read_bytes = record.record_bytes;
    if (record.sys_flag & SYS_FLAG_INNER_BATCH) find_last_of_ids(f, &record);
    for (struct slice rest = record.body; dedup_next_message(&record, &rest, &m);) {
        struct dedup_item *item = match(f, &m, DEDUP_MESSAGE);
        if (item) mark_duplicate(f, item, &m);
    }
}

/* --- transactions (invariant DD4) --- */

static bool sender_may_end(const struct finder *f, const struct message *half)
{
    struct slice owner = properties_get(half->properties, PROPERTY_TRANSACTION_OWNER);
    return slice_eq(half->topic, HALF_TOPIC) && (!owner.n || slice_eq(owner, f->send->user)) &&
           slice_eq(properties_get(half->properties, HALF_PRODUCER_GROUP), f->send->group);
}

static void find_committed(struct finder *f, struct dedup_item *item)
{
    struct message commit, half;
    if (!read_candidate(f, item, DEDUP_MESSAGE, &commit) || !match(f, &commit, DEDUP_MESSAGE))
        return;
    if ((commit.sys_flag & SYS_FLAG_TRANSACTION_MASK) != SYS_FLAG_TRANSACTION_COMMIT) return;
    if (read_record(f, commit.prepared_offset, &half) && sender_may_end(f, &half))
        mark_duplicate(f, item, &half);
}

/* A restored transaction also looks open if it was committed, and only its op record was lost. */
static void look_up_outcome(struct finder *f, struct half *half, const struct message *record)
{
    struct half_facts facts;
    if (!half_facts_read(record, &facts)) return;
    transactions_look_up(feature_transactions(f->broker), half, record, &facts, false);
    f->result.state = SEARCH_WAITS;
}

static void find_open(struct finder *f, struct dedup_item *item)
{
    struct transactions *t = feature_transactions(f->broker);
    struct message record;
    if (!read_candidate(f, item, DEDUP_HALF, &record) || !match(f, &record, DEDUP_HALF)) return;
    if (!slice_eq(properties_get(record.properties, SLICE("UNIQ_KEY")),
                  properties_get(item->content.properties, SLICE("UNIQ_KEY"))))
        return;
    if (!sender_may_end(f, &record)) return;
    struct half *half = halves_find(&t->halves, record.queue_offset);
    bool may_be_ending = !list_empty(&t->due) || !list_empty(&t->late) || (half && half->busy);
    if (!t->ready || t->reading || record.queue_offset >= t->halves.next || may_be_ending) {
        f->result.state = SEARCH_WAITS;
    } else if (half && !half->checks && !half->sure) {
        look_up_outcome(f, half, &record);
    } else if (half && !half->checks) {
        /* The local transaction begins only now, and an early check could roll it back. */
        half->first_store_ms = tasks_wall_ms(f->broker->tasks);
        mark_duplicate(f, item, &record);
    }
}

struct dedup_search dedup_find_first_copies(struct broker *b, struct dedup_send *send)
{
    struct dedup *dedup = feature_dedup(b);
    struct finder f = {.broker = b, .hasher = &dedup->hasher, .send = send};
    if (dedup->holds_for_load || !dedup_index_is_loaded(dedup->index))
        f.result.state = SEARCH_WAITS;
    if (rarely(dedup->resumed))
        f.result.read_bytes = dedup_progress_apply(b, dedup_resumed_progress(dedup), send);
    for (size_t i = 0; i < send->count && f.result.state == SEARCH_DONE; i++) {
        struct dedup_item *item = &send->items[i];
        if (item->key.kind == DEDUP_EXEMPT || item->is_duplicate || item->is_new) continue;
        if (f.result.read_bytes > DEDUP_READ_BYTES_MAX) {
            f.result.state = SEARCH_TOO_LARGE;
        } else if (!send->is_half) {
            find_message(&f, item);
        } else {
            if (item->key.has_own_id) find_committed(&f, item);
            if (!item->is_duplicate && f.result.state == SEARCH_DONE) find_open(&f, item);
        }
    }
    pin_release(&f.record);
    return f.result;
}
