/* quota_refusal.h: the reply of a healthy broker to a request that is over a rate quota.
 *
 * Nothing was stored or delivered. The code is SYSTEM_BUSY for a send, PULL_RETRY_IMMEDIATELY or
 * SYSTEM_BUSY for a pull, and POLLING_FULL for a pop. Thread: any.
 */
#ifndef SKYLARK_CODEC_REMOTING_QUOTA_REFUSAL_H
#define SKYLARK_CODEC_REMOTING_QUOTA_REFUSAL_H

#include "codec/remoting/frame.h"

#define QUOTA_REMARK_PREFIX "[QUOTA]"

static inline bool reply_is_quota_refusal(const struct frame *reply)
{
    return reply->code && slice_starts(reply->remark, SLICE(QUOTA_REMARK_PREFIX));
}

#endif
