/* A counted key file, and bytes that are opened as a block, sealed, and escaped as a name. */
#include "fuzz/fuzz.h"
#include "object_store/names.h"
#include "object_store/seal.h"

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
    struct slice rest = slice_of(p, n), text;
    struct seal_keys keys = {0};
    err_free(seal_keys_parse(fuzz_take(&rest), &keys));
    struct sealer *sealer = sealer_new(&keys, "a/b");
    uint8_t *block = fuzz_copy(rest.p, rest.n);
    err_free(seal_open(sealer, 7, block, rest.n, &text));
    free(block);

    struct buf out = BUF_EMPTY;
    seal_block(sealer, n, &rest, 1, &out);
    FUZZ_EXPECT(!seal_open(sealer, n, out.p, out.n, &text) && slice_eq(text, rest));
    buf_clear(&out);
    object_name_escape(rest, &out);
    FUZZ_EXPECT(out.n <= OBJECT_NAME_MAX && object_key_is_valid(buf_slice(&out), false));
    buf_done(&out);
    sealer_free(sealer);
    return 0;
}
