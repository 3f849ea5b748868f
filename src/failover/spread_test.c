#include "kit/test.h"

#include "failover/spread.h"

#include <stdio.h>

enum { MINUTE_MS = 60000 };

#define FIT .is_healthy = true, .is_registered = true

TEST(spread, only_a_replica_that_has_long_been_fit_gets_the_leadership)
{
    static const struct {
        struct spread_facts facts;
        int64_t minutes;
        enum spread_verdict verdict;
    } rows[] = {
        {{.is_leader = true}, 999, SPREAD_STAY},
        {{FIT}, 0, SPREAD_WAIT},
        {{FIT}, 1, SPREAD_HAND_OVER},
        {{FIT, .declines = true}, 999, SPREAD_UNFIT},
        {{.is_registered = true}, 999, SPREAD_UNFIT},
        {{.is_healthy = true}, 999, SPREAD_UNFIT},
        {{FIT, .is_slow = true}, 999, SPREAD_UNFIT},
        {{FIT, .lacks_tier = true}, 999, SPREAD_UNFIT},
        {{FIT, .etcd_ms = 250}, 1, SPREAD_HAND_OVER},
        {{FIT, .etcd_ms = 251}, 999, SPREAD_UNFIT},
        {{FIT, .handovers = 1}, 1, SPREAD_HAND_OVER},
        {{FIT, .handovers = 2}, 3, SPREAD_WAIT},
        {{FIT, .handovers = 2}, 4, SPREAD_HAND_OVER},
        {{FIT, .handovers = 5}, 255, SPREAD_WAIT},
        {{FIT, .handovers = INT32_MAX}, 256, SPREAD_HAND_OVER},
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct spread_facts facts = rows[i].facts;
        facts.silence_ms = 1200;
        facts.fit_ms = rows[i].minutes * MINUTE_MS;
        if (spread_decide(&facts) != rows[i].verdict) fail_msg("row %zu", i);
    }
}

TEST(spread, any_doubt_about_the_replica_prevents_the_handover)
{
    for (unsigned doubts = 0; doubts < 1 << 8; doubts++) {
        struct spread_facts facts = {
            .is_leader = doubts & 1,
            .declines = doubts & 2,
            .is_healthy = !(doubts & 4),
            .is_slow = doubts & 8,
            .is_registered = !(doubts & 16),
            .lacks_tier = doubts & 32,
            .etcd_ms = doubts & 64 ? SPREAD_ETCD_MAX_MS + 1 : 0,
            .fit_ms = doubts & 128 ? MINUTE_MS - 1 : MINUTE_MS,
            .silence_ms = 1200,
        };
        EXPECT_EQ(spread_decide(&facts) == SPREAD_HAND_OVER, !doubts);
    }
}

/* A member whose address begins with "-" is removed. */
TEST(spread, shards_take_the_hosts_in_turn_whatever_their_ids)
{
    static const struct {
        const char *addresses[5];
        int64_t ids[4]; /* that shards 0 to 3 prefer */
    } rows[] = {
        {{"a:1"}, {1, 1, 1, 1}},
        {{"a:1", "b:1", "c:1"}, {1, 2, 3, 1}},
        {{"c:1", "a:1", "b:1"}, {2, 3, 1, 2}},
        {{"h:10001", "h:9991"}, {2, 1, 2, 1}},
        {{"-a:1", "b:1", "c:1", "d:1"}, {2, 3, 4, 2}},
        {{"a:1", "b:1", "c:1", "a:1"}, {4, 2, 3, 4}},
        {{"a:1", "b:1", "-a:1"}, {1, 2, 1, 2}},
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct group_record record = {.next_id = 1};
        for (const char *const *address = rows[i].addresses; *address; address++) {
            struct group_member *member = group_add_member(&record, "");
            member->removed = **address == '-';
            snprintf(member->address, sizeof member->address, "%s", *address + member->removed);
        }
        for (size_t shard = 0; shard < 4; shard++) {
            if (spread_preferred(&record, shard)->id != rows[i].ids[shard])
                fail_msg("row %zu, shard %zu", i, shard);
        }
    }
}
