/* source.h: finds where credentials come from, in the variables and files of the AWS CLI and in its
 * order. Reads small local files, and makes no request. Thread: any. */
#ifndef SKYLARK_OBJECT_STORE_S3_CREDENTIALS_SOURCE_H
#define SKYLARK_OBJECT_STORE_S3_CREDENTIALS_SOURCE_H

#include "object_store/s3/credentials.h"
#include "os/file.h"

enum s3_source_kind {
    S3_SOURCE_KEYS,
    S3_SOURCE_WEB_IDENTITY,
    S3_SOURCE_PROCESS,
    S3_SOURCE_CONTAINER
};

/* Starts as zeros. A text that is not empty ends with a NUL, except for `form`. */
struct s3_source {
    enum s3_source_kind kind;
    struct buf target; /* A URL, or the words of a command. */
    struct buf token_path;
    struct buf form; /* The request to STS, up to the token. */
};

/* Fills `source`, which needs s3_source_done() also after an error, and for S3_SOURCE_KEYS sets
 * `out_keys`. STS is asked in `region` if AWS's settings name none. */
err_t s3_source_find(struct fs *fs, const char *region, struct s3_source *source,
                     struct s3_credentials *out_keys) MUST_CHECK;
bool s3_source_eq(const struct s3_source *a, const struct s3_source *b);
void s3_source_done(struct s3_source *source);

/* Appends the region of the environment or the profile, if they have one. */
void s3_region_load(struct fs *fs, struct buf *out);

#endif
