/* fetch.h: asks STS, a container URL or a program for credentials, once. Thread: the provider's. */
#ifndef SKYLARK_OBJECT_STORE_S3_CREDENTIALS_FETCH_H
#define SKYLARK_OBJECT_STORE_S3_CREDENTIALS_FETCH_H

#include "object_store/s3/credentials/source.h"
#include "os/threads.h"

struct s3_fetch {
    struct fs *fs;
    struct s3_source source;
    int timeout_ms;
    struct monitor monitor;
    bool is_cancelled; /* Set it under the monitor's lock, and wake the monitor. */
};

/* Blocks. An error names the kind of source and no secret; `credentials` is undefined then. */
err_t s3_fetch_run(struct s3_fetch *fetch, struct s3_credentials *credentials) MUST_CHECK;

#endif
