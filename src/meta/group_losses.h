/* group_losses.h: what a change of a consumer group's settings takes away. Thread: any. */
#ifndef SKYLARK_META_GROUP_LOSSES_H
#define SKYLARK_META_GROUP_LOSSES_H

#include "codec/body/body_group_config.h"

struct group_loss {
    const char *kind; /* "order" or "right". */
    const char *text; /* Completes "the group loses ...". */
};

struct group_losses {
    struct group_loss items[3];
    size_t count;
};

static inline struct group_losses group_losses_between(const struct group_config *before,
                                                       const struct group_config *after)
{
    struct group_losses lost = {0};
    if (before->consume_orderly && !after->consume_orderly)
        lost.items[lost.count++] =
            (struct group_loss){"order", "its FIFO order (consumeMessageOrderly)"};
    if (before->consume_enable && !after->consume_enable)
        lost.items[lost.count++] =
            (struct group_loss){"right", "the right to consume (consumeEnable)"};
    if (before->consume_broadcast_enable && !after->consume_broadcast_enable)
        lost.items[lost.count++] =
            (struct group_loss){"right", "the right to broadcast (consumeBroadcastEnable)"};
    return lost;
}

#endif
