/* A response of S3: a byte for the kind of call, the status, a counted header, and the body. The
 * same bytes are also read as an AWS credentials file. */
#include "fuzz/fuzz.h"
#include "object_store/names.h"
#include "object_store/s3/credentials.h"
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

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
    if (n < 3) return 0;
    struct s3_credentials credentials;
    struct slice value = s3_profile_value(slice_of(p, n), "a", "k"), rest = slice_of(p + 3, n - 3);
    err_free(s3_credentials_set(value, value, value, &credentials));

    struct object_call call = {
        .method = p[0] & 3, .key = "a/", .offset = p[0] & 8, .size = p[0] & 16};
    call.if_absent = call.lists_folders = p[0] & 4;
    struct s3_reply reply = {.call = &call, .status = get_be16(p + 1)};
    if (s3_reply_add_header(&reply, fuzz_take(&rest))) s3_reply_add_body(&reply, rest);
    err_t e = s3_reply_finish(&reply);
    if (!e && call.method == OBJECT_LIST) check_listing(&call);
    if (call.method == OBJECT_GET && call.size) FUZZ_EXPECT(call.result.n <= (size_t)call.size);
    err_free(e);
    s3_reply_done(&reply);
    buf_done(&call.result);
    return 0;
}
