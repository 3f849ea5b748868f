/* selection.h: chooses the open transactions that GET_OPEN_TRANSACTIONS lists, without reading
 * their records (docs/internals/protocol/transactions.md). Thread: broker loop.
 */
#ifndef SKYLARK_BROKER_TRANSACTION_SELECTION_H
#define SKYLARK_BROKER_TRANSACTION_SELECTION_H

#include "auth/guard.h"
#include "broker/transaction/halves.h"
#include "codec/remoting/header.h"

enum half_order { HALF_BY_OFFSET, HALF_BY_BIRTH, HALF_BY_CHECKS };

/* A half message's position in the requested order. */
struct half_rank {
    int64_t key, queue_offset;
};

struct half_selection {
    const struct open_transactions_header *request;
    const struct guard *guard;
    const struct principal *viewer;
    uint64_t group_hash;
    enum half_order order;
    struct half_rank last;     /* No later one is selected. */
    int64_t last_queue_offset; /* No selected one has a higher offset. */
    int64_t omitted;           /* They match the filters, but come after `last`. */
};

/* The result borrows its arguments, and is valid until `halves` changes. With an unknown order or
 * too many firstRows, it has all transactions that match. */
struct half_selection half_selection_of(const struct halves *halves,
                                        const struct open_transactions_header *request,
                                        const struct guard *guard, const struct principal *viewer);

/* Counts the open transactions that the viewer may see, whatever the filters of the request. */
int64_t half_selection_count_open(const struct half_selection *selection,
                                  const struct halves *halves);

/* Returns whether the half message is selected. */
bool half_selection_has(const struct half_selection *selection, const struct half *half);

#endif
