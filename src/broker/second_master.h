/* second_master.h: notices another master with this broker's name, under any kind of name server.
 *
 * Before a master with a fixed role registers all its topics, it asks the name server which broker
 * has id 0, and reports itself to that broker. Facts: docs/internals/protocol/members.md.
 * Thread: broker loop.
 */
#ifndef SKYLARK_BROKER_SECOND_MASTER_H
#define SKYLARK_BROKER_SECOND_MASTER_H

#include "broker/state.h"

/* Takes `e`. It is NULL if the broker may register, REFUSED if a running master keeps the name, and
 * else says why the name server cannot be reached. */
typedef void master_check_done(void *ctx, err_t e);

/* Returns the check at one name server, or NULL if the broker is a slave or was elected. Borrows
 * the name server's address and peer. */
struct master_check *master_check_new(struct broker *b, const char *address,
                                      struct rpc_peer *name_server, master_check_done *done,
                                      void *ctx);
/* `done` runs once, maybe before this returns. The previous run must have ended. */
void master_check_start(struct master_check *check);
/* Must follow the end of the name server's peer. May run `done`. Accepts NULL. */
void master_check_free(struct master_check *check);

/* Returns the address of another running master of this name, or NULL. Valid for this turn. */
const char *second_master_address(const struct broker *b);

/* Returns the address of the master whose routes this one took within the last day, or "". */
const char *second_master_former_holder(const struct broker *b);

#endif
