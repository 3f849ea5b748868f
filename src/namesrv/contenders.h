/* contenders.h: masters that ask for id 0 of a group while another broker has it (invariant N14).
 *
 * An open connection does not prove that the holder runs, because its machine may have failed. So
 * the first registration of a contender waits while the holder is probed on its own connection.
 * Thread: loop.
 */
#ifndef SKYLARK_NAMESRV_CONTENDERS_H
#define SKYLARK_NAMESRV_CONTENDERS_H

#include "codec/body/body_members.h"
#include "namesrv/route_table.h"
#include "rpc/rpc.h"

struct namesrv;

struct contenders *contenders_new(struct namesrv *ns);
/* Must follow the end of the name server's connections. */
void contenders_free(struct contenders *all);

/* Returns whether it has taken the call, to refuse it or to dispatch it again later. */
bool contenders_take(struct contenders *all, struct call *call, const struct registration *r);
/* Notes a registration that the route table has accepted. */
void contenders_note_registered(struct contenders *all, struct rpc_conn *conn,
                                const struct registration *r);
void contenders_note_closed(struct contenders *all, struct rpc_conn *conn);
/* Adds the refused masters to out->second_masters. The texts are valid for this turn. */
void contenders_list(const struct contenders *all, struct arena *arena,
                     struct cluster_members *out);

#endif
