#include "backup/audit_walk.h"

#include "kit/test.h"

/* A backup whose points from `first_damaged` to `last_damaged` are damaged. */
struct model {
    int64_t newest, first_damaged, last_damaged;
    int64_t points_per_manifest;
    bool hides_damage; /* It is in a manifest of its own, so that older points are intact. */
    int64_t reads;
};

static bool is_intact(const struct model *m, int64_t number)
{
    return number < m->first_damaged || number > m->last_damaged;
}

static int64_t walk_model(struct model *m, int64_t known_lowest)
{
    struct audit_walk walk;
    audit_walk_start(&walk, 1, m->newest, known_lowest);
    audit_walk_note(&walk, m->newest, is_intact(m, m->newest));
    for (int64_t number; (number = audit_walk_next(&walk));) {
        EXPECT(number >= 1 && number < walk.first_intact && ++m->reads <= 10000);
        int64_t steps =
            walk.first_intact / m->points_per_manifest - number / m->points_per_manifest;
        struct gap_facts facts = {steps, !steps, true, m->hides_damage, walk.lowest > 1};
        if (audit_walk_reaches(&walk, number, &facts))
            audit_walk_note(&walk, number, is_intact(m, number));
    }
    return walk.first_intact;
}

TEST(audit_walk, finds_the_edge_of_any_damage)
{
    for (int64_t newest = 1; newest <= 200; newest++) {
        for (int64_t last = 0; last <= newest; last++) {
            struct model m = {newest, 1, last, 1};
            EXPECT_EQ(walk_model(&m, 0), last == newest ? 0 : last + 1);
        }
    }
}

TEST(audit_walk, never_steps_over_a_manifest_with_a_corrupt_object)
{
    for (int64_t first = 10; first < 1990; first += 10) {
        struct model m = {2000, first, first + 9, 10, .hides_damage = true};
        EXPECT_EQ(walk_model(&m, 0), first + 10);
    }
}

TEST(audit_walk, reads_few_of_many_points)
{
    struct model m = {6400, 1, 3050, 1};
    EXPECT_EQ(walk_model(&m, 0), 3051);
    EXPECT(m.reads <= 34 + 8);
    m = (struct model){100000, 1, 0, 1};
    EXPECT_EQ(walk_model(&m, 0), 1);
    EXPECT_EQ(m.reads, 64);
    m = (struct model){100000, 1, 0, 1};
    EXPECT_EQ(walk_model(&m, 99999), 99999);
    EXPECT_EQ(m.reads, 1);
}

TEST(audit_walk, the_stride_shrinks_before_a_gap_and_recovers_behind_it)
{
    static const struct {
        int64_t number;
        struct gap_facts facts;
        bool reaches;
        int64_t stride;
    } rows[] = {
        {92, {5, .has_all_manifests = true}, true, 8},
        {92, {5}, false, 4},
        {98, {5}, false, 1},
        {99, {5}, true, 50},
        {92, {2, .has_all_manifests = true, .has_corrupt_object = true}, false, 4},
        {92, {1, .has_all_manifests = true, .has_corrupt_object = true}, true, 50},
        {92, {0, true, true, .has_corrupt_object = true}, true, 8},
        {92, {1, false, true, .has_corrupt_object = true, .has_found_damage = true}, true, 8},
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct audit_walk walk = {100, 1, .stride = 8, .full_stride = 50};
        bool reaches = audit_walk_reaches(&walk, rows[i].number, &rows[i].facts);
        if (reaches != rows[i].reaches || walk.stride != rows[i].stride) fail_msg("row %zu", i);
    }
}
