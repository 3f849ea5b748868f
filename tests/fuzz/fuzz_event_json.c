/* Any text, read as strict JSON. What is written from its tree reads back to the same tree. */
#include "fuzz/fuzz.h"

#include "event/json_value.h"

static bool rewrite(struct slice text, struct buf *out)
{
    struct arena arena = ARENA_EMPTY;
    struct json_fault fault;
    const struct json_value *value = json_value_read(text, 0, &arena, &fault);
    bool is_json = value != NULL;
    if (is_json) json_value_write(value, out);
    FUZZ_EXPECT(is_json || (fault.reason && fault.offset <= text.n));
    FUZZ_EXPECT(is_json == (json_value_read(text, JSON_SHALLOW, &arena, &fault) != NULL));
    arena_done(&arena);
    return is_json;
}

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
    struct buf once = BUF_EMPTY, twice = BUF_EMPTY;
    bool is_json = rewrite(slice_of(p, n), &once);
    FUZZ_EXPECT(is_json == json_is_valid(slice_of(p, n)));
    FUZZ_EXPECT(is_json == rewrite(buf_slice(&once), &twice));
    FUZZ_EXPECT(slice_eq(buf_slice(&once), buf_slice(&twice)));
    buf_clear(&once);
    json_quote(slice_of(p, n), &once);
    FUZZ_EXPECT(json_is_valid(buf_slice(&once)));
    buf_done(&once);
    buf_done(&twice);
    return 0;
}
