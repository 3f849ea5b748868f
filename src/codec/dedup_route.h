/* dedup_route.h: how senders keep the repeats of a message on one broker group.
 *
 * Only the group that has stored a message recognizes its repeat. So every sender hashes an id to
 * the same group, and a sender whose try may have been stored stays with that try's queue.
 * Facts: docs/internals/protocol/dedup-routes.md. Texts borrow from their source. Thread: any.
 */
#ifndef SKYLARK_CODEC_DEDUP_ROUTE_H
#define SKYLARK_CODEC_DEDUP_ROUTE_H

#include "codec/body/body_route.h"
#include "codec/dedup.h"
#include "codec/remoting/frame.h"

struct dedup_target {
    struct slice broker; /* Empty if the topic has no writable or awaited group. */
    int32_t queue_id;
    bool is_awaited; /* The group takes no sends at present, and no other may stand in. */
};

/* Returns the queue of an id. The route has `dedup`, and is not that of a static topic. */
struct dedup_target dedup_route_choose(const struct topic_route *route, struct slice id);

/* Returns the logical queue of an id, for a static topic with `count` > 0 of them. */
size_t dedup_route_choose_logical(struct slice id, size_t count);

/* Returns whether a try that has ended with this reply, or with NULL and `failure`, may have stored
 * its message. */
bool dedup_may_be_stored(const struct frame *reply, enum err_code failure);

/* Returns a topic's window in seconds; 0 if it has none, or a malformed one. */
int32_t dedup_window_of(const struct topic_config *config);

/* Returns the id under which the next message of a send is stored: that of its first copy, or else
 * `own`. *first_keys starts as the field of the send's reply. */
struct slice dedup_next_id(struct slice *first_keys, struct slice own);

#endif
