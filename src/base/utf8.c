#include "base/utf8.h"

#include "base/byte_scan.h"

static size_t encoded_length(uint32_t code_point)
{
    return code_point < 0x80 ? 1 : code_point < 0x800 ? 2 : code_point < 0x10000 ? 3 : 4;
}

size_t utf8_decode(struct slice text, uint32_t *out_code_point)
{
    if (!text.n) return 0;
    uint8_t lead = text.p[0];
    size_t length = lead < 0x80 ? 1 : lead < 0xC0 ? 0 : lead < 0xE0 ? 2 : lead < 0xF0 ? 3 : 4;
    if (!length || length > text.n || lead > 0xF4) return 0;
    uint32_t code_point = length == 1 ? lead : lead & (0x7FU >> length);
    for (size_t i = 1; i < length; i++) {
        if ((text.p[i] & 0xC0) != 0x80) return 0;
        code_point = code_point << 6 | (text.p[i] & 0x3F);
    }
    bool is_surrogate = code_point >= 0xD800 && code_point <= 0xDFFF;
    if (is_surrogate || code_point > 0x10FFFF || encoded_length(code_point) != length) return 0;
    *out_code_point = code_point;
    return length;
}

size_t utf8_encode(uint32_t code_point, uint8_t *out)
{
    static const uint8_t leads[] = {0, 0, 0xC0, 0xE0, 0xF0};
    size_t length = encoded_length(code_point);
    for (size_t i = length - 1; i > 0; i--) {
        out[i] = 0x80 | (code_point & 0x3F);
        code_point >>= 6;
    }
    out[0] = (uint8_t)(leads[length] | code_point);
    return length;
}

bool utf8_is_valid(struct slice text)
{
    uint32_t code_point;
    text = slice_skip(text, scan_ascii(text, 0, -1, -1));
    for (size_t length; (length = utf8_decode(text, &code_point));) {
        text = slice_skip(text, length);
    }
    return !text.n;
}

struct slice utf8_cut(struct slice text, size_t max_bytes)
{
    if (text.n <= max_bytes) return text;
    size_t n = max_bytes;
    while (n && max_bytes - n < UTF8_MAX_BYTES - 1 && (text.p[n] & 0xC0) == 0x80)
        n--;
    return slice_of(text.p, n);
}
