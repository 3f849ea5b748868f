/* The Content-Encoding of an HTTP request, and its body. No result exceeds the limit. */
#include "fuzz/fuzz.h"

#include "console/content_coding.h"

static void try_limit(struct slice coding, struct slice sent, size_t max_bytes)
{
    struct buf room = BUF_EMPTY;
    struct slice body = sent;
    const char *why = NULL;
    int status = content_coding_decode(coding, max_bytes, &body, &room, &why);
    FUZZ_EXPECT(!status || (why && (status == 400 || status == 413 || status == 415)));
    FUZZ_EXPECT(body.p == sent.p ? body.n == sent.n : !status && body.n <= max_bytes);
    buf_done(&room);
}

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
    struct slice body = slice_of(p, n), coding = fuzz_take(&body);
    try_limit(coding, body, 4);
    try_limit(coding, body, 4096);
    return 0;
}
