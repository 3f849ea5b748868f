/* key_probe.h: finds out whether the keys open what a broker group has in the bucket. It only
 * reads. Thread: the loop of the source. */
#ifndef SKYLARK_BACKUP_KEY_PROBE_H
#define SKYLARK_BACKUP_KEY_PROBE_H

#include "backup/backup.h"

/* Runs once, in a later turn. Takes e: CONFIG if a key is missing, NOT_AVAILABLE. */
typedef void key_probe_done(void *ctx, err_t e);

/* Tries the newest point and the newest manifest of each lineage that has not been replaced. Damage
 * is no error. The source may have no keys. Errors: CONFIG. */
err_t key_probe_start(const struct backup_source *source, key_probe_done *done,
                      void *ctx) MUST_CHECK;

#endif
