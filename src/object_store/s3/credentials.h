/* credentials.h: S3 credentials, and the documents in which they arrive. No I/O. Thread: any. */
#ifndef SKYLARK_OBJECT_STORE_S3_CREDENTIALS_H
#define SKYLARK_OBJECT_STORE_S3_CREDENTIALS_H

#include "base/buf.h"

enum { S3_KEY_BYTES = 256, S3_TOKEN_BYTES = 8192, S3_REGION_BYTES = 64 };

struct s3_credentials {
    char access_key[S3_KEY_BYTES], secret_key[S3_KEY_BYTES], token[S3_TOKEN_BYTES];
    int64_t expiry_s; /* Since 1970; INT64_MAX if none is known. */
};

/* Checks and copies the texts; the token may be empty. Errors: CONFIG. */
err_t s3_credentials_set(struct slice access_key, struct slice secret_key, struct slice token,
                         struct s3_credentials *out) MUST_CHECK;

/* Reads the reply of a container URL, or with `needs_version` the output of a credential_process.
 * Errors: CONFIG. */
err_t s3_credentials_parse_json(struct slice text, bool needs_version,
                                struct s3_credentials *out) MUST_CHECK;

/* Reads the reply to AssumeRoleWithWebIdentity. Errors: CONFIG. */
err_t s3_credentials_parse_sts(struct slice text, struct s3_credentials *out) MUST_CHECK;

/* Describes a reply other than 200. It quotes only an error code, as the rest may echo a token. */
err_t s3_credentials_refusal(int status, struct slice text) MUST_CHECK;

#endif
