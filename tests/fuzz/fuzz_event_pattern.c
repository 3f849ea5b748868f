/* A pattern, the properties of a message, and its body. Exactly the misses are explained. */
#include "fuzz/fuzz.h"

#include "event/pattern.h"

static void match(const struct pattern *pattern, struct slice rest)
{
    struct message message = {.topic = SLICE("T"), .properties = fuzz_take(&rest)};
    message.body = rest;
    struct event event;
    struct buf why = BUF_EMPTY;
    bool matches = false;
    event_open(&event, &message);
    err_t e = pattern_match(pattern, &event, &why, &matches);
    FUZZ_EXPECT(e || matches == !why.n);
    err_free(e);
    buf_done(&why);
    event_close(&event);
}

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
    struct slice rest = slice_of(p, n);
    struct pattern *pattern = NULL;
    err_t e = pattern_compile(fuzz_take(&rest), &pattern);
    if (e)
        FUZZ_EXPECT(err_code(e) == ERR_INVALID && strstr(err_text(e), " at character "));
    else
        match(pattern, rest);
    err_free(e);
    pattern_free(pattern);
    return 0;
}
