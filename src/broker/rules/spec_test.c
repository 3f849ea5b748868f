#include "broker/rules/spec.h"

#include "kit/test.h"

#include <stdlib.h>

#define COPY "\"topic\":\"S\",\"targetTopic\":\"T\""
#define CALL "\"topic\":\"S\",\"url\":\"https://example.test/\""

TEST(rule_spec, defaults_depend_on_the_target)
{
    struct rule_spec *copy, *call;
    EXPECT_OK(rule_spec_compile(SLICE("{" COPY ",\"sql\":null}"), &copy));
    EXPECT_OK(rule_spec_compile(SLICE("{" CALL ",\"ordered\":false}"), &call));
    EXPECT(!rule_spec_is_http(copy) && rule_spec_is_http(call));
    EXPECT(copy->concurrency == 256 && copy->timeout_ms == 5000 && copy->max_attempts == 16);
    EXPECT(call->concurrency == 8 && call->timeout_ms == 10000);
    EXPECT(copy->order == RULE_ORDER_BY_TOPIC_TYPE && call->order == RULE_ORDER_OFF);
    EXPECT_TEXT(call->method, "POST");
    rule_spec_free(copy);
    rule_spec_free(call);
}

TEST(rule_spec, a_refusal_names_the_member_and_shows_no_secret)
{
    static const char *const cases[][2] = {
        {"[]", "JSON object"},
        {"{" COPY, "not valid JSON"},
        {"{\"targetTopic\":\"T\"}", "source topic"},
        {"{\"topic\":\"S\"}", "exactly one target"},
        {"{" CALL ",\"targetTopic\":\"T\"}", "exactly one target"},
        {"{\"topic\":\"S\",\"targetTopic\":\"S\"}", "must differ"},
        {"{\"topic\":\"a b\",\"targetTopic\":\"T\"}", "topic: "},
        {"{\"topic\":\"%RETRY%g\",\"targetTopic\":\"T\"}", "retry topic"},
        {"{\"topic\":\"S\",\"targetTopic\":\"rmq_sys_wheel_timer\"}", "system topic"},
        {"{\"topic\":\"S\",\"targetTopic\":\"%DLQ%g\"}", "dead-letter topic"},
        {"{" COPY ",\"tag\":\"a\"}", "no setting \"tag\""},
        {"{" COPY ",\"method\":\"PUT\"}", "only to a rule with a url"},
        {"{" COPY ",\"tags\":\"a\",\"sql\":\"a=1\"}", "at most one filter"},
        {"{" COPY ",\"tags\":\" \"}", "not empty"},
        {"{" COPY ",\"sql\":\"a >\"}", "sql: "},
        {"{" COPY ",\"pattern\":\"{\\\"a\\\":1}\"}", "at character 6"},
        {"{" COPY ",\"path\":\"$\",\"template\":\"1\"}", "at most one transform"},
        {"{" COPY ",\"path\":\"data\"}", "path: "},
        {"{" COPY ",\"template\":\"${x}\"}", "template: "},
        {"{" COPY ",\"templateType\":\"text\"}", "only to a rule with a template"},
        {"{" COPY ",\"values\":{}}", "values applies"},
        {"{" COPY ",\"from\":\"now\"}", "latest, earliest"},
        {"{" COPY ",\"ordered\":\"yes\"}", "true or false"},
        {"{" COPY ",\"maxAttempts\":0}", "from 1 to 10000"},
        {"{" COPY ",\"timeoutMs\":150.5}", "whole number"},
        {"{" CALL ",\"concurrency\":257}", "from 1 to 256"},
        {"{\"topic\":\"S\",\"url\":\"https://${$.tag}/\"}", "url: "},
        {"{" CALL ",\"method\":\"GET\",\"path\":\"$\"}", "GET sends no body"},
        {"{" CALL ",\"secret\":\"hush\"}", "secret: "},
        {"{" CALL ",\"secretHeaders\":{\"A\":\"hush\\n\"}}", "secretHeaders: A"},
        {"{" CALL ",\"headers\":{\"Host\":\"x\"}}", "headers: "},
        {"{" CALL ",\"headers\":{\"a\":\"x\"},\"secretHeaders\":{\"A\":\"hush\"}}", "twice"},
        {"{" CALL ",\"format\":\"cloudevents\",\"headers\":{\"CE-id\":\"x\"}}", "sets the header"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct rule_spec *spec;
        err_t e = rule_spec_compile(slice_text(cases[i][0]), &spec);
        if (!e || !strstr(err_text(e), cases[i][1]) || strstr(err_text(e), "hush"))
            fail_msg("%s: %s", cases[i][0], e ? err_text(e) : "accepted");
        EXPECT_ERR(e, ERR_INVALID);
    }
}

TEST(rule_spec, the_number_of_headers_is_limited)
{
    for (int count = RULE_HEADERS_MAX; count <= RULE_HEADERS_MAX + 1; count++) {
        struct buf text = BUF_EMPTY;
        struct rule_spec *spec = NULL;
        buf_put_text(&text, "{" CALL ",\"headers\":{");
        for (int i = 0; i < count; i++)
            buf_printf(&text, "%s\"h%d\":\"v\"", i ? "," : "", i);
        buf_put_text(&text, "}}");
        err_t e = rule_spec_compile(buf_slice(&text), &spec);
        EXPECT_EQ(!e, count == RULE_HEADERS_MAX);
        err_free(e);
        rule_spec_free(spec);
        buf_done(&text);
    }
}
