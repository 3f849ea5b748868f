#include "base/byte_scan.h"
#include "kit/test.h"

TEST(byte_scan, stops_at_each_kind_of_byte_at_each_place)
{
    static const uint8_t stops[] = {0, 0x1f, '"', '\\', 0x80, 0xff};
    uint8_t text[40];
    for (size_t at = 0; at < sizeof text; at++) {
        for (size_t i = 0; i < sizeof stops; i++) {
            memset(text, i % 2 ? ' ' : 0x7f, sizeof text);
            text[at] = text[sizeof text - 1] = stops[i];
            EXPECT_EQ(scan_ascii(slice_of(text, sizeof text), ' ', '"', '\\'), at);
            EXPECT_EQ(scan_ascii(slice_of(text, at), ' ', '"', '\\'), at);
        }
    }
}
