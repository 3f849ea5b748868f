/* What a reader has yet to finish, as the broker's features ask for it (src/broker/progress). */
#include "broker/progress/popped.h"
#include "broker/progress/progress.h"
#include "broker/progress/readers.h"
#include "broker/progress/retained.h"
#include "broker/start_offsets/later_queues.h"
#include "flow/consuming/classes_kit.h"

enum { SENT = 3, HOUR_MS = 3600000 };

#define FIRST_QUEUE (&(struct group_queue){SLICE("G"), SLICE("A"), 0})

/* The tests read the store from outside the broker's loop, so they cannot wait for the disk. */
static struct flow *start(const char *setting)
{
    struct flow *f = classes_flow_start(setting ? setting : "subscriptionConsistency=warn");
    f->stays_warm = true;
    classes_send_many(f, SENT, "x");
    return f;
}

static void commit(struct flow *f, int32_t queue_id, int64_t offset)
{
    consumer_commit_at(&(struct class_consumer){f, f->caller}, "A", queue_id, offset);
}

static struct class_consumer join_broadcasting(struct flow *f, const char *id,
                                               enum consume_type type)
{
    struct class_consumer c = consumer_connect(f, id);
    c.model = MODEL_BROADCASTING;
    c.type = type;
    EXPECT_EQ(consumer_subscribe(&c, "A:*"), RESPONSE_SUCCESS);
    return c;
}

TEST(queue_progress, only_stored_messages_after_the_offset_are_unfinished)
{
    struct flow *f = start(NULL);
    EXPECT_EQ(progress_unfinished_before(f->broker, FIRST_QUEUE, SENT), SENT);
    commit(f, 0, 1);
    EXPECT_EQ(progress_unfinished_before(f->broker, FIRST_QUEUE, SENT), SENT - 1);
    flow_make_topic_with(f, "A", CLASS_QUEUES, "+reserve.bytes=1");
    sim_run_for(f->sim, CLASS_GONE_MS);
    EXPECT_EQ(progress_stored_before(f->broker, SLICE("A"), 0, SENT), 1);
    EXPECT_EQ(progress_unfinished_before(f->broker, FIRST_QUEUE, SENT), 1);
    flow_stop(f);
}

TEST(queue_progress, a_reset_ends_the_time_for_which_a_message_is_uncommitted)
{
    struct flow *f = start(NULL);
    commit(f, 0, 0);
    EXPECT_EQ(flow_pull(f, "A", 0, 0, "*").count, SENT);
    int64_t now_ms = tasks_mono_ms(rpc_tasks(f->loop));
    struct queue_progress progress = progress_of_queue(f->broker, FIRST_QUEUE, PROGRESS_DEFAULT);
    assert_in_range(progress.uncommitted_since_ms, now_ms - 10, now_ms);
    classes_reset(f, 0);
    EXPECT_EQ(progress_of_queue(f->broker, FIRST_QUEUE, PROGRESS_DEFAULT).uncommitted_since_ms, 0);
    flow_stop(f);
}

TEST(queue_progress, each_place_of_retries_has_its_topic)
{
    static const char *const names[RETRY_PLACES] = {"%RETRY%G_A", "%RETRY%G+A", "%RETRY%G"};
    struct flow *f = start(NULL);
    struct buf text = BUF_EMPTY;
    for (enum retry_place place = RETRIES_POP_V1; place < RETRY_PLACES; place++)
        EXPECT_TEXT(progress_retry_topic(f->broker, SLICE("G"), SLICE("A"), place, &text),
                    names[place]);
    buf_done(&text);
    flow_stop(f);
}

static void expect_popped(struct flow *f, int64_t wanted, bool has_retries)
{
    int64_t count = -1;
    EXPECT(progress_count_popped(f->broker, SLICE("G"), SLICE("A"), &count));
    EXPECT_EQ(count, wanted);
    EXPECT_EQ(progress_has_pop_retries(f->broker, SLICE("G"), SLICE("A")), has_retries);
}

TEST(queue_progress, a_popped_message_counts_in_flight_and_as_a_retry_until_it_is_acknowledged)
{
    struct flow *f = start(NULL);
    struct pop_header h = pop_fields(f);
    h.topic = SLICE("A");
    h.born_time = 0;
    h.invisible_time = 5000;
    EXPECT_EQ(pop_with(f, &h).count, SENT);
    expect_popped(f, SENT, false);
    sim_run_for(f->sim, 7000);
    expect_popped(f, SENT, true);
    struct popped retries = pop_with(f, &h);
    for (size_t i = 0; i < retries.count; i++)
        EXPECT_EQ(pop_ack(f, "G", &retries.messages[i]), RESPONSE_SUCCESS);
    expect_popped(f, 0, false);
    flow_stop(f);
}

TEST(queue_progress, a_queue_that_was_removed_as_consumed_is_not_owed_to_a_later_group)
{
    struct flow *f = start(NULL);
    struct broker *b = f->broker;
    classes_send(f, "A", 1, "x");
    commit(f, 1, 1);
    EXPECT_EQ(progress_next_queue(b, SLICE("A"), NULL, -1), 0);
    EXPECT_EQ(progress_next_queue(b, SLICE("A"), NULL, 0), 1);
    flow_make_topic(f, "A", 1);
    sim_run_for(f->sim, 90000);
    EXPECT_EQ(progress_next_queue(b, SLICE("A"), NULL, 0), -1);
    EXPECT_EQ(
        progress_next_queue(b, SLICE("A"), offsets_find(b->offsets, SLICE("A"), SLICE("G")), 0), 1);
    struct group_queue later = {SLICE("Later"), SLICE("A"), 1};
    EXPECT_EQ(progress_of_queue(b, &later, PROGRESS_DEFAULT).lag, 0);
    flow_stop(f);
}

/* Returns the strictest rule by which group G reads topic A. */
static enum reader_rule find_rule(struct flow *f)
{
    const struct group_offsets *offsets = offsets_find(f->broker->offsets, SLICE("A"), SLICE("G"));
    enum reader_rule rule = READERS_COMMITTING;
    EXPECT(progress_is_reader(f->broker, offsets, READERS_ANY_TRACE));
    while (!progress_is_reader(f->broker, offsets, rule))
        rule++;
    return rule;
}

TEST(queue_progress, a_group_that_has_only_pulled_is_a_reader_as_far_as_its_members_tell)
{
    struct flow *f = start(NULL);
    flow_pull(f, "A", 0, 0, "*");
    EXPECT_EQ(find_rule(f), READERS_ANY_TRACE);
    struct class_consumer c = join_broadcasting(f, "c", CONSUME_PASSIVELY);
    EXPECT_EQ(find_rule(f), READERS_SUBSCRIBED);
    c.model = MODEL_CLUSTERING;
    EXPECT_EQ(consumer_subscribe(&c, "A:*"), RESPONSE_SUCCESS);
    EXPECT_EQ(find_rule(f), READERS_COMMITTING);
    consumer_leave(&c);
    flow_stop(f);
}

TEST(queue_progress,
     a_long_file_reserved_time_promises_a_queue_until_its_newest_message_is_that_old)
{
    struct flow *f = start("fileReservedTime=100");
    for (int64_t hours = 99; hours <= 101; hours += 2) {
        int64_t count = -1;
        sim_process_set_clock(f->process, hours * HOUR_MS);
        sim_run_for(f->sim, 10);
        flow_offset(f, "G", "A", 0); /* The loop reads the clock. */
        EXPECT(progress_count_promised(f->broker, SLICE("A"), 0, &count));
        EXPECT_EQ(count, hours < 100 ? SENT : 0);
    }
    flow_stop(f);
}

TEST(queue_progress,
     a_broadcasting_group_is_as_far_as_the_slowest_pull_consumer_that_reads_the_queue)
{
    struct flow *f = start(NULL);
    struct class_consumer members[] = {
        join_broadcasting(f, "slow", CONSUME_ACTIVELY),
        join_broadcasting(f, "fast", CONSUME_ACTIVELY),
        join_broadcasting(f, "elsewhere", CONSUME_ACTIVELY),
    };
    consumer_pull_at(&members[0], 0, 1);
    consumer_pull_at(&members[1], 0, SENT);
    EXPECT_EQ(progress_first_unfinished(f->broker, FIRST_QUEUE, PROGRESS_FOLLOW_BROADCAST), 1);
    for (size_t i = 0; i < sizeof members / sizeof *members; i++)
        consumer_leave(&members[i]);
    flow_stop(f);
}

TEST(queue_progress, a_broadcasting_member_has_started_at_the_lowest_offset_that_it_has_pulled)
{
    struct flow *f = start(NULL);
    sim_run_for(f->sim, 1000);
    struct class_consumer c = join_broadcasting(f, "c", CONSUME_PASSIVELY);
    const struct member_group *group = progress_broadcasters(f->broker, SLICE("G"));
    consumer_pull_at(&c, 0, SENT);
    EXPECT(later_queues_all_started_after(group, FIRST_QUEUE, 1));
    consumer_pull_at(&c, 0, 1);
    EXPECT(!later_queues_all_started_after(group, FIRST_QUEUE, 1));
    EXPECT(later_queues_all_started_after(group, FIRST_QUEUE, 0));
    consumer_leave(&c);
    flow_stop(f);
}

TEST(queue_progress, a_new_class_is_owed_what_was_stored_since_its_group_began)
{
    struct flow *f = start("subscriptionConsistency=isolate");
    sim_run_for(f->sim, 1000);
    struct class_consumer first = consumer_join(f, "first", "A:x");
    sim_run_for(f->sim, 1000);
    classes_send(f, "A", 0, "y");
    sim_run_for(f->sim, 1000);
    struct class_consumer second = consumer_join(f, "second", "A:y");
    struct group_queue queue = {classes_of(f).classes.items[1].stored_as, SLICE("A"), 0};
    EXPECT_EQ(later_queues_start(f->broker, &queue, SENT + 1), SENT);
    consumer_leave(&first);
    consumer_leave(&second);
    flow_stop(f);
}

TEST(queue_progress, a_group_gets_an_offset_in_each_queue_of_two_quick_extensions)
{
    struct flow *f = start(NULL);
    classes_send(f, "A", 1, "x");
    commit(f, 0, SENT);
    sim_run_for(f->sim, 1000);
    flow_make_topic(f, "A", 3);
    classes_send(f, "A", 2, "x");
    flow_make_topic(f, "A", 4);
    sim_run_for(f->sim, 1000);
    for (int32_t id = 2; id < 4; id++)
        EXPECT_EQ(offsets_query(f->broker->offsets, SLICE("A"), SLICE("G"), id), 0);
    flow_stop(f);
}

struct measurement {
    struct broker *broker;
    struct topic_progress progress;
};

static void measure(void *ctx)
{
    struct measurement *m = ctx;
    m->progress = progress_of_topic(m->broker, SLICE("G"), SLICE("A"), PROGRESS_NO_WAIT);
}

TEST(queue_progress, a_view_that_cannot_wait_is_told_of_a_cold_queue_and_is_exact_later)
{
    struct flow *f = start(NULL);
    flow_make_topic_with(f, "A", CLASS_QUEUES, "+reserve.bytes=1");
    sim_run_for(f->sim, CLASS_GONE_MS);
    flow_restart(f);
    sim_run_for(f->sim, 100);
    flow_evict(f);
    struct measurement m = {f->broker};
    sim_call(f->loop, measure, &m);
    EXPECT_EQ(m.progress.status, PROGRESS_COLD);
    for (int reads = 0; reads < 5 && m.progress.status != PROGRESS_EXACT; reads++) {
        sim_run_for(f->sim, 10);
        sim_call(f->loop, measure, &m);
    }
    EXPECT_EQ(m.progress.status, PROGRESS_EXACT);
    EXPECT_EQ(m.progress.lag, 1);
    flow_stop(f);
}
