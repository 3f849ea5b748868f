/* seal.h: protects the blocks of an object: AES-256-GCM with a key, else a CRC-32.
 *
 * A block describes itself, so a ranged read needs no other part of its object. It opens only under
 * the object name and position that sealed it. Nonces are random, so one name and position may be
 * sealed again with other bytes. Format: docs/internals/protocol/sealed-blocks.md.
 * Thread: any, but one at a time for each sealer.
 */
#ifndef SKYLARK_OBJECT_STORE_SEAL_H
#define SKYLARK_OBJECT_STORE_SEAL_H

#include "base/buf.h"
#include "os/file.h"

enum {
    SEAL_HEAD_BYTES = 20,
    SEAL_TAG_BYTES = 16,
    SEAL_OVERHEAD_BYTES = SEAL_HEAD_BYTES + SEAL_TAG_BYTES, /* With and without a key. */
    SEAL_KEY_BYTES = 32,
    SEAL_ID_BYTES = 7,
    SEAL_KEYS_MAX = 16,
};

/* A plain value, which may be copied. The first key encrypts, and all decrypt. */
struct seal_keys {
    size_t count;
    struct seal_key {
        uint8_t id[SEAL_ID_BYTES], secret[SEAL_KEY_BYTES];
    } keys[SEAL_KEYS_MAX];
};

/* Reads one key from each line: 32 bytes in hexadecimal or base64. Skips empty lines and those that
 * start with '#'. Errors: CONFIG, also if there is no key. */
err_t seal_keys_parse(struct slice text, struct seal_keys *out) MUST_CHECK;
/* Reads a key file. A NULL or empty path gives no keys. Blocks. Errors: CONFIG. */
err_t seal_keys_load(struct fs *fs, const char *path, struct seal_keys *out) MUST_CHECK;
void seal_keys_wipe(struct seal_keys *keys);

/* Seals or opens the blocks of one object. Its first block costs a few microseconds more. */
struct sealer;

/* Borrows `keys`, which may be NULL, and copies the object's name. */
struct sealer *sealer_new(const struct seal_keys *keys, const char *object_name);
/* NULL is fine. */
void sealer_free(struct sealer *sealer);

/* Appends one block: the joined parts and SEAL_OVERHEAD_BYTES. `position` is any number that the
 * reader knows too, such as the block's offset. The parts must not lie in `out`. */
void seal_block(struct sealer *sealer, uint64_t position, const struct slice *parts, size_t count,
                struct buf *out);

/* Verifies a block and decrypts it in place; `out` then points into it. After an error its bytes
 * are undefined. Errors, which name the object: CORRUPT; CONFIG if the block's key is missing. */
err_t seal_open(struct sealer *sealer, uint64_t position, uint8_t *block, size_t size,
                struct slice *out) MUST_CHECK;

/* As seal_open(), but unless `plain` is NULL, the size - SEAL_OVERHEAD_BYTES bytes go there. */
err_t seal_open_into(struct sealer *sealer, uint64_t position, uint8_t *block, size_t size,
                     uint8_t *plain) MUST_CHECK;

/* Finds the place in `keys` of the key that a block needs, from its first SEAL_OVERHEAD_BYTES. It
 * is SEAL_KEYS_MAX for an unencrypted block. Errors, which name the object: CONFIG, CORRUPT. */
err_t seal_find_key(const struct seal_keys *keys, const char *object_name, struct slice block,
                    size_t *out) MUST_CHECK;

/* seal_open() accepts unencrypted blocks, which anyone can forge. A reader of objects that are
 * always encrypted must check this too. */
bool seal_is_encrypted(struct slice block);

#endif
