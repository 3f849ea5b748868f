#include "broker/mirrors/survey.h"

#include "broker/mirrors/replies.h"
#include "codec/body/body_stats.h"
#include "kit/test.h"

static const struct survey_step *find_step(const char *what)
{
    const struct survey_step *step = pending_steps;
    while (strcmp(step->what, what) != 0)
        EXPECT(++step < pending_steps + PENDING_STEPS);
    return step;
}

static err_t take_reply(struct survey *survey, const char *what, const struct frame *reply)
{
    struct arena arena = ARENA_EMPTY;
    err_t e = find_step(what)->take(survey, source_reply_error(NULL, &(struct rpc_reply){reply}),
                                    reply, &arena);
    arena_done(&arena);
    return e;
}

TEST(survey_pending, a_refused_or_empty_count_is_unknown)
{
    static const struct {
        const char *step;
        int32_t code;
        const char *text;
        bool is_known;
    } replies[] = {
        {"count the timer messages", RESPONSE_SYSTEM_ERROR, "The timer message store is null",
         true},
        {"count the timer messages", RESPONSE_SYSTEM_ERROR, "java.lang.NullPointerException"},
        {"count the timer messages", RESPONSE_SUCCESS, "{}"},
        {"count the popped messages", RESPONSE_TOPIC_NOT_EXIST, ""},
        {"count the messages of a delay level", RESPONSE_NO_PERMISSION, ""},
    };
    for (size_t i = 0; i < sizeof replies / sizeof *replies; i++) {
        struct source source = {0};
        struct survey survey = {.source = &source, .knows_pops = true};
        struct slice text = slice_text(replies[i].text);
        struct frame reply = {.code = replies[i].code, .remark = text, .body = text};
        err_t e = take_reply(&survey, replies[i].step, &reply);
        EXPECT_EQ(!e, replies[i].is_known);
        err_free(e);
    }
}

TEST(survey_pending, a_revive_queue_is_searched_until_a_checkpoint_or_its_end)
{
    static const struct {
        int32_t code, earlier_requests;
        const char *next;
        int64_t popped, offset, queues_left;
    } cases[] = {
        {RESPONSE_SUCCESS, 0, "4", 1, 3, 1},
        {RESPONSE_PULL_RETRY_IMMEDIATELY, 0, "8", 0, 8, 1},
        {RESPONSE_PULL_RETRY_IMMEDIATELY, STEP_REQUESTS_MAX, "8", 1, 3, 1},
        {RESPONSE_PULL_OFFSET_MOVED, 0, "5", 0, 5, 1},
        {RESPONSE_PULL_NOT_FOUND, 0, "9", 0, 9, 0},
        {RESPONSE_PULL_NOT_FOUND, 0, "no number", UNKNOWN, 3, 1},
        {RESPONSE_NO_PERMISSION, 0, "9", UNKNOWN, 3, 1},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct survey survey = {.requests = cases[i].earlier_requests,
                                .revive_tails = {{.offset = 3, .end = 9}},
                                .revive_tail_count = 1};
        struct frame reply = {.code = cases[i].code,
                              .remark = SLICE(""),
                              .count = 4,
                              .fields = {{SLICE("maxOffset"), SLICE("9")},
                                         {SLICE("minOffset"), SLICE("0")},
                                         {SLICE("nextBeginOffset"), slice_text(cases[i].next)},
                                         {SLICE("suggestWhichBrokerId"), SLICE("0")}}};
        err_t e = take_reply(&survey, "search for pop checkpoints", &reply);
        EXPECT_EQ(e != NULL, cases[i].popped == UNKNOWN);
        EXPECT_EQ(survey.pending.popped, cases[i].popped);
        EXPECT_EQ(survey.repeats, cases[i].popped == 0);
        EXPECT_EQ(survey.revive_tails[0].offset, cases[i].offset);
        EXPECT_EQ(survey.revive_tail_count, cases[i].queues_left);
        err_free(e);
    }
}

TEST(survey_pending, delay_levels_are_counted_by_the_words_of_their_key)
{
    EXPECT_EQ(delay_level_count_decode(SLICE("a=1 2\nmessageDelayLevel=1s  5s 1m\nb=3\n")), 3);
    EXPECT_EQ(delay_level_count_decode(SLICE("a=1 2\n")), 0);
}

TEST(survey_pending, only_the_uncommitted_end_of_each_revive_queue_is_searched)
{
    struct source source = {0};
    struct survey survey = {.source = &source, .knows_pops = true};
    struct topic_offsets queues[4];
    struct buf body = BUF_EMPTY;
    for (int32_t id = 0; id < 4; id++)
        queues[id] = (struct topic_offsets){
            {.topic = SLICE("R"), .broker = SLICE("b"), .queue_id = id}, .max_offset = 9};
    bean_encode(&topic_stats_bean, &(struct topic_stats){.queues = {queues, 4}}, JSON_RAW, &body);
    buf_put_text(&survey.revive_topic, "R");
    EXPECT_OK(consumed_table_decode(
        SLICE("{\"offsetTable\":{\"R@CID_RMQ_SYS_REVIVE_GROUP\":{0:8,2:4}}}"), &source.consumed));

    EXPECT_OK(take_reply(&survey, "count the popped messages",
                         &(struct frame){.body = buf_slice(&body)}));
    EXPECT_EQ(survey.pending.popped, 0);
    EXPECT_EQ(survey.revive_tail_count, 3);
    for (int32_t i = 0; i < 3; i++) {
        EXPECT_EQ(survey.revive_tails[i].queue_id, i + 1);
        EXPECT_EQ(survey.revive_tails[i].offset, i == 1 ? 5 : 0);
    }
    consumed_table_done(&source.consumed);
    buf_done(&survey.revive_topic);
    buf_done(&body);
}

TEST(survey_pending, no_revive_queue_is_searched_once_a_popped_message_is_known)
{
    struct survey survey = {
        .pending.popped = 1, .revive_tails = {{.end = 9}}, .revive_tail_count = 1};
    EXPECT(!find_step("search for pop checkpoints")->ask(&survey));
}
