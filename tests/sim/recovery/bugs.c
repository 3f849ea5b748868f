/* The planted bugs of the preset "recovery". */
#include "failover/pace.h"
#include "proxy/isolation/verdict.h"
#include "rpc/relay_pending.h"
#include "sim/model/workload.h"

__typeof__(relay_pending_put_retry) __real_relay_pending_put_retry, __wrap_relay_pending_put_retry;
__typeof__(pace_is_slower) __real_pace_is_slower, __wrap_pace_is_slower;
__typeof__(pace_has_slower_requests) __real_pace_has_slower_requests,
    __wrap_pace_has_slower_requests;
__typeof__(isolation_is_cut_off) __real_isolation_is_cut_off, __wrap_isolation_is_cut_off;

bool __wrap_isolation_is_cut_off(const struct cluster_contact *contact)
{
    return !bug_is_planted("cut-proxy-keeps-clients") && __real_isolation_is_cut_off(contact);
}

void __wrap_relay_pending_put_retry(const struct pending_request *request, struct buf *out)
{
    if (!bug_is_planted("pulls-unanswered")) __real_relay_pending_put_retry(request, out);
}

bool __wrap_pace_is_slower(const struct pace *pace, const struct pace *other, bool stays,
                           int64_t now_ms)
{
    return !bug_is_planted("follower-not-spared") &&
           __real_pace_is_slower(pace, other, stays, now_ms);
}

bool __wrap_pace_has_slower_requests(const struct pace *requests, int64_t other_ms)
{
    if (bug_is_planted("own-link-always-blamed")) return true;
    return !bug_is_planted("own-link-not-blamed") &&
           __real_pace_has_slower_requests(requests, other_ms);
}
