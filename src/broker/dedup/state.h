/* state.h: what the files of a leader's deduplication share. Thread: broker loop. */
#ifndef SKYLARK_BROKER_DEDUP_STATE_H
#define SKYLARK_BROKER_DEDUP_STATE_H

#include "broker/dedup/dedup.h"
#include "broker/dedup/index.h"
#include "broker/feature.h"

struct dedup {
    struct dedup_index *index; /* NULL after the stop */
    struct dedup_hasher hasher;
    struct list held; /* in the order of arrival */
    size_t held_count;
    struct map lines;    /* struct dedup_line -> struct list of its held sends, never empty */
    bool holds_for_load; /* Sends that waited for the index have not been dispatched again. */
    struct timer poll;
    struct held_call *resumed; /* The request that is dispatched again now, or NULL. */
    struct dedup_drops *drops; /* NULL before the first */
    struct map troubles;       /* a request's UNIQ_KEY -> struct trouble */
    struct map senders;        /* The addresses of the open connections that have had a reply. */
    uint64_t last_sender;      /* The id of the one that was added last. */
};

/* Names the sends that keep their order (invariant DD6). It has no padding. */
struct dedup_line {
    uint64_t conn_id;
    uint64_t topic; /* the address of its struct dedup_topic */
    int64_t queue_id;
};

/* The result of a search for first copies. */
struct dedup_search {
    enum { SEARCH_DONE, SEARCH_WAITS, SEARCH_COLD, SEARCH_TOO_LARGE } state;
    int64_t awaited_end; /* With SEARCH_WAITS: the log must be durable below it. */
    size_t read_bytes;
};

enum { DEDUP_READ_BYTES_MAX = 64 << 20 };

/* --- first_copy.c --- */

/* Returns the offset below which the log is as durable as an append with `wait` must be. */
int64_t dedup_durable_end(struct broker *b, enum store_wait wait);
/* Returns the slot of `by_key` that names this key's id, or else the empty one for it. */
uint32_t *dedup_item_slot(const struct dedup_send *send, const struct dedup_key *key);
/* Marks the items whose first copies the log holds. */
struct dedup_search dedup_find_first_copies(struct broker *b, struct dedup_send *send);

/* --- progress.c --- */

/* Copies what a batch has found so far. Returns NULL if that is nothing, or memory is short. */
struct dedup_progress *dedup_progress_new(struct call *call, const struct dedup_send *send);
/* Marks the items of the same request whose first copies still count, and returns the bytes that
 * were read for them. `progress` may be NULL, here and below. */
size_t dedup_progress_apply(struct broker *b, const struct dedup_progress *progress,
                            struct dedup_send *send);
void dedup_progress_free(struct dedup_progress *progress);

/* --- reuse.c --- */

/* libskylark and Skylark's servers give each send a new id. */
static inline bool dedup_may_reuse_ids(const struct call *call)
{
    return call->language != LANGUAGE_OTHER;
}

/* Returns the wall time at which a call came in. */
int64_t dedup_arrival_ms(const struct broker *b, const struct call *call);
/* Returns whether an item that the table has is new, as far as that is clear without its record. */
bool dedup_is_known_as_reused(const struct dedup_send *send, struct dedup_item *item);
/* Returns whether an item repeats the attempt that has stored the same id and content. */
bool dedup_is_retry(const struct broker *b, const struct dedup_send *send, struct dedup_item *item,
                    const struct dedup_attempt *stored, int64_t log_offset);
void dedup_forget_connection(struct broker *b, struct rpc_conn *conn);

/* --- sends.c --- */

/* Keeps the unique key of an item's first copy, unless it does not fit into the reply's list. */
void dedup_keep_unique_key(struct dedup_send *send, struct dedup_item *item, struct slice key);

/* --- waiting.c --- */

/* Returns whether an earlier send of the line is held. */
bool dedup_is_behind(const struct broker *b, const struct dedup_line *line);
/* Takes the call, and dispatches it again when it is the first of its line, the index is loaded,
 * and the log is as durable or in memory as the search needs. The call fails if that takes too
 * long. `line` may be NULL. */
void dedup_hold(struct broker *b, struct call *call, const struct dedup_line *line,
                struct dedup_search search, const struct dedup_send *send);
/* Returns whether the present request came in before the send of a record could succeed. */
bool dedup_arrived_before_reply(const struct broker *b, int64_t log_offset);
/* Returns what the call that is dispatched again has found before, or NULL. */
const struct dedup_progress *dedup_resumed_progress(const struct dedup *dedup);
/* Resumes the calls that need wait no longer; at the broker's stop, it fails them all. */
void dedup_resume(void *broker);

#endif
