/* profile.h: the syntax of the AWS credentials and config files. No I/O. Thread: any. */
#ifndef SKYLARK_OBJECT_STORE_S3_CREDENTIALS_PROFILE_H
#define SKYLARK_OBJECT_STORE_S3_CREDENTIALS_PROFILE_H

#include "base/buf.h"

/* Returns a setting of "[NAME]" or "[profile NAME]", which inherit from "[DEFAULT]", or nothing. */
struct slice s3_profile_value(struct slice text, const char *profile, const char *setting);

bool s3_profile_exists(struct slice text, const char *profile);

/* Appends the first few profiles, each as " [NAME]". */
void s3_profile_list(struct slice text, struct buf *out);

/* Splits a command at blanks, with a shell's quotes and backslashes, and appends each word and a
 * NUL. Returns false if a quote stays open, or there is no word. */
bool s3_split_command(struct slice command, struct buf *words);

#endif
