/* identity.h: the file that ties a store to one member of one group.
 *
 * It has one line: the member's token, and after it the group's id once the store has joined.
 * Thread: broker loop; the functions block.
 */
#ifndef SKYLARK_FAILOVER_IDENTITY_H
#define SKYLARK_FAILOVER_IDENTITY_H

#include "failover/record.h"
#include "os/file.h"

#define IDENTITY_FILE "replica-identity"

struct identity {
    char token[GROUP_TOKEN_TEXT];    /* Empty if there is no file. */
    char group_id[GROUP_TOKEN_TEXT]; /* Empty until the store has joined. */
};

/* Reads the file below the store's root. A missing file is no error. Errors: CORRUPT, IO. */
err_t identity_load(struct fs *fs, const char *root, struct identity *out) MUST_CHECK;

/* Replaces the file atomically and durably. Errors: IO, DISK_FULL. */
err_t identity_save(struct fs *fs, const char *root, const struct identity *identity) MUST_CHECK;

#endif
