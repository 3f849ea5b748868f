/* A rule's spec, the properties of a message, and its body. A refusal must be INVALID, and a
 * request must have only headers that can be sent. */
#include "fuzz/fuzz.h"

#include "broker/rules/output.h"

enum { RESULT_MAX_BYTES = 1 << 16 };

static void expect_sendable(const struct webhook_request *request)
{
    for (size_t i = 0; i < request->header_count; i++)
        FUZZ_EXPECT(!webhook_check_header(request->headers[i].name, request->headers[i].value));
}

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
    struct slice rest = slice_of(p, n), text = fuzz_take(&rest), properties = fuzz_take(&rest);
    struct rule_spec *spec;
    err_t e = rule_spec_compile(text, &spec);
    if (e) {
        FUZZ_EXPECT(err_code(e) == ERR_INVALID);
        err_free(e);
        return 0;
    }
    struct message message = {.topic = spec->topic, .properties = properties, .body = rest};
    struct rule_input input = {.message = &message, .max_body_bytes = RESULT_MAX_BYTES};
    struct rule_output output = {0};
    e = rule_output_fill(&output, spec, &input);
    if (!e && output.matches && rule_spec_is_http(spec)) expect_sendable(&output.request);
    if (!e && output.matches && !rule_spec_is_http(spec)) FUZZ_EXPECT(output.copy.body.n);
    err_free(e);
    rule_output_done(&output);
    rule_spec_free(spec);
    return 0;
}
