#include "kit/test.h"

#include "base/buf.h"
#include "codec/bytes/crc.h"

#include <stdlib.h>

TEST(crc, has_the_check_value_of_the_standard) { EXPECT_EQ(crc_of(SLICE("123456789")), 0xCBF43926); }

/* Both pieces of memory end with the bytes: the sanitizer sees one too many. */
TEST(crc, of_a_copy_is_that_of_the_library_at_every_length_and_alignment)
{
    uint32_t chance = 1;
    for (size_t n = 0; n < 1300; n++) {
        size_t skew = n % 7;
        uint8_t *from = must_alloc(skew + n), *to = must_zero(n);
        for (size_t i = 0; i < skew + n; i++) from[i] = (uint8_t)((chance = chance * 1664525 + 1013904223) >> 24);
        struct slice bytes = slice_of(from + skew, n);
        EXPECT_EQ(crc_copy(bytes, to), crc_of(bytes));
        EXPECT(slice_eq(slice_of(to, n), bytes));
        for (enum crc_way way = CRC_BY_LIBRARY; way <= crc_widest_way(n); way++) {
            for (size_t i = 0; i < n; i++) to[i] = 0;
            EXPECT_EQ(crc_copy_by(way, bytes, to), crc_of(bytes));
            EXPECT(slice_eq(slice_of(to, n), bytes));
        }
        free(from);
        free(to);
    }
}
