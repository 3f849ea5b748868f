/* Without a key index, finds in the log the commits whose op records an earlier run did not write.
 * The open transactions are busy meanwhile, so none of them is ended or checked. */
#include "broker/transaction/transaction.h"

#include "base/log.h"
#include "codec/stored/properties.h"
#include "codec/stored/record.h"
#include "codec/transaction_owner.h"
#include "store/try_read.h"

#include <stdatomic.h>
#include <stdlib.h>

struct suspect {
    int64_t name, log_offset;
    bool is_committed;
};

/* The worker touches only the members after `owner`. */
struct commit_search {
    struct store_tail tail;
    struct store_fetch fetch;
    size_t next_suspect; /* The position of read_tiered_halves() in by_log_offset. */
    int64_t log_from;
    struct transactions *owner; /* NULL after commit_search_cancel(). */
    atomic_bool is_cancelled;
    struct map by_log_offset; /* of the half message -> struct suspect, which it owns */
    struct map by_key;        /* birth time, unique key and owner -> struct suspect */
    struct buf key;
};

/* Returns an empty key for a message that cannot be told from others. */
static struct slice key_of(struct commit_search *search, const struct message *record)
{
    struct slice unique_key = properties_get(record->properties, SLICE("UNIQ_KEY"));
    if (!unique_key.n) return SLICE("");
    buf_clear(&search->key);
    buf_put_be64(&search->key, (uint64_t)record->born_ms);
    buf_put_be32(&search->key, (uint32_t)record->body_crc);
    buf_put_slice(&search->key, unique_key);
    buf_put_u8(&search->key, PROPERTY_END);
    buf_put_slice(&search->key, properties_get(record->properties, PROPERTY_TRANSACTION_OWNER));
    return buf_slice(&search->key);
}

static struct suspect *suspect_at(const struct commit_search *search, int64_t log_offset)
{
    return map_get(&search->by_log_offset, slice_of(&log_offset, sizeof log_offset));
}

/* A commit names the copy of its half message that the producer knew, which may be an older one. */
static bool take_record(struct store_tail *tail, const struct message *record)
{
    struct commit_search *search = LIST_OWNER(tail, struct commit_search, tail);
    struct suspect *suspect = suspect_at(search, record->log_offset);
    if (suspect) {
        struct slice key = key_of(search, record);
        if (key.n) map_put(&search->by_key, key, suspect);
    } else if ((record->sys_flag & SYS_FLAG_TRANSACTION_MASK) == SYS_FLAG_TRANSACTION_COMMIT) {
        suspect = map_get(&search->by_key, key_of(search, record));
        if (suspect) suspect->is_committed = true;
    }
    return !atomic_load_explicit(&search->is_cancelled, memory_order_relaxed);
}

static void on_read(struct store_tail *tail, err_t e)
{
    struct commit_search *search = LIST_OWNER(tail, struct commit_search, tail);
    struct transactions *owner = search->owner;
    const struct map_entry *entry;
    if (owner && e) {
        log_error("transaction.log_not_read error=\"%s\" text=\"a transaction that was committed "
                  "just before the last shutdown may be committed again; check the disk\"",
                  err_text(e));
    }
    err_free(e);
    for (size_t at = 0; owner && (entry = map_next(&search->by_log_offset, &at));) {
        const struct suspect *suspect = entry->value;
        struct half *half = halves_find(&owner->halves, suspect->name);
        transactions_release(owner, half);
        if (suspect->is_committed) transactions_ended(owner, half, OUTCOME_COMMITTED);
    }
    if (owner) owner->search = NULL;
    map_done_with(&search->by_log_offset, free);
    map_done(&search->by_key);
    buf_done(&search->key);
    free(search);
}

/* The log has the commits, but only the tier may have the keys to compare them with. */
static void read_tiered_halves(struct store_fetch *fetch)
{
    struct commit_search *search = LIST_OWNER(fetch, struct commit_search, fetch);
    struct store *store = search->owner->broker->store;
    const struct map_entry *entry;
    for (size_t at = search->next_suspect; (entry = map_next(&search->by_log_offset, &at));
         search->next_suspect = at) {
        const struct suspect *suspect = entry->value;
        struct pinned bytes = {0};
        struct message record;
        if (suspect->log_offset >= store_log_min(store)) continue;
        bool is_cold = !store_try_record_at(store, suspect->log_offset, &bytes);
        if (bytes.bytes.n && record_read(bytes.bytes, &record) == RECORD_WHOLE)
            take_record(&search->tail, &record);
        pin_release(&bytes);
        if (is_cold) {
            store_fetch(store, fetch);
            return;
        }
    }
    if (search->log_from < store_log_min(store)) search->log_from = store_log_min(store);
    store_tail(store, search->log_from, &search->tail);
}

void commit_search_start(struct transactions *t)
{
    struct commit_search *search = must_zero(sizeof *search);
    int64_t from = store_log_max(t->broker->store);
    search->tail = (struct store_tail){.take = take_record, .done = on_read};
    search->owner = t;
    LIST_EACH(&t->halves.open, node) {
        struct half *half = LIST_OWNER(node, struct half, node);
        struct suspect *suspect = must_zero(sizeof *suspect);
        suspect->name = half->first_offset;
        suspect->log_offset = half->log_offset;
        half->busy = true;
        map_put(&search->by_log_offset, slice_of(&half->log_offset, sizeof half->log_offset),
                suspect);
        if (half->log_offset < from) from = half->log_offset;
    }
    t->search = search;
    search->log_from = from;
    search->fetch.done = read_tiered_halves;
    read_tiered_halves(&search->fetch);
}

void commit_search_cancel(struct transactions *t)
{
    if (!t->search) return;
    t->search->owner = NULL;
    atomic_store(&t->search->is_cancelled, true);
    if (t->search->fetch.job) {
        store_fetch_cancel(&t->search->fetch);
        on_read(&t->search->tail, NULL);
    }
    t->search = NULL;
}
