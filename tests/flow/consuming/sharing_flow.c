/* The default consistency mode, share, and how gone classes of mode isolate follow others. */
#include "broker/classes/classes.h"
#include "broker/classes/share.h"
#include "broker/classes/skips.h"
#include "broker/stats/group_outcomes.h"
#include "codec/body/body_loss.h"
#include "codec/stored/properties.h"
#include "flow/consuming/classes_kit.h"
#include "flow/operations/why_kit.h"

#include <stdio.h>
#include <stdlib.h>

enum { ROUND_MS = 250, SETTLE_MS = 4000, ABSENCE_MS = 65000, WORDS_MAX = 256, TEXT_BYTES = 2048 };

/* Push consumers that keep polling, and what each has received since the last check. */
struct fleet {
    struct flow *f;
    struct class_consumer each[4];
    char got[4][TEXT_BYTES];
};

static struct fleet start_in(const char *setting)
{
    return (struct fleet){classes_flow_start(setting)};
}

static struct fleet start(void)
{
    struct flow *f = flow_start((const char *const[]){"enablePropertyFilter=true", NULL});
    flow_make_topic(f, "A", CLASS_QUEUES);
    flow_make_topic(f, "B", CLASS_QUEUES);
    return (struct fleet){f};
}

static void run(struct fleet *s, int64_t ms)
{
    for (int64_t end_ms = sim_now_ms(s->f->sim) + ms; sim_now_ms(s->f->sim) < end_ms;) {
        for (int i = 0; i < 4; i++) {
            if (!s->each[i].caller) continue;
            if (sim_now_ms(s->f->sim) / ROUND_MS % 40 == 0)
                consumer_subscribe(&s->each[i], s->each[i].subscription);
            size_t used = strlen(s->got[i]);
            const char *bodies = consumer_poll(&s->each[i]);
            snprintf(s->got[i] + used, TEXT_BYTES - used, "%s%s", *bodies ? " " : "", bodies);
        }
        flow_offset(s->f, "G", "A", 0); /* The broker closes idle connections. */
        sim_run_for(s->f->sim, ROUND_MS);
    }
}

static void join(struct fleet *s, int i, const char *subscription)
{
    static const char *const ids[] = {"c0", "c1", "c2", "c3"};
    s->each[i] = consumer_join(s->f, ids[i], subscription);
}

static void stop(struct fleet *s)
{
    for (int i = 0; i < 4; i++) {
        if (s->each[i].caller) consumer_leave(&s->each[i]);
    }
    flow_stop(s->f);
}

/* Sends each word to both queues, with the queue's id appended. */
static void send_all(struct fleet *s, const char *topic, const char *words)
{
    struct slice rest = slice_text(words), word;
    while (rest.n && slice_split(&rest, ' ', &word)) {
        for (int32_t id = 0; id < CLASS_QUEUES; id++) {
            char body[16];
            snprintf(body, sizeof body, "%.*s%d", SLICE_ARG(word), id);
            classes_send(s->f, topic, id, body);
        }
    }
}

static int compare_words(const void *a, const void *b)
{
    return strcmp(*(char *const *)a, *(char *const *)b);
}

/* Returns the sorted bodies that the consumers with these bits have received, and forgets them. */
static const char *take(struct fleet *s, unsigned consumers)
{
    static char sorted[TEXT_BYTES];
    char *words[WORDS_MAX], *rest = NULL;
    size_t count = 0, used = 0;
    for (int i = 0; i < 4; i++) {
        if (!(consumers >> i & 1)) continue;
        for (char *word = strtok_r(s->got[i], " ", &rest); word; word = strtok_r(NULL, " ", &rest))
            words[count++] = word;
    }
    qsort(words, count, sizeof *words, compare_words);
    sorted[0] = 0;
    for (size_t i = 0; i < count; i++)
        used += (size_t)snprintf(sorted + used, TEXT_BYTES - used, "%s%s", i ? " " : "", words[i]);
    for (int i = 0; i < 4; i++) {
        if (consumers >> i & 1) s->got[i][0] = 0;
    }
    return sorted;
}

/* Returns what `why group` finds for this cause, or "" if it does not name it. */
static struct slice finding_of(struct flow *f, const char *cause)
{
    struct why_group_header header = {.consumer_group = SLICE("G")};
    int32_t opaque =
        caller_request(f->caller, REQUEST_WHY_GROUP, &why_group_kind, &header, SLICE(""));
    struct why why = why_read(caller_reply(f->caller, opaque, SETTLE_MS), &f->arena, "");
    for (size_t i = 0; i < why.causes.count; i++) {
        if (slice_eq(why.causes.items[i].name, slice_text(cause)))
            return why.causes.items[i].finding;
    }
    return SLICE("");
}

enum { FIRST = 1, SECOND = 2, ALL = 15 };

#define EXPECT_GOT(s, consumers, bodies) EXPECT_TEXT(slice_text(take(s, consumers)), bodies)

static struct fleet start_with(const char *first, const char *second)
{
    struct fleet s = start();
    join(&s, 0, first);
    run(&s, ROUND_MS);
    join(&s, 1, second);
    run(&s, SETTLE_MS);
    return s;
}

static int64_t count_stored_retries(struct fleet *s)
{
    return store_max_offset(s->f->broker->store, SLICE("%RETRY%G"), 0);
}

static int64_t count_skipped(struct flow *f)
{
    const struct skip_total *total = skips_total(f->broker, SLICE("G"));
    return total ? total->messages : 0;
}

/* --- push consumers --- */

TEST(sharing, a_group_that_agrees_has_no_class)
{
    struct fleet s = start_with("A:x", "A:x");
    send_all(&s, "A", "x y");
    run(&s, SETTLE_MS);
    EXPECT_GOT(&s, ALL, "x0 x1");
    EXPECT_TEXT(classes_of(s.f).consistency, "share");
    EXPECT_EQ(classes_of(s.f).classes.count, 0);
    EXPECT(!flow_is_there(s.f, "/store/config/subscriptionClasses.json"));
    stop(&s);
}

TEST(sharing, a_deployment_that_adds_a_tag_loses_and_repeats_nothing)
{
    struct fleet s = start();
    for (int i = 0; i < 3; i++)
        join(&s, i, "A:x");
    for (int i = 0; i < 3; i++) {
        run(&s, ROUND_MS);
        consumer_leave(&s.each[2 - i]);
        join(&s, 2 - i, "A:x||y");
        send_all(&s, "A", "x y z");
        run(&s, SETTLE_MS);
        EXPECT_GOT(&s, ALL, "x0 x1 y0 y1");
    }
    run(&s, ABSENCE_MS);
    EXPECT_EQ(classes_of(s.f).classes.count, 0);
    EXPECT_EQ(classes_group_lag(s.f, "A"), 0);
    EXPECT_EQ(count_skipped(s.f), 0);
    EXPECT_GOT(&s, ALL, "");
    stop(&s);
}

TEST(sharing, both_versions_work_on_their_common_messages_and_nothing_is_copied)
{
    struct fleet s = start_with("A:x", "A:x||y");
    send_all(&s, "A", "x");
    run(&s, ROUND_MS);
    EXPECT_GOT(&s, FIRST, "x0");
    EXPECT_GOT(&s, SECOND, "x1");
    EXPECT_EQ(count_stored_retries(&s), 0);
    stop(&s);
}

TEST(sharing, lasting_differences_give_each_message_to_one_consumer_that_subscribes)
{
    static const char *const cases[][4] = {
        {"A:x", "A:y", "x0 x1", "y0 y1"},       {"A:=TAGS='x'", "A:=TAGS='y'", "x0 x1", "y0 y1"},
        {"A:x||w", "A:y||w", "x0 x1", "y0 y1"}, {"A:x", "B:*", "x0 x1", "b0 b1"},
        {"A:x", "A:x B:*", "x0", "b0 b1 x1"},   {"A:x", "A:*", "x0", "x1 y0 y1 z0 z1"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct fleet s = start_with(cases[i][0], cases[i][1]);
        if (!strcmp(cases[i][2], "x0")) run(&s, SETTLE_MS);
        send_all(&s, "A", "y x z");
        send_all(&s, "B", "b");
        run(&s, SETTLE_MS);
        EXPECT_GOT(&s, FIRST, cases[i][2]);
        EXPECT_GOT(&s, SECOND, cases[i][3]);
        stop(&s);
    }
}

TEST(sharing, disjoint_subscriptions_are_classes_and_a_gone_one_keeps_its_messages_without_lag)
{
    struct fleet s = start_with("A:x", "A:y");
    EXPECT_EQ(classes_of(s.f).classes.count, 2);
    consumer_leave(&s.each[0]);
    send_all(&s, "A", "x y");
    run(&s, 2 * ABSENCE_MS);
    EXPECT_GOT(&s, SECOND, "y0 y1");
    EXPECT_EQ(classes_group_lag(s.f, "A"), 0);
    EXPECT_EQ(count_stored_retries(&s), 0);
    why_expect_text(finding_of(s.f, "class_replaced"), "no consumer has subscribed to \"x\"");
    send_all(&s, "A", "x x x x");
    EXPECT_TEXT(finding_of(s.f, "filter_matches_nothing"), "");
    join(&s, 0, "A:x");
    run(&s, SETTLE_MS);
    EXPECT_GOT(&s, FIRST, "x0 x0 x0 x0 x0 x1 x1 x1 x1 x1");
    stop(&s);
}

static void unregister(struct class_consumer *c)
{
    struct unregister_client_header h = {.client_id = slice_text(c->id),
                                         .consumer_group = SLICE("G")};
    EXPECT_EQ(consumer_request(c, REQUEST_UNREGISTER_CLIENT, &unregister_client_kind, &h, NULL),
              RESPONSE_SUCCESS);
}

TEST(sharing, a_commit_just_after_unregistering_counts_for_what_the_class_has_pulled)
{
    struct fleet s = start_with("A:x", "A:y");
    send_all(&s, "A", "x y");
    for (int i = 0; i < 2; i++) {
        EXPECT_EQ(consumer_pull_at(&s.each[i], 0, 0).next, 2);
        unregister(&s.each[i]);
    }
    send_all(&s, "A", "x");
    consumer_commit_at(&s.each[0], "A", 0, 3);
    EXPECT_EQ(classes_stored_offset(s.f, 0, "A", 0), 0);
    consumer_commit_at(&s.each[0], "A", 0, 2);
    EXPECT_EQ(classes_stored_offset(s.f, 0, "A", 0), 2);
    EXPECT_EQ(classes_stored_offset(s.f, 1, "A", 0), 0);
    consumer_commit_at(&s.each[1], "A", 0, 2);
    EXPECT_EQ(classes_stored_offset(s.f, 1, "A", 0), 2);
    stop(&s);
}

TEST(sharing, a_commit_after_unregistering_is_ignored_if_the_consumer_had_changed_class)
{
    struct fleet s = start_with("A:x", "A:y");
    send_all(&s, "A", "x y");
    for (int i = 0; i < 2; i++)
        EXPECT_EQ(consumer_pull_at(&s.each[i], 0, 0).next, 2);
    EXPECT_EQ(consumer_subscribe(&s.each[0], "A:y"), RESPONSE_SUCCESS);
    unregister(&s.each[0]);
    consumer_commit_at(&s.each[0], "A", 0, 2);
    EXPECT_EQ(classes_stored_offset(s.f, 1, "A", 0), 0);
    stop(&s);
}

TEST(sharing, a_later_deployment_joins_the_live_class_and_ends_the_classes)
{
    struct fleet s = start_with("A:x", "A:y");
    consumer_leave(&s.each[0]);
    send_all(&s, "A", "y");
    run(&s, ABSENCE_MS);
    join(&s, 0, "A:x||y");
    send_all(&s, "A", "x");
    run(&s, SETTLE_MS);
    consumer_leave(&s.each[1]);
    run(&s, ABSENCE_MS);
    EXPECT_GOT(&s, ALL, "x0 x1 y0 y1");
    EXPECT_EQ(classes_of(s.f).classes.count, 0);
    stop(&s);
}

TEST(sharing, a_new_version_that_subscribes_topic_by_topic_loses_and_repeats_nothing)
{
    struct fleet s = start_with("A:x B:*", "A:y");
    send_all(&s, "A", "x y");
    assert_string_equal(consumer_poll(&s.each[0]), "x0 x1");
    consumer_subscribe(&s.each[1], "A:y B:*");
    run(&s, 3 * SETTLE_MS);
    EXPECT_GOT(&s, ALL, "y0 y1");
    send_all(&s, "B", "b");
    run(&s, SETTLE_MS);
    EXPECT_GOT(&s, ALL, "b0 b1");
    stop(&s);
}

TEST(sharing, the_subscription_of_a_consumer_that_is_away_survives_a_kill_of_the_broker)
{
    struct fleet s = start_with("A:x", "A:x||y");
    consumer_leave(&s.each[1]);
    flow_crash(s.f);
    sim_run_for(s.f->sim, ABSENCE_MS + 30000);
    consumer_reconnect(&s.each[0]);
    consumer_subscribe(&s.each[0], "A:x");
    send_all(&s, "A", "y x");
    run(&s, 30000);
    EXPECT_GOT(&s, FIRST, "x0 x1");
    join(&s, 1, "A:x||y");
    run(&s, SETTLE_MS);
    EXPECT_GOT(&s, SECOND, "y0 y1");
    stop(&s);
}

TEST(sharing, after_a_rollback_the_old_version_gets_no_copy_but_all_retries)
{
    struct fleet s = start_with("A:x", "A:x||y");
    consumer_leave(&s.each[1]);
    send_all(&s, "A", "y x");
    run(&s, SETTLE_MS);
    EXPECT(count_stored_retries(&s) >= 2);
    consumer_fail_last(&s.each[0], 1);
    run(&s, ABSENCE_MS);
    EXPECT_GOT(&s, FIRST, "x0 x1 x1");
    EXPECT_EQ(classes_of(s.f).classes.count, 0);
    stop(&s);
}

TEST(sharing, no_offset_passes_a_message_whose_copy_cannot_be_stored)
{
    struct fleet s = start_with("A:x", "A:x||y");
    classes_send(s.f, "A", 0, "y0");
    sim_fs_fail(s.f->disk, SIM_WRITE, 1, true, ERR_IO);
    run(&s, SETTLE_MS);
    EXPECT_EQ(flow_offset(s.f, "G", "A", 0), 0);
    sim_fs_heal(s.f->disk);
    run(&s, 2 * SETTLE_MS);
    EXPECT_GOT(&s, SECOND, "y0");
    stop(&s);
}

TEST(sharing, a_pull_without_a_heartbeat_gets_only_what_all_versions_subscribe_to)
{
    struct fleet s = start_with("A:x", "A:x||y");
    classes_send(s.f, "A", 0, "x0");
    classes_send(s.f, "A", 0, "y0");
    struct pull_header h = {.consumer_group = SLICE("G"), .topic = SLICE("A"), .max_msg_nums = 32};
    struct pulled got = flow_pull_header(s.f, &h);
    EXPECT_EQ(got.count, 1);
    EXPECT_EQ(got.next, 1);
    stop(&s);
}

TEST(sharing, a_pull_before_its_heartbeat_skips_nothing_in_a_group_that_had_disjoint_subscriptions)
{
    struct fleet s = start_with("A:x", "A:z");
    join(&s, 2, "A:x||y");
    consumer_leave(&s.each[1]);
    run(&s, SETTLE_MS);
    EXPECT_EQ(classes_drop(s.f, 1), RESPONSE_SUCCESS);
    flow_crash(s.f);
    consumer_reconnect(&s.each[0]);
    consumer_reconnect(&s.each[2]);
    consumer_subscribe(&s.each[2], "A:x||y");
    classes_send(s.f, "A", 0, "x0");
    classes_send(s.f, "A", 0, "y0");
    struct pulled got = consumer_pull_at(&s.each[0], 0, 0);
    EXPECT_EQ(got.count, 1);
    EXPECT_EQ(got.next, 1);
    stop(&s);
}

static struct pulled pull_retries(struct class_consumer *c)
{
    struct pull_header h = {
        .consumer_group = SLICE("G"), .topic = SLICE("%RETRY%G"), .max_msg_nums = 32};
    int32_t opaque = caller_request(c->caller, REQUEST_PULL_MESSAGE, &pull_kind, &h, SLICE(""));
    return consumer_await_pull(c, opaque, SETTLE_MS);
}

TEST(sharing, a_consumer_gets_no_copy_before_its_first_heartbeat)
{
    struct fleet s = start_with("A:x", "A:x||y");
    consumer_leave(&s.each[1]);
    run(&s, ABSENCE_MS);
    send_all(&s, "A", "y");
    run(&s, ROUND_MS);
    consumer_leave(&s.each[0]);
    sim_run_for(s.f->sim, SETTLE_MS);
    join(&s, 1, "A:y");
    sim_run_for(s.f->sim, SETTLE_MS);
    s.each[0] = consumer_connect(s.f, "c0");
    struct pulled got = pull_retries(&s.each[0]);
    EXPECT_EQ(got.code, RESPONSE_PULL_NOT_FOUND);
    EXPECT_EQ(got.next, 0);
    EXPECT_EQ(pull_retries(&s.each[1]).count, 2);
    stop(&s);
}

static void lock_queues(struct class_consumer *c, int32_t queue_id)
{
    char body[200];
    snprintf(body, sizeof body,
             "{\"consumerGroup\":\"G\",\"clientId\":\"%s\",\"mqSet\":[{\"topic\":\"A\","
             "\"brokerName\":\"broker-a\",\"queueId\":%d}]}",
             c->id, queue_id);
    EXPECT_EQ(consumer_request(c, REQUEST_LOCK_BATCH_MQ, NULL, NULL, body), RESPONSE_SUCCESS);
}

TEST(sharing, an_orderly_consumer_gets_no_copy_and_the_loss_is_counted)
{
    struct fleet s = start();
    join(&s, 0, "A:x");
    lock_queues(&s.each[0], 0);
    join(&s, 1, "A:x||y");
    run(&s, ROUND_MS);
    flow_crash(s.f); /* The locks are lost. */
    for (int i = 0; i < 2; i++) {
        consumer_reconnect(&s.each[i]);
        consumer_subscribe(&s.each[i], s.each[i].subscription);
    }
    send_all(&s, "A", "y x z");
    run(&s, SETTLE_MS);
    EXPECT_GOT(&s, ALL, "x0 x1 y1");
    EXPECT_EQ(count_stored_retries(&s), 0);
    EXPECT_EQ(count_skipped(s.f), 1);
    why_expect_text(finding_of(s.f, "subscriptions_unserved"), "keep their queues");
    consumer_leave(&s.each[0]);
    run(&s, 2 * ABSENCE_MS);
    EXPECT_TEXT(finding_of(s.f, "subscriptions_unserved"), "");
    why_expect_text(finding_of(s.f, "subscribed_messages_skipped"), "has skipped 1 message");
    stop(&s);
}

TEST(sharing, why_names_the_subscriptions_only_while_they_differ)
{
    struct fleet s = start_with("A:x", "A:x||y");
    why_expect_text(finding_of(s.f, "subscriptions_differ"), "namely \"x\" of topic A (1 conn");
    EXPECT_TEXT(finding_of(s.f, "subscribed_messages_skipped"), "");
    consumer_leave(&s.each[0]);
    run(&s, 2 * ABSENCE_MS);
    EXPECT_TEXT(finding_of(s.f, "subscriptions_differ"), "");
    stop(&s);
}

TEST(sharing, messages_for_a_lite_pull_consumer_are_counted_and_not_copied)
{
    struct fleet s = start();
    for (int i = 0; i < 2; i++) {
        s.each[i] = consumer_connect(s.f, i ? "c1" : "c0");
        s.each[i].type = CONSUME_ACTIVELY;
        consumer_subscribe(&s.each[i], i ? "A:x||y" : "A:x");
    }
    send_all(&s, "A", "y x");
    run(&s, SETTLE_MS);
    EXPECT_GOT(&s, ALL, "x0 x1 y1");
    EXPECT_EQ(count_skipped(s.f), 1);
    stop(&s);
}

TEST(sharing, the_end_of_a_subscription_is_announced_and_named_unless_another_covers_it)
{
    static const char *const stays[] = {"A:x||w", "A:x B:*", "A:x||y||w"};
    for (size_t i = 0; i < sizeof stays / sizeof *stays; i++) {
        struct fleet s = start_with(stays[i], i == 1 ? "A:x" : "A:y||w");
        EXPECT(!strstr((const char *)finding_of(s.f, "subscriptions_differ").p, "ends after"));
        consumer_leave(&s.each[i == 1 ? 0 : 1]);
        run(&s, SETTLE_MS);
        why_expect_text(finding_of(s.f, "subscriptions_differ"), "ends after 60 s");
        run(&s, ABSENCE_MS);
        if (i == 0)
            why_expect_text(finding_of(s.f, "subscription_ended"), "of topic A lost its last");
        else
            EXPECT_TEXT(finding_of(s.f, "subscription_ended"), "");
        stop(&s);
    }
}

static struct fleet start_outage(const char *stays, const char *leaves)
{
    struct fleet s = start_with(stays, leaves);
    consumer_leave(&s.each[1]);
    send_all(&s, "A", "y1 w1 z1"); /* These wait as copies. */
    run(&s, ABSENCE_MS);
    send_all(&s, "A", "y2 w2 z2");
    run(&s, SETTLE_MS);
    EXPECT_GOT(&s, FIRST, "w10 w11 w20 w21");
    return s;
}

TEST(sharing, a_consumer_that_was_down_for_long_gets_the_messages_that_only_it_matches)
{
    static const char *const cases[][2] = {
        {"A:x||w", "A:y||w"}, {"A:w", "A:y||w"}, {"A:w", "A:=TAGS<>'z'"}};
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct fleet s = start_outage(cases[i][0], cases[i][1]);
        EXPECT_EQ(classes_of(s.f).classes.count, 0);
        EXPECT_EQ(classes_group_lag(s.f, "A"), 0);
        join(&s, 1, cases[i][1]);
        send_all(&s, "A", "y3");
        run(&s, 3 * SETTLE_MS);
        EXPECT_GOT(&s, ALL, "y10 y11 y20 y21 y30 y31");
        EXPECT_TEXT(finding_of(s.f, "subscription_ended"), "");
        stop(&s);
    }
}

TEST(sharing, why_counts_the_copies_as_delivered)
{
    struct fleet s = start_with("A:=TAGS='y'", "A:x");
    consumer_leave(&s.each[0]);
    run(&s, ABSENCE_MS);
    send_all(&s, "A", "x y");
    run(&s, SETTLE_MS);
    join(&s, 0, "A:=TAGS='y'");
    run(&s, 3 * SETTLE_MS);
    EXPECT_GOT(&s, ALL, "x0 x1 y0 y1");
    EXPECT_TEXT(finding_of(s.f, "messages_never_delivered"), "");
    stop(&s);
}

TEST(sharing, missed_messages_survive_a_kill_and_go_to_a_consumer_that_returns_alone)
{
    struct fleet s = start_outage("A:x||w", "A:y||w");
    consumer_leave(&s.each[0]);
    sim_run_for(s.f->sim, 10000); /* The offsets are saved. */
    flow_crash(s.f);
    join(&s, 1, "A:y||w");
    run(&s, SETTLE_MS);
    EXPECT_GOT(&s, ALL, "y10 y11 y20 y21");
    stop(&s);
}

TEST(sharing, each_missed_message_goes_once_to_the_first_consumer_that_asks_for_it)
{
    struct fleet s = start_outage("A:w", "A:*");
    join(&s, 1, "A:y||w");
    run(&s, 3 * SETTLE_MS);
    EXPECT_GOT(&s, ALL, "y10 y11 y20 y21");
    join(&s, 2, "A:*");
    run(&s, 3 * SETTLE_MS);
    EXPECT_GOT(&s, ALL, "z10 z11 z20 z21");
    stop(&s);
}

TEST(sharing, missed_messages_end_with_the_reserved_time)
{
    struct fleet s = start_in("subscriptionClassReservedMillis=100000");
    EXPECT_EQ(classes_set_mode(s.f, "share"), RESPONSE_SUCCESS);
    join(&s, 0, "A:w");
    join(&s, 1, "A:y||w");
    run(&s, SETTLE_MS);
    consumer_leave(&s.each[1]);
    send_all(&s, "A", "y");
    run(&s, 3 * ABSENCE_MS);
    join(&s, 1, "A:y||w");
    run(&s, 3 * SETTLE_MS);
    EXPECT_GOT(&s, ALL, "");
    stop(&s);
}

TEST(sharing, a_wider_subscription_gets_the_backlog_of_a_gone_class)
{
    struct fleet s = start_with("A:x", "A:y||z");
    consumer_leave(&s.each[1]);
    send_all(&s, "A", "x y z");
    run(&s, ABSENCE_MS);
    join(&s, 1, "A:x||y");
    run(&s, 3 * SETTLE_MS);
    EXPECT_GOT(&s, ALL, "x0 x1 y0 y1");
    join(&s, 2, "A:y||z");
    run(&s, 3 * SETTLE_MS);
    EXPECT_GOT(&s, ALL, "z0 z1");
    stop(&s);
}

TEST(sharing, why_message_names_the_ended_subscription_that_a_copy_was_for)
{
    struct fleet s = start_with("A:x||w", "A:y||w");
    consumer_leave(&s.each[1]);
    run(&s, SETTLE_MS);
    flow_send(s.f, "A", 0, "TAGS=y;UNIQ_KEY=K", "y0");
    run(&s, ABSENCE_MS);
    struct why_message_header header = {
        .topic = SLICE("A"), .unique_key = SLICE("K"), .consumer_group = SLICE("G")};
    why_ask(s.f->caller, &s.f->arena, REQUEST_WHY_MESSAGE, &why_message_kind, &header,
            "that subscription has ended");
    stop(&s);
}

TEST(sharing, two_collectors_divide_the_messages_that_both_subscribe_to)
{
    struct fleet s = start_with("A:x||w", "A:y||w");
    send_all(&s, "A", "w");
    run(&s, SETTLE_MS);
    EXPECT_GOT(&s, FIRST, "w0");
    EXPECT_GOT(&s, SECOND, "w1");
    stop(&s);
}

TEST(sharing, a_stated_mode_takes_over_and_gives_way)
{
    struct fleet s = start_with("A:x", "A:x||y");
    EXPECT_EQ(classes_set_mode(s.f, "isolate"), RESPONSE_SUCCESS);
    send_all(&s, "A", "x");
    run(&s, SETTLE_MS);
    EXPECT_GOT(&s, ALL, "x0 x0 x1 x1");
    stop(&s);

    s = start_in("subscriptionConsistency=warn");
    join(&s, 0, "A:x");
    join(&s, 1, "A:y");
    EXPECT_EQ(classes_set_mode(s.f, "share"), RESPONSE_SUCCESS);
    send_all(&s, "A", "x y");
    run(&s, SETTLE_MS);
    EXPECT_GOT(&s, ALL, "x0 x1 y0 y1");
    stop(&s);
}

/* --- consumers that pop --- */

/* Returns the bodies of one pop, which are acknowledged. */
static struct slice pop_bodies(struct flow *f, const char *tags, bool in_order)
{
    struct pop_header h = pop_fields(f);
    h.topic = SLICE("A");
    h.exp_type = SLICE("TAG");
    h.exp = slice_text(tags);
    h.order = in_order;
    header_set(&h, pop, order);
    h.poll_time = 500;
    struct popped got = pop_with(f, &h);
    char *bodies = arena_take(&f->arena, TEXT_BYTES);
    for (size_t i = 0, used = 0; i < got.count; i++) {
        used += (size_t)snprintf(bodies + used, TEXT_BYTES - used, "%s%.*s", i ? " " : "",
                                 SLICE_ARG(got.messages[i].m.body));
        EXPECT_EQ(pop_ack(f, "G", &got.messages[i]), RESPONSE_SUCCESS);
    }
    return slice_text(bodies);
}

static struct fleet start_popping(const char *first, const char *second, bool in_order)
{
    struct fleet s = start();
    EXPECT_TEXT(pop_bodies(s.f, first, in_order), "");
    EXPECT_TEXT(pop_bodies(s.f, second, in_order), "");
    static const char *const bodies[] = {"x1", "y2", "z3", "x4"};
    for (int i = 0; i < 4; i++)
        classes_send(s.f, "A", 0, bodies[i]);
    return s;
}

TEST(sharing, a_pop_passes_on_what_another_filter_wants)
{
    struct fleet s = start_popping("x", "x||y", false);
    EXPECT_TEXT(pop_bodies(s.f, "x", false), "x1");
    EXPECT_TEXT(pop_bodies(s.f, "x", false), "x4");
    EXPECT_TEXT(pop_bodies(s.f, "x", false), "");
    EXPECT_TEXT(pop_bodies(s.f, "x||y", false), "y2");
    EXPECT_TEXT(pop_bodies(s.f, "x||y", false), "");
    stop(&s);
}

TEST(sharing, a_pop_after_a_long_absence_gets_what_only_its_filter_matches)
{
    struct fleet s = start_popping("x", "x||y", false);
    for (int64_t end_ms = sim_now_ms(s.f->sim) + ABSENCE_MS; sim_now_ms(s.f->sim) < end_ms;)
        pop_bodies(s.f, "x", false);
    classes_send(s.f, "A", 0, "y5");
    EXPECT_TEXT(pop_bodies(s.f, "x", false), "");
    for (int i = 0; i < 4; i++) {
        struct slice bodies = pop_bodies(s.f, "x||y", false);
        snprintf(s.got[0] + strlen(s.got[0]), WORDS_MAX, " %.*s", SLICE_ARG(bodies));
    }
    EXPECT_GOT(&s, FIRST, "y2 y5");
    stop(&s);
}

TEST(sharing, pops_of_disjoint_filters_each_get_theirs)
{
    struct fleet s = start_popping("x", "y", false);
    EXPECT_TEXT(pop_bodies(s.f, "y", false), "y2");
    EXPECT_TEXT(pop_bodies(s.f, "x", false), "x1 x4");
    stop(&s);
}

TEST(sharing, an_ordered_pop_waits_until_the_other_version_has_taken_its_message)
{
    struct fleet s = start_popping("x", "x||y", true);
    EXPECT_TEXT(pop_bodies(s.f, "x", true), "x1");
    EXPECT_TEXT(pop_bodies(s.f, "x", true), "");
    EXPECT_TEXT(pop_bodies(s.f, "x||y", true), "y2 x4");
    stop(&s);
}

TEST(sharing, an_ordered_queue_goes_on_when_the_other_version_has_left)
{
    struct fleet s = start_popping("x", "x||y", true);
    EXPECT_TEXT(pop_bodies(s.f, "x", true), "x1");
    int64_t began_ms = sim_now_ms(s.f->sim);
    struct slice bodies;
    while (!(bodies = pop_bodies(s.f, "x", true)).n)
        EXPECT(sim_now_ms(s.f->sim) - began_ms < ABSENCE_MS);
    EXPECT_TEXT(bodies, "x4");
    /* y2 would be out of order now. */
    EXPECT_TEXT(pop_bodies(s.f, "x||y", true), "");
    EXPECT_TEXT(pop_bodies(s.f, "x||y", true), "");
    EXPECT_EQ(count_skipped(s.f), 1);
    stop(&s);
}

TEST(sharing, a_class_has_256_variants)
{
    struct fleet s = start();
    struct pop_header h = pop_fields(s.f);
    char tags[16];
    h.topic = SLICE("A");
    for (int i = 0; i <= 256; i++) {
        if (i == 256) classes_watch_log();
        h.exp = slice_of(tags, (size_t)snprintf(tags, sizeof tags, "x||t%d", i));
        h.born_time = tasks_wall_ms(rpc_tasks(s.f->loop));
        EXPECT_EQ(pop_with(s.f, &h).code, RESPONSE_POLLING_TIMEOUT);
    }
    classes_expect_log("class.too_many_subscriptions");
    EXPECT_EQ(classes_of(s.f).classes.items[0].variants.count, 256);
    stop(&s);
}

/* --- mode isolate --- */

static struct fleet replace_in_isolate(const char *old, const char *new)
{
    struct fleet s = start_in(NULL);
    join(&s, 0, old);
    run(&s, ROUND_MS);
    join(&s, 1, new);
    consumer_leave(&s.each[0]);
    send_all(&s, "A", "x");
    run(&s, CLASS_GONE_MS);
    EXPECT_GOT(&s, SECOND, "x0 x1");
    return s;
}

TEST(following, a_gone_class_has_no_lag_for_what_its_successor_has_consumed)
{
    static const char *const cases[][2] = {
        {"A:x", "A:x B:*"}, {"A:x", "A:x||y"}, {"A:x||y", "A:x"}, {"A:w", "A:x"}};
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct fleet s = replace_in_isolate(cases[i][0], cases[i][1]);
        EXPECT_EQ(classes_group_lag(s.f, "A"), 0);
        EXPECT_EQ(finding_of(s.f, "class_without_members").n > 0, i >= 2);
        consumer_leave(&s.each[1]);
        join(&s, 0, cases[i][0]);
        run(&s, SETTLE_MS);
        EXPECT_GOT(&s, FIRST, i < 3 ? "x0 x1" : "");
        stop(&s);
    }
}

TEST(following, a_gone_class_stays_before_a_message_that_only_it_subscribes_to)
{
    struct fleet s = replace_in_isolate("A:x||y", "A:x");
    send_all(&s, "A", "y");
    run(&s, CLASS_GONE_MS);
    EXPECT_EQ(classes_group_lag(s.f, "A"), 2);
    consumer_leave(&s.each[1]);
    join(&s, 0, "A:x||y");
    run(&s, SETTLE_MS);
    EXPECT_GOT(&s, FIRST, "x0 x1 y0 y1");
    stop(&s);
}

TEST(following, a_class_that_returns_beside_its_successor_misses_nothing)
{
    struct fleet s = replace_in_isolate("A:x", "A:*");
    EXPECT_EQ(classes_group_lag(s.f, "A"), 0);
    flow_restart(s.f);
    consumer_reconnect(&s.each[1]);
    consumer_subscribe(&s.each[1], "A:*");
    join(&s, 0, "A:x");
    run(&s, SETTLE_MS);
    EXPECT_GOT(&s, FIRST, "x0 x1");
    stop(&s);
}

static int32_t pull_with_version(struct class_consumer *c, int64_t version)
{
    struct pull_header h = {.consumer_group = SLICE("G"),
                            .topic = SLICE("A"),
                            .max_msg_nums = 32,
                            .sub_version = version,
                            .expression_type = SLICE("SQL92")};
    return consumer_request(c, REQUEST_PULL_MESSAGE, &pull_kind, &h, NULL);
}

TEST(sharing, a_pull_with_sql92_is_not_served_by_the_filter_of_another_before_its_heartbeat)
{
    struct fleet s = start();
    join(&s, 0, "A:*");
    classes_send(s.f, "A", 0, "y0");
    s.each[1] = consumer_connect(s.f, "c1");
    EXPECT_EQ(pull_with_version(&s.each[1], -7), RESPONSE_SUBSCRIPTION_NOT_EXIST);
    consumer_subscribe(&s.each[1], "A:*");
    EXPECT_EQ(pull_with_version(&s.each[1], -7), RESPONSE_SUCCESS);
    stop(&s);
}

TEST(following, a_java_consumer_that_skips_the_heartbeat_of_its_first_rebalance_does_not_stall)
{
    for (int isolates = 0; isolates < 2; isolates++) {
        struct fleet s = isolates ? start_in(NULL) : start();
        s.each[0] = consumer_connect(s.f, "c0");
        caller_act_as_java(s.each[0].caller);
        consumer_subscribe(&s.each[0], "A:=TAGS='x'");
        EXPECT_EQ(pull_with_version(&s.each[0], 7), RESPONSE_PULL_NOT_FOUND);
        sim_run_for(s.f->sim, 20000);
        EXPECT_EQ(pull_with_version(&s.each[0], 7), RESPONSE_PULL_NOT_FOUND);
        EXPECT_EQ(pull_with_version(&s.each[0], 8), RESPONSE_SUBSCRIPTION_NOT_LATEST);
        stop(&s);
    }
}

TEST(following, a_class_that_returns_continues_where_a_reset_has_put_it)
{
    struct fleet s = replace_in_isolate("A:x", "A:*");
    classes_reset(s.f, -1);
    join(&s, 0, "A:x");
    run(&s, SETTLE_MS);
    EXPECT_GOT(&s, FIRST, "");
    stop(&s);
}

/* --- variants and their collectors --- */

/* The consumers do not poll by themselves. `third` may be NULL. */
static struct fleet start_idle(const char *first, const char *second, const char *third)
{
    struct fleet s = start();
    join(&s, 0, first);
    join(&s, 1, second);
    if (third) join(&s, 2, third);
    return s;
}

/* Lets time pass in which the consumers only send heartbeats. */
static void stay_connected(struct fleet *s, int64_t ms)
{
    for (; ms > 0; ms -= 5000) {
        sim_run_for(s->f->sim, 5000);
        for (int i = 0; i < 4; i++) {
            if (s->each[i].caller) consumer_subscribe(&s->each[i], s->each[i].subscription);
        }
        classes_of(s->f); /* The broker closes idle connections. */
    }
}

/* Describes the first class as "UNION = EXPRESSION CONSUMERS COLLECTOR, ...". */
static void expect_variants(struct flow *f, const char *text)
{
    struct class_list list = classes_of(f);
    EXPECT(list.classes.count > 0);
    const struct class_report *report = list.classes.items;
    struct buf got = BUF_EMPTY;
    buf_printf(&got, "%.*s =", SLICE_ARG(report->filters.items[0].expression));
    for (size_t i = 0; i < report->variants.count; i++) {
        const struct class_variant *variant = &report->variants.items[i];
        buf_printf(&got, "%s %.*s %d %.*s", i ? "," : "",
                   SLICE_ARG(variant->filters.items[0].expression), (int)variant->consumers,
                   SLICE_ARG(variant->collector.n ? variant->collector : SLICE("-")));
    }
    EXPECT_TEXT(buf_slice(&got), text);
    buf_done(&got);
}

static struct slice ended_expression(struct flow *f)
{
    struct ended_subscription ended;
    return share_find_ended(f->broker, SLICE("G"), &ended) ? ended.expression : SLICE("none");
}

TEST(variants, the_lowest_client_id_of_each_widest_one_collects_while_another_is_in_use)
{
    struct fleet s = start();
    join(&s, 0, "A:x");
    join(&s, 2, "A:x||y");
    join(&s, 1, "A:x||y");
    expect_variants(s.f, "x || y = x 1 -, x || y 2 c1");
    consumer_leave(&s.each[0]);
    expect_variants(s.f, "x || y = x 0 -, x || y 2 -");
    stop(&s);
}

TEST(variants, one_ends_a_minute_after_its_last_consumer_and_leaves_the_union)
{
    struct fleet s = start_idle("A:w||x", "A:w||y", "A:w||z");
    stay_connected(&s, ABSENCE_MS);
    consumer_leave(&s.each[2]);
    stay_connected(&s, 55000);
    expect_variants(s.f, "w || x || y || z = w || x 1 c0, w || y 1 c1, w || z 0 -");
    stay_connected(&s, 10000);
    expect_variants(s.f, "w || x || y = w || x 1 c0, w || y 1 c1");
    EXPECT_TEXT(ended_expression(s.f), "w || z");
    stop(&s);
}

TEST(variants, none_ends_while_all_consumers_are_away)
{
    struct fleet s = start_idle("A:x", "A:x||y", NULL);
    consumer_leave(&s.each[0]);
    consumer_leave(&s.each[1]);
    stay_connected(&s, 2 * ABSENCE_MS);
    expect_variants(s.f, "x || y = x 0 -, x || y 0 -");
    stop(&s);
}

TEST(variants, the_one_that_was_used_last_stays_when_all_are_overdue)
{
    struct fleet s = start_idle("A:w||x", "A:w||y", NULL);
    sim_run_for(s.f->sim, ROUND_MS);
    consumer_leave(&s.each[0]);
    EXPECT_EQ(consumer_subscribe(&s.each[1], ""), RESPONSE_SUCCESS);
    stay_connected(&s, ABSENCE_MS);
    EXPECT_TEXT(ended_expression(s.f), "w || x");
    stop(&s);
}

TEST(variants, that_of_a_pop_counts_until_a_minute_after_its_poll_time)
{
    struct fleet s = start();
    join(&s, 0, "A:x");
    join(&s, 1, "A:x||z");
    struct pop_header h = pop_fields(s.f);
    h.topic = SLICE("A");
    h.exp = SLICE("x||y");
    h.poll_time = 20000;
    EXPECT_EQ(pop_with(s.f, &h).code, RESPONSE_POLLING_TIMEOUT);
    stay_connected(&s, 55000);
    EXPECT_EQ(classes_of(s.f).classes.items[0].variants.count, 3);
    stay_connected(&s, 10000);
    EXPECT_EQ(classes_of(s.f).classes.items[0].variants.count, 2);
    stop(&s);
}

TEST(variants, a_class_takes_copies_again_when_its_orderly_one_has_ended)
{
    struct fleet s = start_idle("A:x", "A:x||y", "A:z");
    lock_queues(&s.each[0], 0);
    stay_connected(&s, 5000);
    EXPECT(!share_serves_all(s.f->broker, SLICE("G")));
    consumer_leave(&s.each[0]);
    stay_connected(&s, ABSENCE_MS);
    EXPECT(share_serves_all(s.f->broker, SLICE("G")));
    stop(&s);
}

TEST(variants, a_member_that_reconnects_keeps_its_offsets_although_its_class_has_gained_one)
{
    struct fleet s = start_idle("A:x", "A:z", "A:x||y");
    send_all(&s, "A", "x x");
    consumer_leave(&s.each[0]);
    join(&s, 0, "A:x");
    EXPECT_EQ(consumer_pull_at(&s.each[0], 0, 1).count, 1);
    stop(&s);
}

TEST(variants, a_class_that_gains_one_keeps_the_retries_that_it_has_not_begun_to_read)
{
    struct fleet s = start_idle("A:x", "B:*", NULL);
    classes_send(s.f, "A", 0, "x0");
    struct pulled got = consumer_pull_at(&s.each[0], 0, 0);
    EXPECT_EQ(got.count, 1);
    s.each[0].last = got.messages[0];
    consumer_fail_last(&s.each[0], 1);
    consumer_commit_at(&s.each[0], "A", 0, 1);
    sim_run_for(s.f->sim, SETTLE_MS);
    assert_string_equal(consumer_poll(&s.each[1]), "");
    join(&s, 2, "A:x||y");
    run(&s, SETTLE_MS);
    EXPECT_GOT(&s, ALL, "x0");
    stop(&s);
}

/* Pops topic A as a proxy does for this client. */
static void pop_for_client(struct flow *f, const char *id, const struct subscription_set *set)
{
    char digits[SUBSCRIPTION_ID_TEXT];
    struct pop_header h = pop_fields(f);
    h.topic = SLICE("A");
    h.exp = set->filters[0].expression;
    h.client_id = slice_text(id);
    h.subscription_id = subscription_id_format(set->id, digits);
    h.subscription = set->text;
    EXPECT_EQ(pop_with(f, &h).count, 0);
}

static void list_client(struct flow *f, const char *id, uint64_t subscription_id)
{
    char digits[SUBSCRIPTION_ID_TEXT], body[200];
    subscription_id_format(subscription_id, digits);
    snprintf(body, sizeof body,
             "{\"consumers\":[{\"clientId\":\"%s\",\"group\":\"G\",\"subscriptionId\":\"%s\"}]}",
             id, digits);
    struct class_consumer proxy = {f, f->caller};
    EXPECT_EQ(consumer_request(&proxy, REQUEST_PROXY_CONSUMERS, NULL, NULL, body),
              RESPONSE_SUCCESS);
}

TEST(variants, that_of_a_silent_grpc_consumer_ends_only_if_its_proxy_lists_another_subscription)
{
    struct fleet s = start_idle("A:x", "A:x", NULL);
    struct subscription_set *set = NULL;
    struct class_filter filter = {SLICE("A"), SLICE("TAG"), SLICE("x||y")};
    EXPECT_OK(subscription_set_new(&filter, 1, &set));
    list_client(s.f, "grpc", set->id);
    pop_for_client(s.f, "grpc", set);
    stay_connected(&s, 2 * ABSENCE_MS);
    EXPECT_EQ(classes_of(s.f).classes.count, 1);
    list_client(s.f, "grpc", set->id + 1);
    stay_connected(&s, ABSENCE_MS + 5000);
    EXPECT_EQ(classes_of(s.f).classes.count, 0);
    free(set);
    stop(&s);
}

TEST(variants, a_group_that_becomes_isolated_has_none)
{
    struct fleet s = start_idle("A:x", "A:x||y", NULL);
    EXPECT_EQ(classes_set_mode(s.f, "isolate"), RESPONSE_SUCCESS);
    expect_variants(s.f, "x || y =");
    stop(&s);
}

TEST(variants, of_two_gone_classes_only_the_one_that_went_on_adds_to_the_lag)
{
    struct fleet s = start_idle("A:x", "A:y", NULL);
    consumer_leave(&s.each[0]);
    stay_connected(&s, CLASS_GONE_MS);
    consumer_leave(&s.each[1]);
    stay_connected(&s, CLASS_GONE_MS);
    EXPECT(!classes_adds_to_lag(s.f->broker, SLICE("G")));
    EXPECT(classes_adds_to_lag(s.f->broker, classes_of(s.f).classes.items[1].stored_as));
    stop(&s);
}

TEST(variants, broadcasting_consumers_each_get_their_own_tags)
{
    struct fleet s = start();
    for (int i = 0; i < 2; i++) {
        s.each[i] = consumer_connect(s.f, i ? "c1" : "c0");
        s.each[i].model = MODEL_BROADCASTING;
        EXPECT_EQ(consumer_subscribe(&s.each[i], i ? "A:y" : "A:x"), RESPONSE_SUCCESS);
    }
    send_all(&s, "A", "x y");
    for (int i = 0; i < 2; i++) {
        struct pulled pulled = consumer_pull_at(&s.each[i], 0, 0);
        EXPECT_EQ(pulled.count, 1);
        EXPECT_TEXT(pulled.messages[0].body, i ? "y0" : "x0");
    }
    stop(&s);
}

/* --- subscriptions that have ended --- */

TEST(absences, none_begins_for_a_subscription_that_the_others_cover)
{
    /* The first of each row leaves. */
    static const char *const rows[][3] = {{"A:=TAGS='x'", "A:*", "A:y"},
                                          {"A:x||y", "A:w||x", "A:w||y"}};
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct fleet s = start_idle(rows[i][1], rows[i][2], rows[i][0]);
        consumer_leave(&s.each[2]);
        stay_connected(&s, ABSENCE_MS);
        EXPECT_TEXT(ended_expression(s.f), "none");
        stop(&s);
    }
}

TEST(absences, a_superseded_class_leaves_no_copy_of_what_the_other_classes_have_consumed)
{
    struct fleet s = start_idle("A:x", "A:y", "A:x||y");
    consumer_leave(&s.each[2]);
    send_all(&s, "A", "x y");
    run(&s, ROUND_MS);
    stay_connected(&s, ABSENCE_MS + 5000);
    EXPECT_EQ(classes_of(s.f).classes.count, 2);
    run(&s, ROUND_MS);
    EXPECT_GOT(&s, ALL, "x0 x1 y0 y1");
    stop(&s);
}

TEST(absences, a_superseded_class_continues_in_a_topic_that_only_it_has_read)
{
    for (int is_alone = 0; is_alone < 2; is_alone++) {
        struct fleet s = start_idle("A:x", "A:y", "A:x||y B:*");
        s.f->stays_warm = true;
        send_all(&s, "B", "x1");
        run(&s, SETTLE_MS);
        EXPECT_GOT(&s, ALL, "x10 x11");
        consumer_leave(&s.each[2]);
        send_all(&s, "B", "x2");
        run(&s, 2 * ABSENCE_MS);
        EXPECT_EQ(classes_of(s.f).classes.count, 2);
        if (is_alone) { /* The group has no classes when the consumer returns. */
            consumer_leave(&s.each[0]);
            consumer_leave(&s.each[1]);
            join(&s, 0, "A:x||y");
            run(&s, 3 * ABSENCE_MS);
            EXPECT_EQ(classes_of(s.f).classes.count, 0);
            consumer_leave(&s.each[0]);
        }
        join(&s, 2, "A:x||y B:*");
        send_all(&s, "B", "x3");
        run(&s, 3 * SETTLE_MS);
        EXPECT_GOT(&s, ALL, "x20 x21 x30 x31");
        stop(&s);
    }
}

TEST(absences, one_that_returns_just_after_another_consumer_of_its_topic_misses_nothing)
{
    struct fleet s = start_idle("A:x", "A:y", "A:x||y B:x||w");
    run(&s, SETTLE_MS);
    consumer_leave(&s.each[2]);
    send_all(&s, "B", "x");
    run(&s, 2 * ABSENCE_MS);
    consumer_leave(&s.each[0]);
    consumer_leave(&s.each[1]);
    join(&s, 0, "A:x||y");
    run(&s, 3 * ABSENCE_MS);
    consumer_leave(&s.each[0]);
    join(&s, 0, "A:x||y B:z");
    join(&s, 2, "A:x||y B:x||w");
    EXPECT_EQ(offsets_query(s.f->broker->offsets, SLICE("B"), SLICE("G"), 0), -1);
    run(&s, 3 * SETTLE_MS);
    const char *got = take(&s, ALL);
    EXPECT(strstr(got, "x0") && strstr(got, "x1"));
    stop(&s);
}

TEST(absences, a_class_that_overlaps_two_keeps_its_retries_for_a_consumer_that_returns)
{
    struct fleet s = start_idle("A:x", "A:y", "A:x||y||z");
    classes_send(s.f, "A", 0, "z0");
    run(&s, ROUND_MS);
    EXPECT_GOT(&s, ALL, "z0");
    consumer_fail_last(&s.each[2], 1);
    consumer_leave(&s.each[2]);
    consumer_leave(&s.each[1]);
    run(&s, ABSENCE_MS + 5000);
    consumer_leave(&s.each[0]);
    join(&s, 0, "A:x"); /* The restart of another consumer changes nothing. */
    run(&s, SETTLE_MS);
    join(&s, 2, "A:x||y||z");
    run(&s, 3 * SETTLE_MS);
    EXPECT_GOT(&s, ALL, "z0");
    stop(&s);
}

TEST(absences, a_class_that_overlaps_two_keeps_its_unacknowledged_pops)
{
    struct fleet s = start_popping("x", "y", false);
    EXPECT_TEXT(pop_bodies(s.f, "x||y||z", false), "x1 y2 z3 x4");
    classes_send(s.f, "A", 0, "z5");
    struct pop_header h = pop_fields(s.f);
    h.topic = SLICE("A");
    h.exp = SLICE("x||y||z");
    EXPECT_EQ(pop_with(s.f, &h).count, 1);
    for (int64_t end_ms = sim_now_ms(s.f->sim) + 2 * ABSENCE_MS; sim_now_ms(s.f->sim) < end_ms;)
        pop_bodies(s.f, "x", false);
    for (int i = 0; i < 10; i++) {
        struct slice bodies = pop_bodies(s.f, "x||y||z", false);
        snprintf(s.got[0] + strlen(s.got[0]), WORDS_MAX, " %.*s", SLICE_ARG(bodies));
    }
    EXPECT(strstr(s.got[0], "z5"));
    stop(&s);
}

TEST(absences, a_group_without_offsets_has_missed_all_of_a_young_queue)
{
    struct fleet s = start_idle("A:x", "A:x||y", NULL);
    s.f->stays_warm = true;
    consumer_leave(&s.each[1]);
    send_all(&s, "A", "y");
    stay_connected(&s, ABSENCE_MS);
    run(&s, ROUND_MS);
    join(&s, 1, "A:x||y");
    run(&s, SETTLE_MS);
    EXPECT_GOT(&s, ALL, "y0 y1");
    stop(&s);
}

/* Subscription "w||y" has ended, and the group has passed y0 and y1 since. */
static struct fleet start_with_missed_messages(void)
{
    struct fleet s = start_idle("A:w||x", "A:w||y", NULL);
    consumer_leave(&s.each[1]);
    stay_connected(&s, ABSENCE_MS);
    send_all(&s, "A", "y");
    run(&s, ROUND_MS);
    return s;
}

TEST(absences, a_reset_to_the_end_skips_the_missed_messages)
{
    struct fleet s = start_with_missed_messages();
    classes_reset(s.f, -1);
    join(&s, 1, "A:w||y");
    run(&s, SETTLE_MS);
    EXPECT_GOT(&s, ALL, "");
    stop(&s);
}

/* Returns how many messages the preview of the topic's deletion calls unconsumed. */
static int64_t count_unconsumed(struct flow *f, const char *name)
{
    struct get_topic_config_header topic = {.topic = slice_text(name)};
    struct buf body = BUF_EMPTY;
    struct loss_report report;
    int64_t messages = 0;
    bean_encode(&change_preview_bean, &(struct change_preview){.deletes_topic = true}, JSON_STRICT,
                &body);
    struct answer *a = caller_call(f->caller, REQUEST_PREVIEW_TOPIC_CHANGE, &get_topic_config_kind,
                                   &topic, buf_slice(&body));
    EXPECT_OK(bean_decode(&loss_report_bean, a->frame.body, &f->arena, "report", &report));
    for (size_t i = 0; i < report.rows.count; i++) {
        if (slice_eq(report.rows.items[i].group, SLICE("G")))
            messages += report.rows.items[i].messages;
    }
    answer_free(a);
    buf_done(&body);
    return messages;
}

TEST(absences, a_deletion_warns_of_the_messages_that_wait_for_a_consumer_to_return)
{
    /* The last subscription leaves, and the topic gets its messages. */
    static const char *const rows[][4] = {{"A:w||x", "A:w", "A:w||y", "A"},
                                          {"A:x", "A:x", "A:x B:*", "B"},
                                          {"A:x", "A:w", "A:x B:*", "B"},
                                          {"A:x", "A:w", "A:x||w B:*", "B"}};
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct fleet s = start_idle(rows[i][0], rows[i][1], rows[i][2]);
        send_all(&s, rows[i][3], "y1 y2");
        run(&s, 3 * SETTLE_MS);
        EXPECT_GOT(&s, ALL, "y10 y11 y20 y21");
        consumer_leave(&s.each[2]);
        run(&s, 2 * ABSENCE_MS);
        EXPECT_EQ(count_unconsumed(s.f, rows[i][3]), 0);
        send_all(&s, rows[i][3], "y3");
        run(&s, SETTLE_MS);
        EXPECT_EQ(count_unconsumed(s.f, rows[i][3]), 2);
        join(&s, 2, rows[i][2]);
        run(&s, 3 * SETTLE_MS);
        EXPECT_GOT(&s, ALL, "y30 y31");
        EXPECT_EQ(count_unconsumed(s.f, rows[i][3]), 0);
        stop(&s);
    }
}

static size_t count_cursors(struct flow *f)
{
    size_t count = 0;
    const struct group_offsets *row;
    for (size_t at = 0; (row = offsets_next(f->broker->offsets, &at));)
        count += classes_is_handover(row->group);
    return count;
}

TEST(absences, only_a_consumer_of_the_missed_messages_ends_one_and_no_cursor_is_left)
{
    struct fleet s = start_with_missed_messages();
    uint64_t version = classes_file_version(s.f->broker);
    stay_connected(&s, 5000);
    EXPECT_EQ(classes_file_version(s.f->broker), version);
    size_t cursors = count_cursors(s.f);
    EXPECT(cursors > 0);
    join(&s, 2, "A:w||z");
    EXPECT_EQ(count_cursors(s.f), cursors);
    join(&s, 1, "A:w||y");
    run(&s, SETTLE_MS);
    EXPECT_GOT(&s, ALL, "y0 y1");
    EXPECT_EQ(count_cursors(s.f), 0);
    /* Heartbeats that change nothing cause no write. */
    version = classes_file_version(s.f->broker);
    stay_connected(&s, 5000);
    EXPECT_EQ(classes_file_version(s.f->broker), version);
    stop(&s);
}

/* --- copies --- */

/* Pulls queue 0 as the first consumer, and lets the copies be stored. Returns the next offset. */
static int64_t pull_and_settle(struct fleet *s, int64_t offset)
{
    int64_t next = consumer_pull_at(&s->each[0], 0, offset).next;
    sim_run_for(s->f->sim, ROUND_MS);
    return next;
}

TEST(copies, one_read_stores_all_of_a_run_and_a_repeated_read_none)
{
    struct fleet s = start_idle("A:x", "A:x||y", NULL);
    s.f->stays_warm = true;
    send_all(&s, "A", "y y");
    EXPECT_EQ(pull_and_settle(&s, 0), 0);
    EXPECT_EQ(count_stored_retries(&s), 2);
    EXPECT_EQ(pull_and_settle(&s, 0), 2);
    send_all(&s, "A", "y");
    EXPECT_EQ(pull_and_settle(&s, 2), 2);
    EXPECT_EQ(pull_and_settle(&s, 0), 3);
    EXPECT_EQ(count_stored_retries(&s), 3);
    consumer_poll(&s.each[1]);
    EXPECT_TEXT(properties_get(s.each[1].last.properties, SLICE("SKYLARK_PASSED_ON")), "1");
    stop(&s);
}

TEST(copies, no_read_passes_a_message_while_its_copy_waits_for_the_disk)
{
    struct fleet s = start_in("flushDiskType=SYNC_FLUSH");
    s.f->stays_warm = true;
    EXPECT_EQ(classes_set_mode(s.f, "share"), RESPONSE_SUCCESS);
    join(&s, 0, "A:x");
    join(&s, 1, "A:x||y");
    send_all(&s, "A", "y");
    sim_process_delay_work(s.f->process, 1000);
    EXPECT_EQ(pull_and_settle(&s, 0), 0);
    EXPECT_EQ(pull_and_settle(&s, 0), 0);
    sim_process_delay_work(s.f->process, 0);
    sim_run_for(s.f->sim, SETTLE_MS);
    EXPECT_EQ(pull_and_settle(&s, 0), 1);
    stop(&s);
}

TEST(copies, those_of_a_deleted_topic_do_not_count_for_the_next_one)
{
    struct fleet s = start_idle("A:x", "A:x||y", NULL);
    s.f->stays_warm = true;
    for (int life = 1; life <= 2; life++) {
        send_all(&s, "A", "y");
        EXPECT_EQ(pull_and_settle(&s, 0), 0);
        EXPECT_EQ(count_stored_retries(&s), life);
        struct delete_topic_header h = {.topic = SLICE("A")};
        EXPECT_EQ(flow_code(s.f, REQUEST_DELETE_TOPIC_IN_BROKER, &delete_topic_kind, &h, "", NULL),
                  0);
        flow_make_topic(s.f, "A", CLASS_QUEUES);
    }
    stop(&s);
}

TEST(copies, a_later_one_does_not_bring_back_one_that_was_popped)
{
    struct fleet s = start_popping("x", "x||y", false);
    EXPECT_TEXT(pop_bodies(s.f, "x", false), "x1");
    EXPECT_TEXT(pop_bodies(s.f, "x", false), "x4");
    EXPECT_TEXT(pop_bodies(s.f, "x||y", false), "y2");
    classes_send(s.f, "A", 0, "y5");
    EXPECT_TEXT(pop_bodies(s.f, "x", false), "");
    EXPECT_TEXT(pop_bodies(s.f, "x||y", false), "y5");
    stop(&s);
}

TEST(copies, a_read_that_may_need_one_looks_at_256_messages)
{
    struct fleet s = start_idle("A:x", "A:x||y", NULL);
    classes_send_many(s.f, 300, "z");
    s.f->stays_warm = true;
    EXPECT_EQ(pull_and_settle(&s, 0), 256);
    stop(&s);
}

/* --- whose turn a queue is --- */

static bool only_waits(struct fleet *s, int i)
{
    struct broker *b = s->f->broker;
    const struct client *client =
        members_consumer_by_id(&b->members, SLICE("G"), slice_text(s->each[i].id));
    struct message_queue queue = {SLICE("A"), SLICE("broker-a"), 0};
    return share_only_waits(b, SLICE("G"), rpc_conn_id(client->conn), &queue);
}

/* Returns the group's offset in queue 0 after a consumer's commit. */
static int64_t offset_after_commit(struct fleet *s, int i, int64_t offset)
{
    consumer_commit_at(&s->each[i], "A", 0, offset);
    return classes_stored_offset(s->f, 0, "A", 0);
}

TEST(turns, a_collector_gets_no_more_of_a_claimed_queue_and_hands_it_over_at_its_commit)
{
    struct fleet s = start_idle("A:x", "A:x||y", NULL);
    struct class_consumer *owner = &s.each[0], *collector = &s.each[1];
    send_all(&s, "A", "x x");
    EXPECT_EQ(consumer_pull_at(collector, 0, 0).count, 2);
    int32_t held = consumer_begin_long_pull(collector, 2);
    sim_run_for(s.f->sim, 10);
    struct pulled claim = consumer_await_pull(owner, consumer_begin_long_pull(owner, 0), ROUND_MS);
    EXPECT_EQ(claim.code, RESPONSE_PULL_NOT_FOUND);
    EXPECT(only_waits(&s, 0) && !only_waits(&s, 1));
    send_all(&s, "A", "x");
    EXPECT_EQ(consumer_await_pull(collector, held, ROUND_MS).code, RESPONSE_PULL_RETRY_IMMEDIATELY);
    EXPECT_EQ(consumer_pull_committing(collector, 2), RESPONSE_PULL_NOT_FOUND);
    claim = consumer_pull_at(owner, 0, 0);
    EXPECT_EQ(claim.code, RESPONSE_PULL_RETRY_IMMEDIATELY);
    assert_string_equal(claim.remark, "NO_MATCHED_MESSAGE");
    EXPECT_EQ(claim.next, 2);
    EXPECT_EQ(consumer_pull_at(owner, 0, 2).count, 1);
    stop(&s);
}

TEST(turns, only_the_holder_commits_backwards_or_beyond_what_was_pulled)
{
    struct fleet s = start_idle("A:x", "A:x||y", NULL);
    send_all(&s, "A", "x x");
    EXPECT_EQ(consumer_pull_at(&s.each[0], 0, 0).count, 2);
    send_all(&s, "A", "x");
    EXPECT_EQ(offset_after_commit(&s, 1, 3), 0);
    EXPECT_EQ(offset_after_commit(&s, 1, 2), 2);
    EXPECT_EQ(offset_after_commit(&s, 1, 1), 2);
    EXPECT_EQ(offset_after_commit(&s, 0, 1), 1);
    stop(&s);
}

TEST(turns, a_member_takes_a_queue_that_its_holder_has_stopped_pulling_and_repeats_the_uncommitted)
{
    struct fleet s = start_idle("A:x", "A:x||y", "A:x");
    send_all(&s, "A", "x");
    EXPECT_EQ(consumer_pull_at(&s.each[0], 0, 0).count, 1);
    EXPECT_EQ(consumer_pull_at(&s.each[2], 0, 0).code, RESPONSE_PULL_NOT_FOUND);
    sim_run_for(s.f->sim, 1600);
    EXPECT_EQ(consumer_pull_at(&s.each[2], 0, 0).count, 1);
    stop(&s);
}

TEST(turns, a_long_poll_from_before_the_difference_holds_its_queue)
{
    struct fleet s = start();
    join(&s, 0, "A:x");
    int32_t held = consumer_begin_long_pull(&s.each[0], 0);
    sim_run_for(s.f->sim, SETTLE_MS);
    join(&s, 1, "A:x||y");
    EXPECT_EQ(consumer_pull_at(&s.each[1], 0, 0).code, RESPONSE_PULL_NOT_FOUND);
    EXPECT(only_waits(&s, 1));
    send_all(&s, "A", "x");
    EXPECT_EQ(consumer_await_pull(&s.each[0], held, ROUND_MS).code,
              RESPONSE_PULL_RETRY_IMMEDIATELY);
    EXPECT_EQ(consumer_pull_at(&s.each[0], 0, 0).count, 1);
    stop(&s);
}

TEST(turns, the_pull_of_a_holder_waits_a_second_and_only_briefly_for_a_copy)
{
    struct fleet s = start_idle("A:x", "A:x||y", NULL);
    struct class_consumer *holder = &s.each[0];
    int32_t held = consumer_begin_long_pull(holder, 0);
    EXPECT_EQ(consumer_await_pull(holder, held, 900).code, -1);
    EXPECT_EQ(consumer_await_pull(holder, held, 200).code, RESPONSE_PULL_NOT_FOUND);
    held = consumer_begin_long_pull(holder, 0);
    sim_run_for(s.f->sim, 10);
    classes_send(s.f, "A", 0, "y0");
    EXPECT(consumer_await_pull(holder, held, ROUND_MS).code != -1);
    stop(&s);
}

/* --- mode warn counts what it skips --- */

static struct fleet start_in_warn(void)
{
    struct fleet s = start_in("subscriptionConsistency=warn");
    join(&s, 0, "A:x");
    join(&s, 1, "A:y");
    return s;
}

/* Reports a read of queue 0 that matched nothing, and returns the group's total. */
static int64_t count_after_read(struct flow *f, int64_t begin, int64_t end)
{
    struct read_result result = {.status = READ_NO_MATCH, .next_offset = end};
    skips_note_read(f->broker, NULL, &(struct group_queue){SLICE("G"), SLICE("A"), 0}, begin,
                    &result);
    return count_skipped(f);
}

TEST(skips, each_offset_that_was_read_counts_once_also_when_the_record_wraps)
{
    struct fleet s = start_in_warn();
    EXPECT_EQ(count_after_read(s.f, 0, 2), 2);
    EXPECT_EQ(count_after_read(s.f, 5, 7), 4);
    EXPECT_EQ(count_after_read(s.f, 0, 2), 4);
    EXPECT_EQ(count_after_read(s.f, SKIP_OFFSETS, SKIP_OFFSETS + 1), 5);
    stop(&s);
}

TEST(skips, counting_ends_a_second_after_the_consumers_agree)
{
    struct fleet s = start_in_warn();
    EXPECT_EQ(count_after_read(s.f, 0, 2), 2);
    consumer_leave(&s.each[1]);
    sim_run_for(s.f->sim, 1000);
    EXPECT_EQ(count_after_read(s.f, 2, 4), 2);
    stop(&s);
}

TEST(skips, a_message_that_the_client_drops_does_not_count_as_finished)
{
    struct fleet s = start_in_warn();
    classes_send(s.f, "A", 0, "x0");
    classes_send(s.f, "A", 0, "y0");
    classes_send(s.f, "A", 1, "y1");
    consumer_poll(&s.each[0]);
    consumer_poll(&s.each[1]);
    EXPECT_EQ(classes_count_outcomes(s.f, "A", DELIVERY_SKIPPED), 2);
    EXPECT_EQ(classes_count_outcomes(s.f, "A", DELIVERY_FINISHED), 1);
    stop(&s);
}

/* --- notices to rebalance --- */

TEST(variants, a_new_subscription_makes_the_group_rebalance_and_a_repeated_one_does_not)
{
    struct fleet s = start_idle("A:x", "A:x||y", NULL);
    consumer_count_notices(&s.each[0], ROUND_MS);
    EXPECT_EQ(consumer_subscribe(&s.each[1], "A:x||y"), RESPONSE_SUCCESS);
    EXPECT_EQ(consumer_count_notices(&s.each[0], ROUND_MS), 0);
    EXPECT_EQ(consumer_subscribe(&s.each[1], "A:x||z"), RESPONSE_SUCCESS);
    EXPECT(consumer_count_notices(&s.each[0], ROUND_MS) > 0);
    stop(&s);
}

TEST(sharing, a_group_of_ten_hears_of_a_change_within_milliseconds)
{
    enum { MEMBERS = 10 };
    struct fleet s = start();
    struct class_consumer members[MEMBERS];
    char ids[MEMBERS][16];
    for (int i = 0; i < MEMBERS; i++) {
        if (i) consumer_count_notices(&members[0], 10);
        snprintf(ids[i], sizeof ids[i], "c%d", i);
        members[i] = consumer_join(s.f, ids[i], "A:x");
    }
    EXPECT_EQ(consumer_count_notices(&members[0], 10), 1);
    for (int i = 0; i < MEMBERS; i++)
        consumer_leave(&members[i]);
    stop(&s);
}
