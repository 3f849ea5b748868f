/* Which deletions of topics the store remembers (S16). */
#include "store/queue/deleted_topics.h"

#include "store/store_fixture.h"

#include <stdio.h>

static struct store_fixture *load(struct deleted_topics *deleted, const char *text)
{
    struct store_fixture *f = store_fixture_new(1);
    EXPECT_OK(fs_put_file(sim_fs_disk(f->disk), "/store/topics-deleted", slice_text(text)));
    store_fixture_listen(f);
    *deleted = (struct deleted_topics){0};
    deleted_topics_init(deleted, "/store", sim_fs_disk(f->disk), &f->tasks.tasks);
    EXPECT_OK(deleted_topics_load(deleted));
    return f;
}

static void finish(struct store_fixture *f, struct deleted_topics *deleted)
{
    fake_tasks_settle(&f->tasks);
    deleted_topics_done(deleted);
    store_fixture_free(f);
}

TEST(deleted_topics, a_start_forgets_those_before_the_log_and_moves_later_ones_to_its_end)
{
    struct deleted_topics deleted;
    struct store_fixture *f = load(&deleted, "100 Before\n500 Within\n2000 After\n");
    EXPECT_OK(deleted_topics_fit(&deleted, 100, 1000));
    EXPECT_EQ(deleted_topics_end(&deleted, SLICE("Before")), 0);
    EXPECT_EQ(deleted_topics_end(&deleted, SLICE("Within")), 500);
    EXPECT_EQ(deleted_topics_end(&deleted, SLICE("After")), 1000);
    EXPECT_EQ(f->said.n, 0);
    finish(f, &deleted);
}

TEST(deleted_topics, a_corrupt_file_is_reported_and_is_no_error)
{
    struct deleted_topics deleted;
    struct store_fixture *f = load(&deleted, "rubbish\n");
    store_fixture_expect_said(f, "store.deleted_topics_unreadable");
    finish(f, &deleted);
}

TEST(deleted_topics, a_long_list_keeps_only_what_a_start_or_the_tier_may_need)
{
    enum { LOG_FIRST = 100, CHECKPOINT = 500, TIER_NEEDS_FROM = 400 };
    struct deleted_topics deleted;
    struct store_fixture *f =
        load(&deleted, "100 Expired\n200 Plain\n300 %LMQ%old\n400 %LMQ%tiered\n");
    deleted.keep_from = TIER_NEEDS_FROM;
    for (int count = 4; count < 1000; count++) {
        char topic[16];
        EXPECT_EQ(deleted.ends.count, count);
        snprintf(topic, sizeof topic, "T%d", count);
        deleted_topics_add(&deleted, slice_text(topic), LOG_FIRST, CHECKPOINT, 900);
    }
    EXPECT_EQ(deleted_topics_end(&deleted, SLICE("Expired")), 0);
    EXPECT_EQ(deleted_topics_end(&deleted, SLICE("Plain")), 200);
    EXPECT_EQ(deleted_topics_end(&deleted, SLICE("%LMQ%old")), 0);
    EXPECT_EQ(deleted_topics_end(&deleted, SLICE("%LMQ%tiered")), 400);
    finish(f, &deleted);
}
