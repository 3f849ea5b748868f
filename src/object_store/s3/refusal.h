/* refusal.h: the text of an error that an S3 server has sent. No I/O. Thread: any. */
#ifndef SKYLARK_OBJECT_STORE_S3_REFUSAL_H
#define SKYLARK_OBJECT_STORE_S3_REFUSAL_H

#include "base/buf.h"

struct s3_refusal {
    int status;
    struct slice code, message, request_id; /* As the server sent them. Each may be empty. */
    struct slice secrets;                   /* Separated by zero bytes. */
};

/* Returns a NETWORK error with the server's words and advice. The text is printable ASCII without
 * double quotes, backslashes and angle brackets. A secret, or any 8 bytes of one, becomes "***". */
err_t s3_refusal_error(const struct s3_refusal *refusal) MUST_CHECK;

#endif
