/* creators.h: which user created each topic and consumer group, saved in config/creators.json.
 * Thread: broker loop. */
#ifndef SKYLARK_BROKER_QUOTA_CREATORS_H
#define SKYLARK_BROKER_QUOTA_CREATORS_H

#include "broker/feature.h"

enum created_type { CREATED_TOPIC, CREATED_GROUP, CREATED_TYPES };

/* Returns how many of the existing topics or groups the user has created. */
size_t creators_count(const struct broker *b, enum created_type type, struct slice user);
/* Walks the users who have created something. `*at` starts as 0. */
bool creators_next_user(const struct broker *b, size_t *at, struct slice *out_user);
/* Returns the creator, valid until the next change, or an empty slice. */
struct slice creators_find(const struct broker *b, enum created_type type, struct slice name);
/* Records the creator. An empty `user` forgets it. */
void creators_set(struct broker *b, enum created_type type, struct slice name, struct slice user);

#endif
