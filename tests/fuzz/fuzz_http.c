/* The head of an HTTP request, and a chunked body behind it. */
#include "fuzz/fuzz.h"

#include "http/chunked.h"
#include "http/http.h"

static bool lies_in(struct slice part, const uint8_t *p, size_t n) { return !part.n || (part.p >= p && part.p + part.n <= p + n); }

enum { BODY_MAX = 1000 };

/* The result must not depend on how the input is split. */
static void decode_chunks(struct slice input)
{
    struct chunked whole = {0}, split = {0};
    struct buf at_once = BUF_EMPTY, bytewise = BUF_EMPTY;
    size_t used = chunked_decode(&whole, input, BODY_MAX, &at_once), used_bytewise = 0;
    for (size_t i = 0; i < input.n; i++) used_bytewise += chunked_decode(&split, slice_of(input.p + i, 1), BODY_MAX, &bytewise);
    FUZZ_EXPECT(used == input.n || (used < input.n && whole.state >= CHUNKED_DONE));
    FUZZ_EXPECT(used == used_bytewise && whole.state == split.state);
    FUZZ_EXPECT(at_once.n <= BODY_MAX && slice_eq(buf_slice(&at_once), buf_slice(&bytewise)));
    buf_done(&at_once);
    buf_done(&bytewise);
}

/* A head that is accepted has no lone CR or LF, and gives its body one length. */
static void read_for_any_method(struct slice bytes)
{
    struct http_head head;
    if (http_head_read(bytes, &head)) return;
    FUZZ_EXPECT(!(head.is_chunked && head.body_bytes));
    FUZZ_EXPECT(lies_in(head.query, bytes.p, bytes.n) && lies_in(head.fields, bytes.p, bytes.n));
    for (size_t i = 1; i < bytes.n; i++) FUZZ_EXPECT((bytes.p[i - 1] == '\r') == (bytes.p[i] == '\n'));
}

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
    uint8_t *copy = fuzz_copy(p, n);
    struct http_head head;
    size_t size = 0;
    err_free(http_head_size(copy, n, &size));
    FUZZ_EXPECT(size <= n && size <= HTTP_HEAD_MAX);
    int status = http_head_parse(slice_of(copy, size ? size : n), &head);
    FUZZ_EXPECT(status == 0 || (status >= 400 && status < 600));
    if (!status) FUZZ_EXPECT(head.path.n && head.path.p[0] == '/' && lies_in(head.path, copy, n) && lies_in(head.method, copy, n));
    if (size) read_for_any_method(slice_of(copy, size));
    decode_chunks(slice_of(copy + size, n - size));
    free(copy);
    return 0;
}
