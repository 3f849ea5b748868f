/* bucket.h: where a bucket is, and with which credentials it is reached. Thread: one at a time. */
#ifndef SKYLARK_OBJECT_STORE_S3_BUCKET_H
#define SKYLARK_OBJECT_STORE_S3_BUCKET_H

#include "http_target/url.h"
#include "object_store/object_store.h"
#include "object_store/s3/credentials/provider.h"

struct s3_address {
    struct url_target target;
    struct buf origin; /* Scheme, host and port. */
    struct buf path;   /* "/bucket", or empty in host style. */
};

struct s3_bucket {
    struct fs *fs;
    struct s3_address address;      /* As configured. */
    struct s3_address host_address; /* In host style, if `has_host_address`. */
    bool has_host_address;
    char region[S3_REGION_BYTES];
    char *ca_file;
    int64_t stall_ms;
    struct s3_credentials credentials;
    struct s3_provider *provider; /* NULL if the configuration has the keys. */
};

/* Reads small local files. It needs s3_bucket_done(), also after an error. Errors: CONFIG. */
err_t s3_bucket_init(struct s3_bucket *bucket, const struct object_store_options *options,
                     struct fs *fs) MUST_CHECK;
void s3_bucket_done(struct s3_bucket *bucket);

/* Brings `credentials` up to date; see s3_provider_get(). */
err_t s3_bucket_reload(struct s3_bucket *bucket) MUST_CHECK;

#endif
