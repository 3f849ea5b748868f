/* repack.h: turns what a manifest still keeps of a segment into a new, smaller one.
 *
 * The owner downloads and uploads one object at a time, as `stage` asks. Memory: one old index with
 * a list of its live entries, one data object, and `limits.table_bytes` of records. No I/O.
 * Thread: any, one at a time.
 */
#ifndef SKYLARK_STORE_TIER_REPACK_H
#define SKYLARK_STORE_TIER_REPACK_H

#include "store/tier/manifest/manifest.h"
#include "store/tier/segment/part.h"

enum repack_stage { REPACK_READS, REPACK_WRITES, REPACK_IS_DONE };

struct repack_rule {
    bool keeps_records; /* False: its entries stay only for the records of other topics. */
    uint8_t retention_class;
};

struct repack {
    enum repack_stage stage;
    uint32_t object;            /* Of the old segment to read, or of the new one to write. */
    struct tier_segment result; /* When it is done; without an id. */

    const struct manifest *manifest;
    const struct tier_segment *old;
    struct repack_rule *rules; /* One for each topic. The owner fills them in. */
    struct buf table;
    uint32_t read_indexes;
    struct buf items;   /* The live entries of the last index, in log order. */
    size_t first, end;  /* Those of the part. */
    struct buf records; /* Their bytes. */
    struct part part;
    struct share_list shares;
    struct buf data_bytes; /* of int64_t */
    struct tier_commit commit;
};

/* Borrows the manifest. */
void repack_init(struct repack *r, const struct manifest *m, const struct tier_segment *old,
                 struct part_limits limits);
/* Also accepts zeros. */
void repack_done(struct repack *r);
/* Takes the plain bytes of `object`, and may change them. Errors: CORRUPT. */
err_t repack_read(struct repack *r, struct buf *plain) MUST_CHECK;
/* Replaces the content of `out` with `object`, sealed for that key. Errors: CORRUPT. */
err_t repack_write(struct repack *r, const struct seal_keys *keys, const char *key,
                   struct buf *out) MUST_CHECK;

#endif
