/* signature.h: AWS Signature Version 4. libcurl has one too, but its versions differ in how they
 * escape and sort a query. No I/O. Thread: any. */
#ifndef SKYLARK_OBJECT_STORE_S3_SIGNATURE_H
#define SKYLARK_OBJECT_STORE_S3_SIGNATURE_H

#include "object_store/s3/credentials.h"

enum { S3_SIGNATURE_DIGITS = 64 };

struct s3_signing {
    const struct s3_credentials *credentials;
    const char *region, *method;
    struct slice path, query; /* Escaped, and the query sorted. */
    const char *payload_hash;
    int64_t time_s;
    bool is_google;          /* Uses the names of GCS, which refuses x-amz beside x-goog headers. */
    const char *last_header; /* NULL, or a "name:value" that sorts after those of the signature. */
};

/* Appends the text with percent escapes. */
void s3_escape(struct slice text, bool keeps_slashes, struct buf *out);

/* Appends "name:value" and a NUL. */
void s3_add_header(struct buf *headers, const char *name, struct slice value);

/* Signs all headers, and adds those of the signature. Their names must be in lower case, sorted,
 * and before "x-amz-content-sha256". The last header ends with the signature's digits. */
void s3_sign(const struct s3_signing *signing, struct buf *headers);

#endif
