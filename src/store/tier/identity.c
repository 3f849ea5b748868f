#include "store/tier/identity.h"

#include "base/cursor.h"
#include "codec/bytes/crc.h"
#include "store/log/segment.h"

#include <stdio.h>

enum { VERSION = 1, CRC_BYTES = 4, FILE_BYTES_MAX = 8192 };

static void encode(const struct tier_identity *identity, struct buf *out)
{
    buf_put_u8(out, VERSION);
    buf_put_u8(out, identity->is_forking);
    buf_put_u8(out, identity->fork.takes_over);
    buf_put_be64(out, identity->file.inode);
    buf_put_be64(out, identity->file.birth_ns);
    buf_put_be64(out, identity->record_id);
    buf_put_be64(out, (uint64_t)identity->fork.lineage);
    for (size_t i = 0; i < identity->source_count; i++) {
        buf_put_be64(out, identity->sources[i].lineage);
        buf_put_be64(out, (uint64_t)identity->sources[i].owned_up_to);
    }
    buf_put_be32(out, crc_of(buf_slice(out)));
}

bool tier_identity_decode(struct slice bytes, struct tier_identity *out)
{
    struct cursor c = {bytes};
    struct tier_identity identity = {0};
    if (cursor_u8(&c) != VERSION) return false;
    identity.is_forking = cursor_u8(&c);
    identity.fork.takes_over = cursor_u8(&c);
    identity.file.inode = cursor_number(&c, 8);
    identity.file.birth_ns = cursor_number(&c, 8);
    identity.record_id = cursor_number(&c, 8);
    identity.fork.lineage = cursor_i64(&c);
    while (!c.failed && c.rest.n > CRC_BYTES && identity.source_count <= MANIFEST_ANCESTORS_MAX) {
        struct ancestor *source = &identity.sources[identity.source_count++];
        source->lineage = cursor_number(&c, 8);
        source->owned_up_to = cursor_i64(&c);
    }
    uint32_t crc = cursor_u32(&c);
    if (c.failed || c.rest.n || crc != crc_of(slice_of(bytes.p, bytes.n - CRC_BYTES))) return false;
    *out = identity;
    return true;
}

err_t tier_identity_load(struct fs *fs, const char *root, struct tier_identity *out,
                         bool *out_is_copied)
{
    char path[PATH_BYTES];
    struct file_identity actual;
    struct buf bytes = BUF_EMPTY;
    snprintf(path, sizeof path, "%s/" TIER_IDENTITY_FILE, root);
    err_t e = file_identity_read(fs, path, FILE_READ, &actual);
    if (!e) e = fs_read_file(fs, path, FILE_BYTES_MAX, &bytes);
    if (!e) {
        *out = (struct tier_identity){0};
        *out_is_copied =
            !tier_identity_decode(buf_slice(&bytes), out) || !file_identity_eq(out->file, actual);
    }
    buf_done(&bytes);
    return e;
}

/* fs_put_file() fills the file PATH.tmp and renames it, so that file's identity is the new one. */
err_t tier_identity_save(struct fs *fs, const char *root, struct tier_identity *identity)
{
    char path[PATH_BYTES];
    struct buf bytes = BUF_EMPTY;
    snprintf(path, sizeof path, "%s/" TIER_IDENTITY_FILE ".tmp", root);
    err_t e = file_identity_read(fs, path, FILE_CREATE, &identity->file);
    if (e) return e;
    encode(identity, &bytes);
    snprintf(path, sizeof path, "%s/" TIER_IDENTITY_FILE, root);
    e = fs_put_file(fs, path, buf_slice(&bytes));
    buf_done(&bytes);
    return e;
}

static const char *const copy_texts[] = {
    [COPY_UNUSED] = "unused\n", [COPY_USED] = "used\n", [COPY_FOLLOWER] = "follower\n"};

/* An unknown text counts as the state that allows the least. */
err_t copy_state_load(struct fs *fs, const char *root, enum copy_state *out)
{
    char path[PATH_BYTES];
    struct buf text = BUF_EMPTY;
    snprintf(path, sizeof path, "%s/" COPY_FILE, root);
    err_t e = fs_read_file(fs, path, FILE_BYTES_MAX, &text);
    *out = e ? COPY_NONE : COPY_USED;
    for (enum copy_state state = COPY_UNUSED; !e && state <= COPY_FOLLOWER; state++)
        if (slice_eq(buf_slice(&text), slice_text(copy_texts[state]))) *out = state;
    buf_done(&text);
    if (err_code(e) != ERR_NOT_FOUND) return e;
    err_free(e);
    return NULL;
}

err_t copy_state_save(struct fs *fs, const char *root, enum copy_state state)
{
    char path[PATH_BYTES];
    snprintf(path, sizeof path, "%s/" COPY_FILE, root);
    if (state) return fs_put_file(fs, path, slice_text(copy_texts[state]));
    err_t e = fs_remove_for_good(fs, path);
    if (err_code(e) != ERR_NOT_FOUND) return e;
    err_free(e);
    return NULL;
}
