/* fuzz_etcd.c: the responses of etcd. Whatever is accepted lies inside the response. */
#include "fuzz/fuzz.h"

#include "etcd/messages.h"

static bool is_inside(struct slice part, struct slice whole)
{
    return part.p >= whole.p && part.p + part.n <= whole.p + whole.n;
}

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
    struct slice response = slice_of(p, n), value, token;
    struct etcd_result result;
    if (etcd_decode_range(response, SLICE("k"), &value)) {
        FUZZ_EXPECT(!value.p || is_inside(value, response));
    }
    if (etcd_decode_swap(response, SLICE("k"), &result)) {
        FUZZ_EXPECT(!result.value.p || (!result.swapped && is_inside(result.value, response)));
    }
    if (etcd_decode_login(response, &token)) {
        FUZZ_EXPECT(token.n && is_inside(token, response));
        FUZZ_EXPECT(!memchr(token.p, 0, token.n) && !memchr(token.p, '\n', token.n));
    }
    return 0;
}
