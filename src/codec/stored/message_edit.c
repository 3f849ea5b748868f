#include "codec/stored/message_edit.h"

#include "codec/bytes/compress.h"
#include "codec/dedup.h"
#include "codec/stored/properties.h"
#include "codec/stored/reserved_properties.h"

static bool has_separator(struct slice text)
{
    return text.n &&
           (memchr(text.p, PROPERTY_NAME_END, text.n) || memchr(text.p, PROPERTY_END, text.n));
}

err_t message_edit_put(struct buf *changes, struct slice name, struct slice value)
{
    if (has_separator(name) || has_separator(value))
        return err_new(ERR_USAGE, "tags, keys and properties must not contain the bytes 1 and 2");
    buf_put_slice(changes, name);
    buf_put_u8(changes, PROPERTY_NAME_END);
    buf_put_u8(changes, '=');
    buf_put_slice(changes, value);
    buf_put_u8(changes, PROPERTY_END);
    return NULL;
}

static bool is_editable(struct slice name)
{
    static const char *const own_starts[] = {"__", "DLQ_", "INNER_", "SKYLARK_", "TRAN_"};
    for (size_t i = 0; i < sizeof own_starts / sizeof *own_starts; i++) {
        if (slice_starts(name, slice_text(own_starts[i]))) return false;
    }
    if (slice_eq(name, SLICE("TAGS")) || slice_eq(name, SLICE("KEYS"))) return true;
    return !property_is_reserved(name) && !slice_eq(name, SLICE(PROPERTY_DEDUP_ID));
}

err_t message_edit_check(const struct message_edit *edit)
{
    struct slice rest = edit->changes, name, value, later;
    for (int count = 1; properties_next(&rest, &name, &value); count++) {
        if (count > EDIT_CHANGES_MAX || edit->changes.n > EDIT_PROPERTIES_BYTES)
            return err_new(ERR_USAGE, "an edit changes at most %d properties, of %d bytes together",
                           EDIT_CHANGES_MAX, EDIT_PROPERTIES_BYTES);
        if (!is_editable(name))
            return err_new(ERR_USAGE, "the system property %.*s cannot be edited", SLICE_ARG(name));
        if (value.p[0] != '=' || properties_find(rest, name, &later))
            return err_new(ERR_USAGE, "the property %.*s needs exactly one new value",
                           SLICE_ARG(name));
    }
    return NULL;
}

err_t message_edit_decode(struct slice bytes, struct message_edit *out)
{
    struct message entry = {0};
    bool is_broken = false;
    if (!batch_next(&bytes, &entry, &is_broken) || bytes.n)
        return err_new(ERR_USAGE, "the request's body is not one edit");
    struct message_edit edit = {entry.body, entry.properties};
    err_t e = message_edit_check(&edit);
    if (!e) *out = edit;
    return e;
}

err_t message_edit_apply(const struct message_edit *edit, struct message *message, struct buf *text)
{
    struct slice dropped[EDIT_CHANGES_MAX + 2] = {SLICE("__CRC32#")}, name, value;
    size_t count = 1;
    if (edit->body.n) dropped[count++] = PROPERTY_EMPTY_BODY;
    for (struct slice rest = edit->changes; properties_next(&rest, &name, &value);) {
        dropped[count++] = name;
        properties_put(text, name, slice_skip(value, 1));
    }
    for (struct slice rest = message->properties; properties_next(&rest, &name, &value);) {
        size_t at = 0;
        while (at < count && !slice_eq(dropped[at], name))
            at++;
        if (at == count) properties_put(text, name, value);
    }
    if (text->n > EDIT_PROPERTIES_BYTES && text->n > message->properties.n + 1)
        return err_new(ERR_MESSAGE_ILLEGAL, "the edited properties exceed %d bytes",
                       EDIT_PROPERTIES_BYTES);
    message->properties = buf_slice(text);
    if (!edit->body.n) return NULL;
    message->body = edit->body;
    message->sys_flag &= ~(SYS_FLAG_COMPRESSED | SYS_FLAG_COMPRESSION_MASK);
    return NULL;
}
