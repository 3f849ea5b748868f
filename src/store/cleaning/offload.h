/* offload.h: decides which log files move to the tier, and which of them may then be deleted.
 *
 * A file is uploaded once its store times are older than fileReservedTime, or the disk is above
 * diskMaxUsedSpaceRatio. It is deleted after its commit: in the hours of deleteWhen, or at once if
 * the disk is that full. Thread: the store's loop, unless a comment says otherwise.
 */
#ifndef SKYLARK_STORE_CLEANING_OFFLOAD_H
#define SKYLARK_STORE_CLEANING_OFFLOAD_H

#include "store/store.h"

struct offload;

/* `directory` is NULL or empty unless the tier is one. */
struct offload *offload_new(struct store *s, const char *directory);
void offload_stop(struct offload *o);
bool offload_is_idle(const struct offload *o);
void offload_free(struct offload *o);

/* Begins a round of cleaning. Files that end after `limit` are needed locally. */
void offload_prepare(struct offload *o, int64_t limit);

/* Returns the end of the files that are older than fileReservedTime. Thread: worker. */
int64_t offload_find_old_end(struct offload *o);

/* Returns the end of the files that may be deleted now, unless a message holds them. Call it after
 * offload_find_old_end() and holds_resolve(). Thread: worker. */
int64_t offload_choose(struct offload *o, bool ignores_holds);

/* Ends the round. Returns whether files that are due to go wait for the tier or the backup. */
bool offload_apply(struct offload *o);

#endif
