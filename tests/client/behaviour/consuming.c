/* Consumers of every kind. */
#include "kit.h"

#include <pthread.h>

/* What the callback saw, in its order. */
static struct {
    pthread_mutex_t lock;
    int numbers[256], times[256], count;
    int fail_once, delay_level;
} seen = {PTHREAD_MUTEX_INITIALIZER, .fail_once = -1};

static enum sky_consumed note(void *user, struct sky_consume_context *x, const struct sky_message *const *messages, size_t count)
{
    (void)user;
    pthread_mutex_lock(&seen.lock);
    CHECK(count == 1 && seen.count < 256 && same(sky_message_topic(messages[0]), topic));
    bool fails = number_of(messages[0]) == seen.fail_once;
    if (fails) seen.fail_once = -1;
    seen.numbers[seen.count] = number_of(messages[0]);
    seen.times[seen.count++] = sky_message_reconsume_times(messages[0]);
    pthread_mutex_unlock(&seen.lock);
    sky_consume_context_set_delay_level(x, seen.delay_level);
    happen();
    return fails ? SKY_CONSUME_LATER : SKY_CONSUMED;
}

/* Ends the consumer. */
static void expect_pushed(int first, int count)
{
    uint64_t mask = 0;
    await(count);
    reopen();
    for (int i = 0; i < seen.count; i++) mask |= 1ull << seen.numbers[i];
    CHECK(seen.count == count && mask == ((1ull << count) - 1) << first);
    seen.count = 0;
}

static void send_marked(int number, const char *mark)
{
    struct sky_message *m = numbered(number);
    OK(sky_message_set_tag(m, mark));
    OK(sky_message_set_property(m, "mark", mark));
    OK(sky_producer_send(producer(), m, NULL, NULL));
}

/* --- push --- */

/* "Aa" and "BB" have the same hash. */
CASE(a_push_consumer_gets_its_tags_once_each, "normal")
{
    for (int i = 0; i < 20; i++) send_marked(i, i < 3 ? "other" : i < 6 ? "BB" : i < 12 ? "Aa" : "red");
    push(note, "Aa || red");
    expect_pushed(6, 14);
}

CASE(an_ordered_consumer_gets_a_failed_message_again_before_the_next, "fifo")
{
    static const int expected[] = {0, 1, 1, 2, 3};
    OK(sky_send_options_set_order_key(how, "order-1"));
    send_numbers(0, 4);
    seen.fail_once = 1;
    sky_push_consumer_options_set_ordered(push_options, true);
    push(note, NULL);
    await(5);
    reopen();
    CHECK(seen.count == 5 && !memcmp(seen.numbers, expected, sizeof expected) && seen.times[2] == 1);
}

CASE(a_failed_message_comes_again, "normal")
{
    send_numbers(5, 1);
    seen.fail_once = 5;
    seen.delay_level = over_grpc ? 0 : 1; /* the shortest there is: 10 s when popped, else 1 s */
    push(note, NULL);
    await(2);
    reopen();
    CHECK(seen.numbers[1] == 5 && seen.times[0] == 0 && seen.times[1] == 1);
}

/* The runner looks for the dead letter. */
CASE(a_message_that_failed_too_often_is_a_dead_letter, "normal dead_letter")
{
    send_numbers(5, 1);
    seen.fail_once = 5;
    OK(sky_push_consumer_options_set_max_reconsume_times(push_options, 0));
    push(note, NULL);
    expect_pushed(5, 1);
}

CASE(every_broadcasting_consumer_gets_everything, "normal remoting")
{
    send_numbers(0, 4);
    sky_push_consumer_options_set_broadcast(push_options, true);
    for (int i = 0; i < 2; i++) {
        push(note, NULL);
        expect_pushed(0, 4);
    }
}

static void *expect_popped(void *user, const struct sky_message *const *messages, size_t count)
{
    CHECK(count && sky_message_receipt_handle(messages[0]));
    return user;
}

CASE(a_push_consumer_pops_what_the_server_assigns, "normal pop")
{
    send_numbers(0, 8);
    sky_push_consumer_options_set_server_assignment(push_options, true);
    sky_push_consumer_options_set_hooks(push_options, expect_popped, NULL, NULL);
    push(note, NULL);
    expect_pushed(0, 8);
}

/* --- simple --- */

CASE(sql_selects_by_properties, "normal")
{
    for (int i = 0; i < 8; i++) send_marked(i, i < 4 ? "green" : "red");
    OK(sky_simple_consumer_subscribe_sql(simple(), topic, "mark = 'red'"));
    expect_numbers(4, 4);
}

CASE(a_message_that_is_not_acknowledged_comes_again, "normal")
{
    send_numbers(0, 1);
    struct sky_message *first = receive(1000), *again = receive(300000);
    CHECK(same(sky_message_id(first), sky_message_id(again)) && sky_message_reconsume_times(again) == 1);
    CHECK(same(sky_message_topic(again), topic));
    OK(sky_simple_consumer_ack(simple(), again));
}

CASE(the_invisible_time_can_be_changed_again_and_again, "normal")
{
    send_numbers(0, 1);
    struct sky_message *m = receive(3600000);
    OK(sky_simple_consumer_change_invisible(simple(), m, 7200000));
    OK(sky_simple_consumer_change_invisible(simple(), m, 1000));
    CHECK(same(sky_message_id(m), sky_message_id(receive(300000))));
}

CASE(an_ordered_queue_goes_on_only_after_the_acknowledgement, "fifo")
{
    struct sky_messages *none;
    OK(sky_send_options_set_order_key(how, "order-1"));
    sky_simple_consumer_options_set_ordered(simple_options, true);
    send_numbers(0, 2);
    struct sky_message *m = receive(3600000);
    OK(sky_simple_consumer_receive(simple(), 1, 3600000, 300, &none));
    CHECK(number_of(m) == 0 && same(sky_message_property(m, "__SHARDINGKEY"), "order-1") && !sky_messages_count(none));
    sky_messages_free(none);
    OK(sky_simple_consumer_ack(simple(), m));
    CHECK(number_of(receive(3600000)) == 1);
}

static void on_received(void *user, const struct sky_error *e, struct sky_messages *messages)
{
    CHECK(user ? sky_messages_count(messages) == 1 : sky_error_code(e) == SKY_CLOSED);
    sky_messages_free(messages);
    happen();
}

CASE(a_waiting_receive_ends_with_a_message_or_with_the_shutdown, "normal")
{
    OK(sky_simple_consumer_receive_async(simple(), 8, 300000, 600000, on_received, &seen));
    send_numbers(0, 1);
    await(1);
    OK(sky_simple_consumer_receive_async(simple(), 8, 300000, 600000, on_received, NULL));
    OK(sky_client_shutdown(client()));
    await(1);
}

/* --- pull --- */

static int poll_number(struct sky_pull_consumer *p)
{
    struct sky_messages *list;
    OK(sky_pull_consumer_poll(p, 1, 600000, &list));
    CHECK(sky_messages_count(list) == 1);
    int number = number_of(sky_messages_at(list, 0));
    sky_messages_free(list);
    return number;
}

static struct sky_error *open_pull(struct sky_pull_consumer **out)
{
    struct sky_pull_consumer_options *o = sky_pull_consumer_options_new(topic);
    sky_pull_consumer_options_set_auto_commit(o, false);
    OK(sky_pull_consumer_options_set_start(o, SKY_START_FIRST, 0));
    struct sky_error *e = sky_pull_consumer_open(client(), o, out);
    sky_pull_consumer_options_free(o);
    return e;
}

static int64_t offset_of(struct sky_pull_consumer *p, const struct sky_queue *queue, enum sky_offset which)
{
    int64_t offset;
    OK(sky_pull_consumer_offset(p, topic, queue, which, 1, &offset));
    return offset;
}

CASE(a_pull_consumer_seeks_and_commits_and_a_subscriber_goes_on_there, "normal remoting")
{
    struct sky_pull_consumer *p;
    struct sky_queues *queues;
    size_t count;
    OK(open_pull(&p));
    OK(sky_pull_consumer_queues(p, topic, &queues));
    const struct sky_queue *queue = sky_queues_items(queues, &count);
    OK(sky_send_options_set_queue(how, queue->broker, queue->id));
    send_numbers(0, 5);
    OK(sky_pull_consumer_assign(p, topic, NULL, queue, 1));
    for (int i = 0; i < 5; i++) CHECK(poll_number(p) == i);
    CHECK(count == 2 && offset_of(p, queue, SKY_OFFSET_END) == 5 && offset_of(p, queue, SKY_OFFSET_AT_TIME) == 0);
    OK(sky_pull_consumer_seek(p, topic, queue, 2));
    CHECK(poll_number(p) == 2);
    OK(sky_pull_consumer_commit(p));
    CHECK(offset_of(p, queue, SKY_OFFSET_COMMITTED) == 3);
    sky_pull_consumer_free(p);
    OK(open_pull(&p));
    OK(sky_pull_consumer_subscribe(p, topic, NULL));
    CHECK(poll_number(p) == 3);
    sky_pull_consumer_free(p);
    sky_queues_free(queues);
}

/* The original's broker can lose one of a group's very first commits for a topic when two arrive together. */
static void commit_once_alone(void)
{
    struct sky_pull_consumer *p;
    struct sky_queues *queues;
    size_t count;
    OK(open_pull(&p));
    OK(sky_pull_consumer_queues(p, topic, &queues));
    const struct sky_queue *queue = sky_queues_items(queues, &count);
    OK(sky_pull_consumer_assign(p, topic, NULL, queue, 1));
    poll_number(p);
    OK(sky_pull_consumer_commit_offset(p, topic, queue, 0));
    sky_queues_free(queues);
    sky_pull_consumer_free(p);
    reopen();
}

CASE(the_next_push_consumer_goes_on_where_the_last_one_ended, "normal remoting")
{
    send_numbers(0, 6);
    commit_once_alone();
    push(note, NULL);
    expect_pushed(0, 6);
    send_numbers(6, 4);
    push(note, NULL);
    expect_pushed(6, 4);
}

CASE(consumers_that_grpc_cannot_serve_are_refused, "normal grpc")
{
    struct sky_push_consumer *p;
    struct sky_simple_consumer *s;
    struct sky_messages *none;
    struct sky_pull_consumer *pull;
    FAILS(open_pull(&pull), SKY_UNSUPPORTED, "pull consumers");
    sky_simple_consumer_options_set_ordered(simple_options, true);
    FAILS(sky_simple_consumer_receive(simple(), 1, 60000, 600000, &none), SKY_REFUSED, "consumeMessageOrderly");
    OK(sky_simple_consumer_options_set_start(simple_options, SKY_START_FIRST));
    FAILS(sky_simple_consumer_open(client(), simple_options, &s), SKY_UNSUPPORTED, "start position");
    FAILS(sky_push_consumer_check_sql(push(note, NULL), topic, "a = 1"), SKY_UNSUPPORTED, "expression");
    OK(sky_push_consumer_options_set_allocation(push_options, SKY_ALLOCATE_HASH));
    FAILS(sky_push_consumer_open(client(), push_options, note, NULL, &p), SKY_UNSUPPORTED, "allocation");
    sky_push_consumer_options_set_broadcast(push_options, true);
    FAILS(sky_push_consumer_open(client(), push_options, note, NULL, &p), SKY_UNSUPPORTED, "broadcasting");
    OK(sky_client_options_set_trace(client_options, SKY_TRACE_TOPIC));
    FAILS(sky_client_open(client_options, &(struct sky_client *){NULL}), SKY_UNSUPPORTED, "trace");
}

/* --- hooks and statistics --- */

static void *before_send(void *user, struct sky_message *m)
{
    OK(sky_message_set_property(m, "span", "s1"));
    return (int *)user + 1;
}

static void after_send(void *user, void *state, const struct sky_message *m, const struct sky_error *e,
                       const struct sky_receipt *r)
{
    CHECK(state == (int *)user + 1 && number_of(m) == 3 && !e && r);
    happen();
}

static void *before_consume(void *user, const struct sky_message *const *messages, size_t count)
{
    CHECK(count == 1 && same(sky_message_property(messages[0], "span"), "s1") && !seen.count);
    return (int *)user + 2;
}

static void after_consume(void *user, void *state, const struct sky_message *const *messages, size_t count,
                          enum sky_consumed result)
{
    CHECK(state == (int *)user + 2 && count == 1 && number_of(messages[0]) == 3 && seen.count == 1 && result == SKY_CONSUMED);
    happen();
}

static void on_statistics(void *user, const char *json)
{
    bool complete =
        strstr(json, "\"kind\":\"producer\",\"sent\":1,") && strstr(json, "\"kind\":\"push_consumer\",\"consumed\":1,");
    if (complete && !atomic_flag_test_and_set((atomic_flag *)user)) happen();
}

CASE(hooks_carry_a_context_and_statistics_count, "normal")
{
    static atomic_flag told = ATOMIC_FLAG_INIT;
    struct sky_message *m = numbered(3);
    OK(sky_client_options_set_statistics(client_options, 50, on_statistics, &told));
    sky_producer_options_set_hooks(producer_options, before_send, after_send, seen.numbers);
    sky_push_consumer_options_set_hooks(push_options, before_consume, after_consume, seen.numbers);
    OK(sky_producer_send(producer(), m, NULL, NULL));
    CHECK(!sky_message_property(m, "span"));
    push(note, NULL);
    await(4);
}
