/* group_spec.h: a consumer group as a cluster defines it.
 *
 * Texts are borrowed, and lists live in a SPEC_ARENA. Thread: any.
 */
#ifndef SKYLARK_META_GROUP_SPEC_H
#define SKYLARK_META_GROUP_SPEC_H

#include "codec/body/body_assignment.h"
#include "codec/body/body_group_config.h"
#include "meta/spec.h"

/* A spec lists this many subscription classes at most. Dropped ones make room for others. */
enum { GROUP_SPEC_CLASSES_MAX = 64 };

/* It has the layout of a BEAN_LIST. */
struct name_set {
    struct slice *items;
    size_t count;
};

/* One broker group lists a class for as long as it has it; then another takes over. */
struct listed_class {
    struct slice id;
    struct slice broker; /* Absent: an administrator has dropped the class. */
    int64_t since_ms;    /* When that group created it, or when it was dropped. */
};

struct group_spec {
    struct group_config config;
    struct name_set forbidden; /* The topics that it may not read. */
    BEAN_LIST(struct request_mode) modes;
    BEAN_LIST(struct listed_class) classes;
    struct name_set deleted_on;  /* The broker groups that do not have it. */
    struct name_set disabled_on; /* The broker groups that have stopped it for being slow. */
    /* Only in a tombstone: its offsets, and its retry and dead-letter topics, go with it. */
    bool deletes_offsets, deletes_topics;
    struct slice creator; /* The user whose quota it counts against; may be absent. */
};

extern const struct bean group_spec_bean;

/* Returns whether the set has the name. */
bool name_set_has(const struct name_set *set, struct slice name);

/* Adds the name to the set, or removes it. */
void name_set_put(struct name_set *set, struct slice name, bool is_in, struct arena *arena);

/* Returns the request mode for the topic, or NULL. */
struct request_mode *group_spec_mode(const struct group_spec *spec, struct slice topic);

/* Adds or replaces the request mode for its topic. */
void group_spec_set_mode(struct group_spec *spec, const struct request_mode *mode,
                         struct arena *arena);

/* Returns the class with this id, dropped or not, or NULL. */
struct listed_class *group_spec_class(const struct group_spec *spec, struct slice id);

/* Adds or replaces the class with its id. Returns false if the list is full. */
bool group_spec_set_class(struct group_spec *spec, struct listed_class class, struct arena *arena);

/* Brings the list in line with `own`, which has the classes of `broker`. Returns whether it has
 * changed. */
bool group_spec_merge_classes(struct group_spec *spec, const struct group_spec *own,
                              struct slice broker, struct arena *arena);

#endif
