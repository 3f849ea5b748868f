/* exchange.h: one signed request to S3 and its response. Thread: the engine's. */
#ifndef SKYLARK_OBJECT_STORE_S3_EXCHANGE_H
#define SKYLARK_OBJECT_STORE_S3_EXCHANGE_H

#include "http_target/engine.h"
#include "object_store/s3/bucket.h"
#include "object_store/s3/probe.h"
#include "object_store/s3/reply.h"

struct s3_exchange {
    struct engine_job job;
    struct s3_bucket *bucket;
    const struct s3_address *address;
    struct s3_dialect dialect;
    struct s3_reply reply; /* Its `call` says what to request. */
    struct buf token;      /* Continues a listing. */
    int sends;
};

/* The engine's `open`. */
err_t s3_exchange_open(struct engine_job *job, const struct resolved *found,
                       int64_t timeout_ms) MUST_CHECK;
/* Returns the outcome of an exchange that libcurl has ended with `code`. */
err_t s3_exchange_result(struct s3_exchange *exchange, CURLcode code) MUST_CHECK;

#endif
