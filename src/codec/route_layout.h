/* route_layout.h: the queues over which senders hash their keys, as a topic's route shows them.
 *
 * An ordered topic has a layout, which stays the same while a broker group is away. A send states
 * the layout's version. A broker that does not accept that version answers NOT_LEADER_FOR_QUEUE and
 * has stored nothing: fetch the route, hash the key again, and repeat the send.
 *
 * Texts borrow from their source. Thread: any.
 */
#ifndef SKYLARK_CODEC_ROUTE_LAYOUT_H
#define SKYLARK_CODEC_ROUTE_LAYOUT_H

#include "codec/body/body_route.h"

/* A topic attribute that exists only in registrations: "ID/VERSION/a:4;b:4". Groups that share a
 * layout give the same ID. */
#define LAYOUT_ATTRIBUTE SLICE("skylark.layout")

enum {
    LAYOUT_UNKEYED = -1, /* The version in a send whose queue was not chosen by a key. */
    LAYOUT_QUEUES_MAX = 1 << 20,
};

/* Reads the value of LAYOUT_ATTRIBUTE. Returns false if it is malformed. */
bool route_layout_parse(struct slice text, struct slice *out_id, struct route_layout *out);

/* Returns the version that a send by this route states; 0: it states none. */
int64_t route_layout_version(const struct topic_route *route, bool is_keyed);

/* Puts such a version into a send's header. */
#define header_state_layout(header, kind, version)                                                 \
    do {                                                                                           \
        (header)->layout_version = (version);                                                      \
        (header)->present &= ~((uint64_t)1 << kind##_HAS_layout_version);                          \
        if ((header)->layout_version) header_set(header, kind, layout_version);                    \
    } while (0)

/* The queues 0 to count - 1 of one broker group. */
struct write_range {
    struct slice broker;
    int32_t count;
    struct slice master; /* Its address; p is NULL if the group is absent or not writable. */
};

struct write_ranges {
    struct write_range *items;
    size_t count;
    size_t queue_count; /* Of all ranges. */
};

/* Lists the queues that take sends, in the order in which keys count them: the layout, or without
 * one the writable groups that have a master or are awaited, by name. A group may occur more than
 * once. Not for static topics. Errors: BODY, OUT_OF_MEMORY. */
err_t write_ranges_build(const struct topic_route *route, struct arena *arena,
                         struct write_ranges *out) MUST_CHECK;

#endif
