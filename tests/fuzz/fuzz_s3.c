/* A response of S3: a byte for the kind of call, the status, a counted header, and the body. The
 * same bytes are also read as an AWS file, a command, and a document with credentials. */
#include "base/text.h"
#include "fuzz/fuzz.h"
#include "object_store/names.h"
#include "object_store/s3/credentials.h"
#include "object_store/s3/credentials/profile.h"
#include "object_store/s3/probe.h"
#include "object_store/s3/reply.h"

static void check_listing(const struct object_call *call)
{
    struct slice previous = SLICE("a/");
    for (size_t at = 0; at < call->result.n; at += previous.n + 1) {
        struct slice key = slice_text((const char *)call->result.p + at);
        FUZZ_EXPECT(object_key_is_valid(key, call->lists_folders) &&
                    slice_compare(previous, key) <= 0);
        previous = key;
    }
}

static void check_error(struct slice text)
{
    FUZZ_EXPECT(text.n < 800 && !text_contains(text, "TOPSECRET"));
    for (size_t i = 0; i < text.n; i++)
        FUZZ_EXPECT(text.p[i] >= ' ' && text.p[i] <= '~' && !strchr("\"\\<>", text.p[i]));
}

/* Each byte is an outcome. Only a refused overwrite may make the probe trust a condition. */
static void check_probe(struct slice outcomes)
{
    struct s3_probe probe = {0};
    for (size_t i = 0; i < outcomes.n && !s3_probe_allows(&probe, true); i++) {
        struct s3_probe sent = probe;
        enum s3_probe_outcome outcome = outcomes.p[i] % 3;
        s3_probe_advance(&probe, outcome);
        if (s3_probe_allows(&probe, true))
            FUZZ_EXPECT(outcome == S3_EXISTED && sent.stage == S3_PROBE_CONDITION &&
                        sent.dialect.condition == probe.dialect.condition);
        s3_probe_expire(&probe);
    }
}

static void read_credentials(struct slice text)
{
    struct s3_credentials credentials = {0};
    struct buf words = BUF_EMPTY;
    struct slice value = s3_profile_value(text, "a", "k");
    err_free(s3_credentials_set(value, value, value, &credentials));
    err_free(s3_credentials_parse_json(text, text.n & 1, &credentials));
    err_free(s3_credentials_parse_sts(text, &credentials));
    err_free(s3_credentials_refusal(400, text));
    FUZZ_EXPECT(!strpbrk(credentials.access_key, "\r\n") && !strpbrk(credentials.token, "\r\n"));
    if (s3_split_command(text, &words)) FUZZ_EXPECT(!words.p[words.n - 1]);
    s3_profile_list(text, &words);
    buf_done(&words);
}

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
    if (n < 3) return 0;
    read_credentials(slice_of(p, n));
    struct slice rest = slice_of(p + 3, n - 3);

    struct object_call call = {
        .method = p[0] & 3, .key = "a/", .offset = p[0] & 8, .size = p[0] & 16};
    call.if_absent = call.lists_folders = p[0] & 4;
    struct s3_reply reply = {.call = &call, .status = get_be16(p + 1)};
    buf_put_slice(&reply.secrets, SLICE("key\0TOPSECRET/token"));
    check_probe(rest);
    if (s3_reply_add_header(&reply, fuzz_take(&rest))) s3_reply_add_body(&reply, rest);
    err_t e = s3_reply_finish(&reply);
    if (e) check_error(slice_text(err_text(e)));
    if (!e && call.method == OBJECT_LIST) check_listing(&call);
    if (call.method == OBJECT_GET && call.size) FUZZ_EXPECT(call.result.n <= (size_t)call.size);
    err_free(e);
    s3_reply_done(&reply);
    buf_done(&call.result);
    return 0;
}
