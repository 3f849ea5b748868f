/* reply.h: turns the response of an S3 server into the outcome of a call. No I/O. Thread: any. */
#ifndef SKYLARK_OBJECT_STORE_S3_REPLY_H
#define SKYLARK_OBJECT_STORE_S3_REPLY_H

#include "object_store/object_store.h"

enum { S3_PRECONDITION_FAILED = 412 };

/* Starts as zeros, but for `call`, whose results it sets. */
struct s3_reply {
    struct object_call *call;
    int status;
    bool has_range, confirms_crc, is_too_large;
    bool is_rejected;           /* The server would refuse the same request again. */
    bool wants_host_style;      /* It refuses a bucket in the path. */
    struct buf secrets;         /* Of the request, separated by zero bytes. No error shows them. */
    struct buf request_id;      /* From a header. */
    int64_t first, last, total; /* Of Content-Range; all -1 if it cannot be read. */
    size_t header_bytes;
    struct buf text;       /* A body that is no object. */
    struct buf next_token; /* Set if a listing has no key yet, and must go on with this. */
};

/* Both return false if the response is too large. `status` must be set first. */
bool s3_reply_add_header(struct s3_reply *reply, struct slice line);
bool s3_reply_add_body(struct s3_reply *reply, struct slice bytes);

/* Judges the complete response. Errors: NOT_FOUND, NETWORK. */
err_t s3_reply_finish(struct s3_reply *reply) MUST_CHECK;
void s3_reply_done(struct s3_reply *reply);

/* Returns the content of the first such element; `p` is NULL if there is none. */
struct slice s3_xml_element(struct slice text, const char *name);

#endif
