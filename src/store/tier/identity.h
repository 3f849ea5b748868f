/* identity.h: TIER_IDENTITY_FILE and COPY_FILE. Thread: any; the functions with `fs` block. */
#ifndef SKYLARK_STORE_TIER_IDENTITY_H
#define SKYLARK_STORE_TIER_IDENTITY_H

#include "os/file_identity.h"
#include "store/copies.h"
#include "store/tier/manifest/manifest.h"

struct tier_identity {
    struct file_identity file;
    uint64_t record_id;
    struct store_fork fork; /* The latest one. */
    bool is_forking;        /* The local manifest may not have that lineage yet. */
    /* The original's lineages at the time of the copy, and what it owned of each. */
    struct ancestor sources[MANIFEST_ANCESTORS_MAX + 1];
    size_t source_count;
};

/* Returns false if the bytes are malformed. */
bool tier_identity_decode(struct slice bytes, struct tier_identity *out);
/* A malformed file gives zeros, and counts as copied. Errors: NOT_FOUND, IO. */
err_t tier_identity_load(struct fs *fs, const char *root, struct tier_identity *out,
                         bool *out_is_copied) MUST_CHECK;
/* Replaces the file atomically and durably, and sets identity->file. Errors: IO, DISK_FULL. */
err_t tier_identity_save(struct fs *fs, const char *root,
                         struct tier_identity *identity) MUST_CHECK;
/* Errors: IO, DISK_FULL. */
err_t copy_state_save(struct fs *fs, const char *root, enum copy_state state) MUST_CHECK;

#endif
