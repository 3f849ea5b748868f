/* json_value.c: looks into a JSON tree, and writes it. */
#include "event/json_value.h"

#include "base/utf8.h"

const struct json_value *json_value_member(const struct json_value *object, struct slice name)
{
    if (!object || object->type != JSON_OBJECT) return NULL;
    const struct json_value *found = NULL;
    for (const struct json_value *member = object->first; member; member = member->next)
        if (slice_eq(member->name, name)) found = member;
    return found;
}

static void put_escape(uint8_t c, struct buf *out)
{
    static const char values[] = "\"\\\n\r\t", names[] = "\"\\nrt", digits[] = "0123456789abcdef";
    const char *value = memchr(values, c, sizeof values - 1);
    if (value)
        buf_put(out, (char[]){'\\', names[value - values]}, 2);
    else if (c >= 0x80)
        buf_put_text(out, "\xEF\xBF\xBD");
    else
        buf_put(out, (char[]){'\\', 'u', '0', '0', digits[c >> 4], digits[c & 15]}, 6);
}

/* Returns the length of the character at `at` if it needs no escape; else 0. */
static size_t plain_length(struct slice text, size_t at)
{
    uint8_t c = text.p[at];
    uint32_t code_point;
    if (c >= 0x80) return utf8_decode(slice_skip(text, at), &code_point);
    return c >= 0x20 && c != '"' && c != '\\';
}

void json_escape(struct slice text, struct buf *out)
{
    size_t start = 0;
    for (size_t at = 0; at < text.n;) {
        size_t n = plain_length(text, at);
        at += n;
        if (n) continue;
        buf_put(out, text.p + start, at - start);
        put_escape(text.p[at], out);
        start = ++at;
    }
    buf_put_slice(out, slice_skip(text, start));
}

void json_quote(struct slice text, struct buf *out)
{
    buf_put_u8(out, '"');
    json_escape(text, out);
    buf_put_u8(out, '"');
}

static void write_children(const struct json_value *parent, struct buf *out)
{
    bool is_object = parent->type == JSON_OBJECT;
    buf_put_u8(out, is_object ? '{' : '[');
    for (const struct json_value *child = parent->first; child; child = child->next) {
        if (child != parent->first) buf_put_u8(out, ',');
        if (is_object) {
            json_quote(child->name, out);
            buf_put_u8(out, ':');
        }
        json_value_write(child, out);
    }
    buf_put_u8(out, is_object ? '}' : ']');
}

void json_value_write(const struct json_value *value, struct buf *out)
{
    if (json_is_container(value))
        write_children(value, out);
    else if (value->type == JSON_TEXT)
        json_quote(value->text, out);
    else
        buf_put_slice(out, value->text);
}

void json_value_write_text(const struct json_value *value, struct buf *out)
{
    if (json_is_container(value))
        write_children(value, out);
    else
        buf_put_slice(out, value->text);
}
