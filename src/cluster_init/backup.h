/* backup.h: the cluster's bucket and its keys, as the options give them and the servers read them.
 */
#ifndef SKYLARK_CLUSTER_INIT_BACKUP_H
#define SKYLARK_CLUSTER_INIT_BACKUP_H

#include "base/buf.h"

enum { BACKUP_VALUE_BYTES = 256, BACKUP_FILE_MAX_BYTES = 1 << 20 };

enum backup_setting {
    BACKUP_ENDPOINT,
    BACKUP_BUCKET,
    BACKUP_REGION,
    BACKUP_ACCESS_KEY,
    BACKUP_SECRET_KEY,
    BACKUP_SETTINGS
};

/* An empty value is not set. Values need no escaping in a properties file. */
struct backup_settings {
    char values[BACKUP_SETTINGS][BACKUP_VALUE_BYTES];
};

/* What the command line asks for. */
struct backup_request {
    struct backup_settings settings;
    const char *credentials_file, *ca_file; /* Each may be NULL. */
    struct buf ca;
};

/* Returns whether the cluster has a backup. */
bool backup_is_on(const struct backup_settings *settings);
/* Sets one value. Errors: USAGE, which does not quote the value. */
err_t backup_settings_set(struct backup_settings *settings, enum backup_setting setting,
                          struct slice value) MUST_CHECK;
/* Reads the request's files. With a bucket and no file of credentials, it reads the variables of
 * the AWS CLI instead. The caller releases `request->ca`. Errors: USAGE, CONFIG, IO, NOT_FOUND. */
err_t backup_request_load(struct backup_request *request) MUST_CHECK;
/* Takes over the values that the request has. Errors: USAGE, if the result is incomplete. */
err_t backup_settings_update(struct backup_settings *settings,
                             const struct backup_request *request) MUST_CHECK;
/* Writes the values as lines of a server's configuration. */
void backup_settings_encode(const struct backup_settings *settings, struct buf *out);
/* Takes one such line. Returns false if it is no valid setting of the backup. */
bool backup_settings_decode(struct backup_settings *settings, struct slice key, struct slice value);

#endif
