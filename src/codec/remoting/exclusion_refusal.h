/* exclusion_refusal.h: how a broker tells a consumer that its group excludes it. Thread: any. */
#ifndef SKYLARK_CODEC_REMOTING_EXCLUSION_REFUSAL_H
#define SKYLARK_CODEC_REMOTING_EXCLUSION_REFUSAL_H

#include "codec/remoting/frame.h"

/* The start of the remark. The code is NO_PERMISSION. */
#define EXCLUSION_REMARK_PREFIX "[EXCLUDED] "
/* The start of the remark for a consumer that has lost its queues by not answering. */
#define SILENCE_REMARK_PREFIX "this consumer was silent, "

static inline bool reply_is_exclusion(const struct frame *reply)
{
    return reply->code && slice_starts(reply->remark, SLICE(EXCLUSION_REMARK_PREFIX));
}

#endif
