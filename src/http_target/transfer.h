/* transfer.h: one request as a libcurl easy handle, and its response. Thread: the engine's. */
#ifndef SKYLARK_WEBHOOK_TRANSFER_H
#define SKYLARK_WEBHOOK_TRANSFER_H

#include "http_target/allow_list.h"
#include "http_target/engine.h"
#include "http_target/request.h"

struct transfer_settings {
    const struct allow_list *allowed;
    const char *trust_path; /* NULL: the system's CA certificates. */
};

struct transfer {
    const struct transfer_settings *settings;
    struct request_copy request;
    struct engine_job job;
    size_t header_bytes, body_bytes;
    int status; /* Set once the final response's headers are complete. */
    int64_t retry_after_ms;
};

/* The engine's `open` for a transfer whose `settings` and `request` are set. Signs the request.
 * Errors: REFUSED, INTERNAL. */
err_t transfer_open(struct engine_job *job, const struct resolved *found,
                    int64_t timeout_ms) MUST_CHECK;
/* Returns the outcome of a transfer that libcurl ended with `code`. The caller owns its error. */
struct webhook_result transfer_result(const struct transfer *transfer, CURLcode code);

#endif
