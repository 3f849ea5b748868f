/* provider.h: keeps the credentials of one bucket current.
 *
 * The AWS files are read again when they are a second old. Credentials that must be fetched get a
 * thread, which renews them after half of their remaining life, and at least every 15 minutes.
 * After a failure it pauses for 1 to 30 s, and the previous credentials serve until they expire.
 */
#ifndef SKYLARK_OBJECT_STORE_S3_CREDENTIALS_PROVIDER_H
#define SKYLARK_OBJECT_STORE_S3_CREDENTIALS_PROVIDER_H

#include "object_store/s3/credentials/source.h"

struct s3_provider;

/* Does no I/O. `timeout_ms` limits each fetch. */
struct s3_provider *s3_provider_new(struct fs *fs, int timeout_ms);

/* Waits only for the first fetch, before which the engine can have no transfer. Errors: CONFIG,
 * NETWORK, CLOSED. Thread: the bucket's engine. */
err_t s3_provider_get(struct s3_provider *provider, const char *region,
                      struct s3_credentials *out) MUST_CHECK;

/* Ends that wait and all fetching. NULL is fine. Thread: any. */
void s3_provider_cancel(struct s3_provider *provider);

/* The engine must have stopped. NULL is fine. */
void s3_provider_free(struct s3_provider *provider);

#endif
