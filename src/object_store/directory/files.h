/* files.h: objects as files below a directory. All functions block. Thread: any. */
#ifndef SKYLARK_OBJECT_STORE_DIRECTORY_FILES_H
#define SKYLARK_OBJECT_STORE_DIRECTORY_FILES_H

#include "object_store/object_store.h"

#include <stdatomic.h>

enum { OBJECT_ROOT_BYTES = 2048 };

struct object_files {
    struct fs *fs;
    char root[OBJECT_ROOT_BYTES], home[OBJECT_ROOT_BYTES];
    atomic_bool is_in_use; /* The marker was seen, and `home` records that. */
};

/* Copies a part of the body of a PUT. Returns false if the call was given up. */
typedef bool object_body_reader(void *ctx, size_t offset, size_t size, uint8_t *out);

/* Does no I/O. Errors: CONFIG. */
err_t object_files_init(struct object_files *files, const struct object_store_options *options,
                        struct fs *fs) MUST_CHECK;

/* Refuses a directory that is not in use yet and has a Java broker's tier. Errors: CONFIG. */
err_t object_files_check(struct object_files *files) MUST_CHECK;

/* Carries out a valid call, of whose body it uses only the size. */
err_t object_files_serve(struct object_files *files, struct object_call *call,
                         object_body_reader *read_body, void *ctx) MUST_CHECK;

#endif
