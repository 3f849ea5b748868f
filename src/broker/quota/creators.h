/* creators.h: which user created each topic and consumer group, saved in config/creators.json.
 * Thread: broker loop. */
#ifndef SKYLARK_BROKER_QUOTA_CREATORS_H
#define SKYLARK_BROKER_QUOTA_CREATORS_H

#include "broker/feature.h"

enum created_type {
    CREATED_TOPIC,
    CREATED_GROUP,
    CREATED_FOR_GROUP, /* A retry or dead-letter topic, which may outlive the user's group. */
    CREATED_TYPES,
};

/* A topic or group is charged this much, and more if its settings are large. */
enum { CREATED_BYTES = 4096 };

/* Returns how many of the existing topics or groups the user has created. */
size_t creators_count(const struct broker *b, enum created_type type, struct slice user);
/* Returns the memory that is charged for all that the user has created. */
size_t creators_bytes(const struct broker *b, struct slice user);
/* Returns the memory that is charged for the consumer offsets of the user's groups. */
size_t creators_offset_bytes(const struct broker *b, struct slice user);
/* Walks the users who have created something. `*at` starts as 0. */
bool creators_next_user(const struct broker *b, size_t *at, struct slice *out_user);
/* Returns the creator, valid until the next change, or a slice with p NULL. */
struct slice creators_find(const struct broker *b, enum created_type type, struct slice name);

/* Records the creator, unless `user` is empty. The topic or group need not exist yet. */
void creators_set(struct broker *b, enum created_type type, struct slice name, struct slice user);
/* Charges the present size of the topic or group, or forgets its creator if it does not exist. */
void creators_refresh(struct broker *b, enum created_type type, struct slice name);
/* Call it when a topic was created or changed, even before the features are open. */
void creators_topic_changed(struct broker *b, struct slice name);
/* Runs `waiter` when the changes so far are durable, perhaps at once. Automatic creations do not
 * wait for that, so a single broker that crashes may forget the creators of the last ones. */
void creators_when_saved(struct broker *b, struct saver_waiter *waiter);

#endif
