#include "broker/definitions/copy_format.h"

#include "base/cursor.h"
#include "codec/bytes/crc.h"

void copy_put_entry(struct buf *out, struct copy_entry entry)
{
    buf_put_u8(out, (uint8_t)entry.type);
    buf_put_counted(out, entry.key);
    buf_put_counted(out, entry.value);
}

void copy_seal(struct buf *out)
{
    if (out->n) buf_put_be32(out, crc_of(buf_slice(out)));
}

err_t copy_unseal(struct slice file, struct buf *out)
{
    struct slice entries = {file.p, file.n > sizeof(uint32_t) ? file.n - sizeof(uint32_t) : 0};
    if (!entries.n || crc_of(entries) != get_be32(file.p + entries.n)) {
        return err_new(ERR_CORRUPT, "the checksum is wrong");
    }
    struct copy_entry entry;
    for (struct slice rest = entries; rest.n;) {
        if (!copy_next_entry(&rest, &entry)) return err_new(ERR_CORRUPT, "an entry is truncated");
    }
    buf_put_slice(out, entries);
    return NULL;
}

bool copy_next_entry(struct slice *entries, struct copy_entry *out)
{
    struct cursor c = {*entries};
    struct copy_entry entry = {.type = cursor_u8(&c)};
    entry.key = cursor_counted(&c);
    entry.value = cursor_counted(&c);
    if (c.failed) return false;
    *entries = c.rest;
    *out = entry;
    return true;
}
