/* The limits of an append, and its effects on other topics and queues. */
#include "codec/stored/record.h"
#include "store/queue/queues.h"
#include "store/store_fixture.h"

static struct store_fixture *open_store(bool sync_flush)
{
    struct store_fixture *f = store_fixture_new(1);
    f->options.sync_flush = sync_flush;
    store_fixture_open(f);
    store_fixture_append_sized(f, "Old", 1, 200);
    return f;
}

TEST(append, topics_and_properties_are_accepted_up_to_their_limits)
{
    static uint8_t text[RECORD_PROPERTIES_MAX + 1];
    struct store_fixture *f = open_store(false);
    struct message topic = store_fixture_message("T", 0, "body"), properties = topic;
    struct appended out;
    memset(text, 'x', sizeof text);
    topic.topic = slice_of(text, RECORD_TOPIC_MAX_V1);
    properties.properties = slice_of(text, RECORD_PROPERTIES_MAX);
    EXPECT_OK(store_fixture_try(f, &topic, &out));
    EXPECT_OK(store_fixture_try(f, &properties, &out));
    topic.topic.n++;
    properties.properties.n++;
    EXPECT_ERR(store_fixture_try(f, &topic, &out), ERR_MESSAGE_ILLEGAL);
    EXPECT_ERR(store_fixture_try(f, &properties, &out), ERR_MESSAGE_ILLEGAL);
    store_fixture_free(f);
}

TEST(append, queues_that_share_a_place_in_the_lookup_cache_have_their_own_offsets)
{
    struct store_fixture *f = open_store(false);
    for (int i = 0; i < 4; i++)
        EXPECT_EQ(store_fixture_append(f, "T", i % 2 * QUEUES_RECENT, "body").queue_offset, i / 2);
    store_fixture_free(f);
}

TEST(append, a_write_that_a_deletion_brings_forward_is_answered_during_a_sync)
{
    struct store_fixture *f = open_store(true);
    struct message m = store_fixture_message("T", 0, "does not wait");
    store_fixture_append(f, "T", 0, "waits for the sync");
    fake_tasks_turn(&f->tasks);
    f->stored = 0;
    EXPECT_OK(store_append(f->store, &m, 1, STORE_WAIT_WRITE, store_fixture_done, f,
                           &(struct appended){0}));
    store_delete_topic(f->store, SLICE("Old"));
    fake_tasks_turn(&f->tasks);
    EXPECT_EQ(f->stored, 1);
    fake_tasks_settle(&f->tasks);
    EXPECT_EQ(f->stored, 2);
    EXPECT(!store_fixture_exists(f, "/store/consumequeue/Old"));
    EXPECT(!store_fixture_exists(f, "/store/deleted-0"));
    store_fixture_free(f);
}

TEST(append, a_replica_refuses_it)
{
    struct store_fixture *f = store_fixture_new(1);
    struct message m = store_fixture_message("T", 0, "body");
    f->options.replication = STORE_CLASSIC;
    f->options.is_replica = true;
    store_fixture_open(f);
    EXPECT_ERR(store_fixture_try(f, &m, &(struct appended){0}), ERR_NOT_AVAILABLE);
    store_fixture_free(f);
}
