#include "broker/rules/output.h"

#include "codec/stored/properties.h"
#include "kit/test.h"

#define COPY "\"topic\":\"S\",\"targetTopic\":\"T\""
#define CALL "\"topic\":\"S\",\"url\":\"https://example.test/\""

static struct rule_spec *spec;
static struct rule_output output;

static err_t fill(const char *spec_text, const char *properties, const char *body)
{
    static struct message message;
    rule_output_done(&output);
    rule_spec_free(spec);
    EXPECT_OK(rule_spec_compile(slice_text(spec_text), &spec));
    message = (struct message){
        .topic = SLICE("S"), .properties = slice_text(properties), .body = slice_text(body)};
    return rule_output_fill(&output, spec,
                            &(struct rule_input){.message = &message, .max_body_bytes = 16});
}

static struct slice header(const char *name)
{
    for (size_t i = 0; i < output.request.header_count; i++) {
        if (slice_eq(output.request.headers[i].name, slice_text(name)))
            return output.request.headers[i].value;
    }
    return SLICE("absent");
}

TEST(rule_output, a_copy_reaches_no_further_queue_and_has_an_id)
{
    EXPECT_OK(fill("{" COPY "}", "INNER_MULTI_DISPATCH\1%LMQ%x\2__LITE_TOPIC\1y\2a\1b\2", "m"));
    EXPECT(slice_starts(output.copy.properties, SLICE("a\1b\2UNIQ_KEY\1")));
}

TEST(rule_output, a_producer_cannot_lift_the_limit_of_hops)
{
    EXPECT_OK(fill("{" COPY "}", "SKYLARK_RULE_HOPS\1-100\2", "m"));
    EXPECT_TEXT(properties_get(output.copy.properties, RULE_HOPS_PROPERTY), "1");
    EXPECT_ERR(fill("{" COPY "}", "SKYLARK_RULE_HOPS\0012147483647\2", "m"), ERR_INVALID);
}

TEST(rule_output, a_transform_corrects_the_content_type_and_must_give_a_body_that_fits)
{
    const char *spec_text = "{" COPY ",\"path\":\"$.data.a\"}";
    EXPECT_OK(fill(spec_text, "datacontenttype\1application/json\2", "{\"a\":\"x\"}"));
    EXPECT_TEXT(properties_get(output.copy.properties, SLICE("datacontenttype")),
                "text/plain; charset=utf-8");
    EXPECT_ERR(fill(spec_text, "", "{\"a\":\"\"}"), ERR_INVALID);
    EXPECT_ERR(fill(spec_text, "", "{\"a\":\"seventeen letters\"}"), ERR_INVALID);
}

TEST(rule_output, a_request_has_the_form_that_the_rule_names)
{
    EXPECT_OK(fill("{" CALL ",\"format\":\"cloudevents\",\"path\":\"$.data.a\"}", "UNIQ_KEY\1ID\2",
                   "{\"a\":[1]}"));
    EXPECT_TEXT(header("ce-id"), "ID");
    EXPECT_TEXT(header("Content-Type"), "application/json");
    EXPECT_TEXT(output.request.body, "[1]");
    EXPECT_OK(fill("{" CALL ",\"format\":\"cloudevents-structured\"}", "", "m"));
    EXPECT(slice_starts(header("Content-Type"), SLICE("application/cloudevents+json")));
    EXPECT_OK(fill("{" CALL ",\"headers\":{\"content-type\":\"text/csv\"}}", "", "m"));
    EXPECT_EQ(output.request.header_count, 1);
    EXPECT_OK(fill("{" CALL ",\"method\":\"GET\"}", "", "m"));
    EXPECT(!output.request.header_count && !output.request.body.n && output.request.id.n);
}

TEST(rule_output, a_value_cannot_add_a_header)
{
    EXPECT_OK(fill("{" CALL ",\"headers\":{\"A\":\"${$.data}\"}}", "datacontenttype\1a/b\r\nC: d\2",
                   "x\r\nB: y"));
    EXPECT_EQ(output.request.header_count, 2);
}
