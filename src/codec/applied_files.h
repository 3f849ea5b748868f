/* applied_files.h: the record of what definitions files stated when they were last applied without
 * an operator (docs/internals/protocol/applied-files.md). Thread: any. */
#ifndef SKYLARK_CODEC_APPLIED_FILES_H
#define SKYLARK_CODEC_APPLIED_FILES_H

#include "base/buf.h"

enum { APPLIED_SOURCES_MAX = 1000, APPLIED_PARTS_MAX = 200000 };

/* The remark with which a broker refuses a revision that is not above its own. */
#define APPLIED_CONFLICT "the record of applied files has changed since it was read"

/* The start of a SHA-256 hash. */
struct applied_hash {
    uint8_t bytes[8];
};

/* A server or a job that applies a file, and the digest of its last one. */
struct applied_source {
    struct applied_hash name, file;
};

/* One value that a file stated. */
struct applied_part {
    struct applied_hash item, name, value, file;
};

struct applied_files {
    uint64_t revision;
    const struct applied_source *sources; /* The latest first. */
    size_t source_count;
    const struct applied_part *parts; /* In bytewise order. */
    size_t part_count;
};

/* The result borrows from `bytes`. No bytes are an empty record. Errors: BODY. */
err_t applied_files_decode(struct slice bytes, struct applied_files *out) MUST_CHECK;
void applied_files_encode(const struct applied_files *record, struct buf *out);

#endif
