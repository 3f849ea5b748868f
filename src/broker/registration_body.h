/* registration_body.h: the topics that a broker sends to a name server, in one frame or in parts.
 *
 * Name servers add the topics of each registration to their routes, so parts need no support from
 * them. Facts: docs/internals/protocol/remoting.md 5.1. Thread: broker loop.
 */
#ifndef SKYLARK_BROKER_REGISTRATION_BODY_H
#define SKYLARK_BROKER_REGISTRATION_BODY_H

#include "base/map.h"
#include "codec/body/body_topic_config.h"

struct broker;

/* A position in the broker's topics; all zero is their start. */
struct registration_cursor {
    size_t at;
    size_t moves;
};

/* Returns the data version of the broker's topics, as name servers get it. */
struct data_version registration_version(const struct broker *broker);

/* Returns whether one list of all topics would hold the loops of broker and name server for some
 * milliseconds. `broker` is NULL for a follower, which lists none. */
bool registration_is_large(const struct broker *broker);

/* Returns whether the named topics, or all if `names` is NULL, are certain to fit in one frame. */
bool registration_fits(const struct broker *broker, const struct map *names);

/* Encodes the named topics, or all if `names` is NULL. */
void registration_encode(struct broker *broker, const struct map *names, struct buf *out);

/* Adds the names of the next topics, about 256 KiB of a registration, and advances the cursor. It
 * adds none at the end. If the table was rehashed since the last call, it begins again. */
void registration_next_part(const struct broker *broker, struct registration_cursor *cursor,
                            struct map *names);

/* Appends a struct topic_config for each named topic, with its texts in `arena`. Returns false
 * once the topics may exceed a frame; `*bytes` sums their size over the calls. */
bool registration_copy_topics(struct broker *broker, const struct map *names, struct arena *arena,
                              struct buf *topics, size_t *bytes);

/* Encodes the named topics in a form that no name server takes for the complete list. */
void registration_encode_part(struct broker *broker, const struct map *names,
                              struct data_version version, struct buf *out);

#endif
