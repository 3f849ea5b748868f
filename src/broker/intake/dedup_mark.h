/* dedup_mark.h: tells a producer's own DEDUP_ID from one that a consumer has copied.
 *
 * Each stored DEDUP_ID gets a mark beside it, on any topic. Clients take the mark for a user's
 * property, so a consumer that sends the properties on sends the mark too. Its value is the id's
 * hash in 16 hexadecimal digits, and then 'p' if the producer set the id, or 'c' if it was copied.
 * No I/O. Thread: any.
 */
#ifndef SKYLARK_BROKER_INTAKE_DEDUP_MARK_H
#define SKYLARK_BROKER_INTAKE_DEDUP_MARK_H

#include "base/buf.h"
#include "base/pin.h"

/* Returns whether the DEDUP_ID of a send request, or else of a record, is another message's. */
bool dedup_mark_is_copied(struct slice mark, struct slice id, bool is_request);
/* Turns a request's properties into a record's. They stay as they are without a DEDUP_ID, and
 * within 1 KiB of their size limit. */
void dedup_mark_put(struct buf *properties);
/* Appends a well-formed batch body with each message marked. */
void dedup_mark_put_batch(struct slice body, struct buf *out);
/* Replaces whole records on their way to a consumer by a marked copy, if any of them lacks its
 * mark. That happens if another broker stored it, or if it was too large. */
void dedup_mark_records(struct pinned *records);

#endif
