#include "base/shell_word.h"

#include "base/byte_scan.h"
#include "base/utf8.h"

#include <ctype.h>

/* Control characters, and those that reorder or break the line that shows them. */
static bool is_unsafe(uint32_t c)
{
    return c < 0x20 || (c >= 0x7f && c <= 0x9f) || c == 0x61c || (c >= 0x200b && c <= 0x200f) ||
           (c >= 0x2028 && c <= 0x202e) || (c >= 0x2066 && c <= 0x2069) || c == 0xfeff;
}

/* Returns the length of the start of `text` that can stand between single quotes. */
static size_t quotable_length(struct slice text)
{
    size_t length = scan_ascii(text, ' ', '\'', 0x7f), n;
    uint32_t c;
    while ((n = utf8_decode(slice_skip(text, length), &c)) && c != '\'' && !is_unsafe(c)) {
        length += n;
    }
    return length;
}

static bool is_plain(struct slice word)
{
    for (size_t i = 0; i < word.n; i++) {
        if (word.p[i] >= 0x80 || !(isalnum(word.p[i]) || strchr("%+,-./:@_", word.p[i])))
            return false;
    }
    return word.n > 0;
}

/* Not every sh has $'...'. A command substitution drops a final newline, so that one is taken from
 * the default IFS: space, tab, newline. */
static void put_special_byte(struct buf *out, uint8_t c)
{
    if (c == '\'')
        buf_put_text(out, "\\'");
    else if (c == '\n')
        buf_put_text(out, "\"${IFS#??}\"");
    else
        buf_printf(out, "\"$(printf '\\%03o')\"", c);
}

void shell_word_put(struct buf *out, struct slice word)
{
    if (is_plain(word) || !word.n) {
        buf_put_slice(out, word.n ? word : SLICE("''"));
        return;
    }
    while (word.n) {
        size_t n = quotable_length(word);
        if (n) {
            buf_put_u8(out, '\'');
            buf_put(out, word.p, n);
            buf_put_u8(out, '\'');
        } else {
            put_special_byte(out, word.p[0]);
        }
        word = slice_skip(word, n ? n : 1);
    }
}
