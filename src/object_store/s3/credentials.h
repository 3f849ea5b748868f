/* credentials.h: finds S3 credentials and the region where the AWS tools keep them. Thread: any. */
#ifndef SKYLARK_OBJECT_STORE_S3_CREDENTIALS_H
#define SKYLARK_OBJECT_STORE_S3_CREDENTIALS_H

#include "base/buf.h"
#include "os/file.h"

enum { S3_KEY_BYTES = 256, S3_TOKEN_BYTES = 8192, S3_REGION_BYTES = 64 };

struct s3_credentials {
    char access_key[S3_KEY_BYTES], secret_key[S3_KEY_BYTES], token[S3_TOKEN_BYTES];
};

/* Checks and copies the texts; the token may be empty. Errors: CONFIG. */
err_t s3_credentials_set(struct slice access_key, struct slice secret_key, struct slice token,
                         struct s3_credentials *out) MUST_CHECK;

/* Takes the first of: the environment, the credentials file, the config file. Blocks. */
err_t s3_credentials_load(struct fs *fs, struct s3_credentials *out) MUST_CHECK;

/* Appends the region of the environment or the config file, if they have one. Blocks. */
void s3_region_load(struct fs *fs, struct buf *out);

/* Returns a setting of "[NAME]" or "[profile NAME]" in the text of such a file, or nothing. */
struct slice s3_profile_value(struct slice text, const char *profile, const char *setting);

#endif
