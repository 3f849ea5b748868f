#include "broker/mirrors/survey.h"

#include "kit/test.h"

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
        const struct survey_step *step = pending_steps;
        while (strcmp(step->what, replies[i].step) != 0)
            EXPECT(++step < pending_steps + PENDING_STEPS);
        err_t e = step->take(&survey, source_reply_error(NULL, &(struct rpc_reply){&reply}), &reply,
                             NULL);
        EXPECT_EQ(!e, replies[i].is_known);
        err_free(e);
    }
}
