/* census.h: a walk that finds the consumers, rates and lag of all groups, or of one.
 *
 * It counts the lag as `why group` does (broker/why/diagnosis.c): in the same topics, with popped
 * and unacknowledged messages, and without messages that have been deleted. Internal to this
 * directory. Thread: broker loop.
 */
#ifndef SKYLARK_BROKER_SUMMARY_CENSUS_H
#define SKYLARK_BROKER_SUMMARY_CENSUS_H

#include "broker/progress/progress.h"
#include "broker/summary/summaries.h"

struct census_group {
    struct group_summary row;
    bool is_system;
    size_t guests; /* gRPC consumers */
    bool has_push_guest;
    size_t class_count;
    bool uses_offsets; /* Its offsets stand in for subscriptions that are not registered. */
    bool lacks_age;    /* The age of some queue's backlog is unknown. */
};

/* A topic that a group, or one of its subscription classes, consumes. */
struct census_track {
    struct census_group *group;
    struct slice stored_as;
    struct slice topic;
};

/* One queue of a track. */
struct census_queue {
    struct group_queue name;
    struct queue_progress progress;
    int64_t lag;
    int64_t lag_ms;
    bool counts; /* False if another class is further behind, or the group broadcasts. */
};

struct census {
    struct walk walk;

    /* Set by the owner. */
    struct slice only; /* p NULL: all groups */
    bool with_ages;
    bool with_diff; /* also fills `diff` and `minute_tps` */
    /* If set, it sees each queue, also those of a group that broadcasts. */
    void (*visit)(struct census *census, const struct census_track *track,
                  const struct census_queue *queue);

    struct map groups; /* name -> struct census_group */
    struct arena arena;

    /* Private. */
    struct buf tracks;       /* of struct census_track */
    size_t subscribed_bytes; /* of `tracks`, before those that only offsets show */
    int32_t queue_id;        /* the next one of the current track */
};

/* Returns a zeroed owner of `bytes` that begins with a census, for walk_start(). */
struct census *census_new(struct broker *broker, struct call *call, walk_step *const *steps,
                          size_t bytes);

/* Frees the census and its owner. It is the walk's `release`, unless the owner sets another. */
void census_release(struct walk *walk);

static inline struct census *census_of(struct walk *walk)
{
    return LIST_OWNER(walk, struct census, walk);
}

/* The steps that come before the owner's. The last one is in lag.c. */
#define CENSUS_STEPS                                                                               \
    census_list_groups, census_count_guests, census_read_subscriptions, census_read_offsets,       \
        census_measure
walk_step census_list_groups, census_count_guests, census_read_subscriptions, census_read_offsets,
    census_measure;

#endif
