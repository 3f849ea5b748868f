/* broadcasters.h: remembers which broadcasting clients read a topic, also while they are away.
 *
 * They commit no offsets, so nothing else tells one that returns from a new one. A key is
 * "TOPIC@GROUP@CLIENT_ID". Thread: broker loop.
 */
#ifndef SKYLARK_BROKER_BREAKS_BROADCASTERS_H
#define SKYLARK_BROKER_BREAKS_BROADCASTERS_H

#include "broker/state.h"

/* Returns the member's key, valid until the next call of a function of this directory. */
struct slice broadcasters_key(struct broker *b, const struct member *member, struct slice topic);

/* Returns the wall-clock time since which the client reads the topic, or INT64_MAX. */
int64_t broadcasters_since(const struct broker *b, struct slice key);

/* Returns whether the client has ever pulled this queue of the present topic. */
bool broadcasters_has_pulled(const struct broker *b, struct slice key, int32_t queue_id);

void broadcasters_note_pull(struct broker *b, struct slice key, int32_t queue_id);

/* Adds a client that was reading the topic on another broker at that time, unless it is known. */
void broadcasters_expect(struct broker *b, struct slice key, int64_t since_ms);

/* Walks the keys of the clients that have pulled here. `*at` starts at 0. */
bool broadcasters_next(const struct broker *b, size_t *at, struct slice *out);

#endif
