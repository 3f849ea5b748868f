/* group_fixture.h: stores that share one fake bucket and one clock. The test plays the broker. */
#ifndef SKYLARK_STORE_TIER_GROUP_FIXTURE_H
#define SKYLARK_STORE_TIER_GROUP_FIXTURE_H

#include "store/replication/pair_fixture.h"
#include "store/tier/core.h"
#include "store/tier/tier_fixture.h"
#include "store/topic_retention.h"

enum { GROUP_SIZE = 3, GROUP_GRACE_MS = 60000 };

#define GROUP_HOUR_MS INT64_C(3600000)

struct tier_group {
    struct fake_bucket *bucket;
    struct fake_bucket_link links[GROUP_SIZE];
    struct store_fixture *members[GROUP_SIZE];
    struct group_refusal {
        enum object_method method;
        const char *text;
    } refusals[GROUP_SIZE];
};

/* No store is open yet. In a replicated mode all but the first are replicas. */
struct tier_group *group_new(uint64_t seed, enum store_replication mode);
/* As group_new(), and opens the first store as the leader of epoch 1. */
struct tier_group *group_open(enum store_replication mode);
void group_free(struct tier_group *g);

/* Lets a member's requests of that method fail if their key contains the text. NULL ends that. */
void group_refuse(struct tier_group *g, int member, enum object_method method, const char *text);

void group_run(struct tier_group *g, int64_t ms);
/* Moves the wall clocks, and runs for a few rounds of cleaning. */
void group_age(struct tier_group *g, int64_t hours);

/* Appends and confirms messages, whose bodies have the label and their offset. */
void group_send(struct store_fixture *f, const char *topic, int count, int label);
/* Moves all that was sent to the tier, by sending to the topic "Filler". */
void group_offload(struct tier_group *g, struct store_fixture *f);
/* Expects queue 0 to have exactly the offsets [first, end), with that label unless it is 0. */
void group_expect(struct store_fixture *f, const char *topic, int64_t first, int64_t end,
                  int label);
void group_keep_hours(struct store_fixture *f, const char *topic, int64_t hours);

struct tier_position group_position(struct store_fixture *f);
/* Copies and confirms the log, and tells the position. */
void group_replicate(struct store_fixture *leader, struct store_fixture *replica);
void group_promote(struct store_fixture *f, int64_t epoch);
/* Copies the files of a store, as a snapshot of its disk does. */
void group_copy_disk(struct store_fixture *from, struct store_fixture *to);

/* Verifies all objects of the position. The caller releases out->manifest. */
err_t group_walk(struct tier_group *g, struct tier_position position,
                 struct tier_walk *out) MUST_CHECK;
/* Lets the sweep work, and expects only the objects of the store's manifest, and closings. */
void group_expect_no_leak(struct tier_group *g, struct store_fixture *f);
/* Returns the key with that index among those that contain the text, or NULL. */
const char *group_key(const struct tier_group *g, const char *text, size_t index);

#endif
