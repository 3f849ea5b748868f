/* topic_spec.h: a topic as a cluster defines it: its attributes, and its part on each broker group.
 *
 * Texts are borrowed, and lists live in a SPEC_ARENA. Thread: any.
 */
#ifndef SKYLARK_META_TOPIC_SPEC_H
#define SKYLARK_META_TOPIC_SPEC_H

#include "codec/body/body_topic_config.h"
#include "meta/spec.h"

struct topic_layout;

struct topic_part {
    int32_t read_queues;
    int32_t write_queues;
    int32_t perm;
};

/* What holds for one broker group in place of the default. */
struct topic_place {
    struct slice broker;
    struct topic_part *part; /* NULL: the group does not have the topic. */
    int64_t deletions;       /* The group deletes its messages when this number grows. */
};

struct topic_spec {
    struct topic_config config;      /* Only attributes, order, filter and sys_flag count. */
    struct topic_part *default_part; /* For groups without a place, also future ones; or NULL. */
    BEAN_LIST(struct topic_place) places;
    bool is_pinned; /* It is static, consumers lock its queues, or its layout has changed. */
    bool is_static;
    struct topic_layout *layout; /* NULL until the first change: see topic_layout.h. */
    struct slice creator;        /* The user whose quota it counts against; may be absent. */
};

struct broker_names {
    struct slice *items;
    size_t count;
};

extern const struct bean topic_spec_bean;

/* Returns whether producers choose the queue by a key, so that further queues would move keys. */
bool topic_config_is_keyed(const struct topic_config *config);

/* Returns whether the topic is ordered, and not static. */
bool topic_spec_has_layout(const struct topic_spec *spec);

/* Returns the queue counts and the permission of `config`. */
struct topic_part topic_config_part(const struct topic_config *config);

/* Returns false if either is NULL. */
bool topic_parts_are_equal(const struct topic_part *a, const struct topic_part *b);

/* Returns the broker group's part, or NULL if it has none. */
const struct topic_part *topic_spec_part(const struct topic_spec *spec, struct slice broker);

/* Returns how often the broker group's part has been deleted. */
int64_t topic_spec_deletions(const struct topic_spec *spec, struct slice broker);

/* Sets the part of one broker group. */
void topic_spec_set_part(struct topic_spec *spec, struct slice broker, struct topic_part part,
                         struct arena *arena);

/* Sets the part of all broker groups, and the default. */
void topic_spec_set_all_parts(struct topic_spec *spec, struct topic_part part, struct arena *arena);

/* Deletes the part of one broker group, if it has one. */
void topic_spec_delete_part(struct topic_spec *spec, struct slice broker, struct arena *arena);

/* Returns whether one of the broker groups has a part. */
bool topic_spec_is_placed(const struct topic_spec *spec, struct broker_names members);

/* Decides after a change whether future groups get the topic; no member's part changes. A keyed or
 * pinned topic loses its default. Another gets one if all of two or more members have equal parts,
 * because that is how mqadmin creates a topic on a cluster. */
void topic_spec_settle(struct topic_spec *spec, struct broker_names members, struct arena *arena);

#endif
