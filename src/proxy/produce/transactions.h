/* transactions.h - prepared messages of gRPC producers that are neither committed nor rolled back, and the questions of brokers.
 * Facts    docs/internals/protocol/grpc.md 9.4
 * Shape    where a prepared message lies is remembered under its topic and transaction id, for transactionDataExpireMillis; brokers
 *          ask who produces for a topic, so heartbeats tell them of this proxy on behalf of its producers
 * Threads  loop */
#ifndef SKYLARK_PROXY_TRANSACTIONS_H
#define SKYLARK_PROXY_TRANSACTIONS_H

#include "base/list.h"
#include "base/map.h"
#include "base/slice.h"

struct broker_peer;
struct call;
struct open_ends;
struct proxy;
struct request;

/* How a broker finds the prepared message. */
struct transaction_end {
    struct broker_peer *broker;
    int64_t queue_offset;            /* in the half topic */
    int64_t log_offset;
    uint64_t user_id;                /* of the producer that sent it, or was asked about it */
};

struct transactions {
    struct proxy *proxy;
    struct map ends;                 /* "topic@id" -> struct open_ends */
    struct map watched;              /* topic -> struct watched_topic: transactional, and somebody produces for it */
    size_t outcome_count;            /* entries of `ends` that remember an outcome */
    int64_t heartbeat_ms;            /* mono, of the next one */
};

void transactions_init(struct transactions *t, struct proxy *p);
void transactions_done(struct transactions *t);
void transactions_add(struct transactions *t, struct slice topic, struct slice id, const struct transaction_end *end);
/* NULL: the transaction is unknown here, or has expired. */
struct open_ends *transactions_find(struct transactions *t, struct slice topic, struct slice id);
/* If an end of the transaction is at a broker, again(r) runs when that is over. False: none is. */
bool transactions_wait(struct open_ends *o, struct request *r, void (*again)(struct request *r));
/* The resolution (V2_TRANSACTION_RESOLUTION_…) that the broker confirmed; 0 while it is open. */
int32_t transactions_outcome(const struct open_ends *o);
/* Returns the newest half message of an open transaction, preferring those of that user. `o` stays valid, and other ends wait,
 * until transactions_finish_end(). */
struct transaction_end transactions_begin_end(struct open_ends *o, uint64_t user_id);
/* `resolution` is what the broker confirmed for `end`; 0 if it refused or did not answer. */
void transactions_finish_end(struct transactions *t, struct open_ends *o,
                             const struct transaction_end *end, int32_t resolution);
/* If the topic takes transactions, its brokers hear that there is somebody to ask. */
void transactions_watch(struct transactions *t, struct slice topic);
/* A broker asks (CHECK_TRANSACTION_STATE). Takes the call. */
void transactions_check(struct broker_peer *from, struct call *call);
void transactions_scan(struct transactions *t);

#endif
