/* table_shares.h: each user's share (base/pool.h) of the table memory that queues and heartbeats
 * take, and of maxLmqConsumeQueueNum.
 *
 * queue_shares.h counts the queues. Nothing is saved. Super users and requests
 * without a user are not counted. Thread: broker loop.
 */
#ifndef SKYLARK_BROKER_QUOTA_TABLE_SHARES_H
#define SKYLARK_BROKER_QUOTA_TABLE_SHARES_H

#include "base/pool.h"
#include "broker/quota/creators.h"
#include "broker/state.h"

/* Zero at first. */
struct table_shares {
    struct pool memory, light_queues;
    struct pool heartbeats; /* Their part of `memory`. */
    struct pool guests;
    struct map queues;  /* queue id and topic -> struct queue_claim */
    struct map clients; /* connection id -> struct client_claim */
    struct buf key;
    int64_t reserved_light_queues;
    size_t sweep_at;
};

void table_shares_done(struct table_shares *shares);

/* Returns the user whose share the call counts against; empty if there is none. */
struct slice table_shares_find_user(const struct broker *b, const struct call *call);
/* Returns the creator of a topic or group. One without a creator has a share under its own name. */
struct slice table_shares_find_payer(const struct broker *b, enum created_type type,
                                     struct slice name);

/* Checks that a heartbeat may add so many bytes. Errors: BUSY. */
err_t table_shares_check_client(struct broker *b, const struct call *call,
                                size_t more_bytes) MUST_CHECK;
/* Counts what the call's connection has in the table of members, for the call's user. */
void table_shares_count_client(struct broker *b, const struct call *call);
/* Counts a proxy's consumers for their groups, and removes the new ones that exceed a share. */
void table_shares_admit_guests(struct broker *b, const struct call *call, struct guest_list *list);
void table_shares_forget_client(struct table_shares *shares, uint64_t connection_id);

#endif
