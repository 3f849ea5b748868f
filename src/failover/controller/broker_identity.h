/* broker_identity.h: the replica id that a controller has assigned, in Apache RocketMQ's files.
 *
 * PATH holds `cluster#broker#id`. While the id is only applied for, PATH-temp holds
 * `cluster#broker#id#check code`. The functions with `fs` block. Thread: any.
 */
#ifndef SKYLARK_FAILOVER_BROKER_IDENTITY_H
#define SKYLARK_FAILOVER_BROKER_IDENTITY_H

#include "base/buf.h"
#include "os/file.h"

enum { CHECK_CODE_TEXT = 384 };

struct broker_identity {
    struct slice cluster, name;       /* Borrowed, and set by the caller. */
    int64_t id;                       /* -1: none */
    char check_code[CHECK_CODE_TEXT]; /* Empty once the controller has granted the id. */
};

/* Reads the text of either file. Errors: CORRUPT; CONFIG if it is another group's. */
err_t broker_identity_decode(struct slice text, bool is_temporary,
                             struct broker_identity *identity) MUST_CHECK;

/* Appends the text of the file that fits the identity. */
void broker_identity_encode(const struct broker_identity *identity, struct buf *out);

/* Reads whichever file exists; without one the id is -1. Errors: CORRUPT, CONFIG, IO. */
err_t broker_identity_load(struct fs *fs, const char *path,
                           struct broker_identity *identity) MUST_CHECK;

/* Writes the file that fits the identity, durably. Errors: IO, DISK_FULL. */
err_t broker_identity_save(struct fs *fs, const char *path,
                           const struct broker_identity *identity) MUST_CHECK;

#endif
