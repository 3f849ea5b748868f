/* rpc_rules.h: what each RPC needs.
 *
 * Every row of proxy/rpcs.def has a function rule_<handler>(), so an RPC without a rule does not
 * link. A rule reads the decoded request that the handler gets. Thread: proxy loop.
 */
#ifndef SKYLARK_PROXY_ACCESS_RPC_RULES_H
#define SKYLARK_PROXY_ACCESS_RPC_RULES_H

#include "auth/rules/rules.h"
#include "proxy/state.h"

/* Each passes the needs of r->in to `judge`, with `r` as its context, and returns its first error.
 */
#define RPC(name, handler, asked, answered)                                                        \
    err_t rule_##handler(struct request *r, need_visitor *judge) MUST_CHECK;
#include "proxy/rpcs.def"
#undef RPC

/* The rule of one command on a telemetry stream. */
err_t rule_telemetry(struct request *r, need_visitor *judge) MUST_CHECK;

#endif
