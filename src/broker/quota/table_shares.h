/* table_shares.h: each user's share (base/pool.h) of the table memory that queues and heartbeats
 * take, and of maxLmqConsumeQueueNum.
 *
 * A queue counts for the sender of its first message. Nothing is saved. Super users and requests
 * without a user are not counted. Thread: broker loop.
 */
#ifndef SKYLARK_BROKER_QUOTA_TABLE_SHARES_H
#define SKYLARK_BROKER_QUOTA_TABLE_SHARES_H

#include "base/pool.h"
#include "broker/state.h"

/* Zero at first. */
struct table_shares {
    struct pool memory, light_queues;
    struct map queues;  /* queue id and topic -> struct queue_claim */
    struct map clients; /* connection id -> struct pool_claim */
    size_t sweep_at;
};

void table_shares_done(struct table_shares *shares);

/* Counts the queues that a send would add. `light_queues` has names with commas between them.
 * Errors: BUSY, LMQ_QUOTA. */
err_t table_shares_claim_queues(struct broker *b, const struct call *call,
                                const struct send_header *h, struct slice light_queues) MUST_CHECK;
/* Looks at a part of the counted queues, and releases those that do not exist. */
void table_shares_sweep(struct broker *b);

/* Checks that a heartbeat may add so many bytes. Errors: BUSY. */
err_t table_shares_check_client(struct broker *b, const struct call *call,
                                size_t more_bytes) MUST_CHECK;
/* Counts what the call's connection has in the table of members, for the call's user. */
void table_shares_count_client(struct broker *b, const struct call *call);
void table_shares_forget_client(struct table_shares *shares, uint64_t connection_id);

#endif
