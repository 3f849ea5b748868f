/* offset_changes.h: the consumer offsets that have changed since the text of their file was taken.
 *
 * The file can be large and is taken every few seconds. This list only grows in between, so its
 * delta costs what has changed. It also holds pending resets, which the file lacks. No I/O.
 */
#ifndef SKYLARK_BROKER_REPLICATED_OFFSET_CHANGES_H
#define SKYLARK_BROKER_REPLICATED_OFFSET_CHANGES_H

#include "meta/offsets.h"

/* Appends the changes since the last call of either function to `list`. */
void offset_changes_append(struct offsets *offsets, struct buf *list);

/* Starts an empty `list` for a text of the file that was taken just now. */
void offset_changes_restart(struct offsets *offsets, struct buf *list);

/* Applies a list to the offsets that were loaded from its file. Errors: CORRUPT. */
err_t offset_changes_apply(struct offsets *offsets, struct slice list) MUST_CHECK;

#endif
