/* file_identity.h: tells a file from its copies. Thread: any; it blocks. */
#ifndef SKYLARK_OS_FILE_IDENTITY_H
#define SKYLARK_OS_FILE_IDENTITY_H

#include "os/file.h"

/* It survives a rename, a remount and a snapshot of the disk. A field is 0 if the file system does
 * not have it. */
struct file_identity {
    uint64_t inode, birth_ns;
};

/* Opens the file in that mode, and closes it again. Errors: NOT_FOUND, IO, DISK_FULL. */
err_t file_identity_read(struct fs *fs, const char *path, enum file_mode mode,
                         struct file_identity *out) MUST_CHECK;
/* Compares the birth times only if both are known, because that depends on the kernel too. */
bool file_identity_eq(struct file_identity a, struct file_identity b);

#endif
