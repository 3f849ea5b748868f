#include "broker/webhooks/hook.h"

#include "kit/test.h"

#include <stdio.h>

static err_t read_spec(const char *tag, char last_digit)
{
    char text[256];
    struct arena arena = ARENA_EMPTY;
    struct hook_spec spec;
    snprintf(text, sizeof text, "{\"topic\":\"T\",\"tag\":\"%s\",\"tokenHash\":\"%063d%c\"}", tag,
             0, last_digit);
    err_t e = hook_spec_read(slice_text(text), &arena, &spec);
    arena_done(&arena);
    return e;
}

TEST(hook, a_setting_is_one_line_and_a_hash_is_lower_case_hexadecimal)
{
    EXPECT_OK(read_spec("a\\tb", 'f'));
    EXPECT_ERR(read_spec("a\\nb", 'f'), ERR_INVALID);
    EXPECT_ERR(read_spec("a", 'F'), ERR_INVALID);
}

static err_t make_envelope(const char *content_type, struct slice request, struct slice body,
                           struct buf *out)
{
    struct buf properties = BUF_EMPTY;
    struct send_by_token_header call = {
        .message_id = SLICE("0A00000100002A9F0000000000000001"),
        .content_type = slice_text(content_type),
        .request = request,
    };
    err_t e =
        hook_make_message(&(struct hook_spec){.has_envelope = true}, &call, body, &properties, out);
    buf_done(&properties);
    return e;
}

TEST(hook, an_envelope_has_the_request_and_embeds_only_a_body_that_is_declared_as_json)
{
    static const char *const rows[][2] = {
        {"application/json; charset=utf-8", "[1]"},
        {"application/cloudevents+JSON", "[1]"},
        {"text/plain", "\"[1]\""},
        {"json", "\"[1]\""},
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct buf body = BUF_EMPTY;
        char expected[128];
        snprintf(expected, sizeof expected,
                 "{\"body\":%s,\"headers\":null,\"httpMethod\":null,\"path\":\"/"
                 "p\",\"queryString\":null}",
                 rows[i][1]);
        EXPECT_OK(make_envelope(rows[i][0], SLICE("{\"path\":\"/p\"}"), SLICE("[1]"), &body));
        EXPECT_TEXT(buf_slice(&body), expected);
        buf_done(&body);
    }
}

TEST(hook, a_call_that_is_too_large_or_would_add_a_property_makes_no_message)
{
    struct buf large = BUF_EMPTY, body = BUF_EMPTY;
    buf_printf(&large, "{}%*s", HOOK_BODY_MAX_BYTES - 1, "");
    EXPECT_ERR(make_envelope("", SLICE("{}"), buf_slice(&large), &body), ERR_MESSAGE_ILLEGAL);
    EXPECT_ERR(make_envelope("", buf_slice(&large), SLICE("x"), &body), ERR_MESSAGE_ILLEGAL);
    EXPECT_ERR(make_envelope("a\002DELAY\0011", SLICE("{}"), SLICE("x"), &body),
               ERR_MESSAGE_ILLEGAL);
    EXPECT_EQ(body.n, 0);
    buf_done(&large);
}
