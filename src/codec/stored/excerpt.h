/* excerpt.h: a record with only the start of its body, for tools that show messages.
 *
 * An excerpt is the body's full length as i32, then the record with its two lengths corrected. The
 * checksum stays that of the full body. Thread: any.
 */
#ifndef SKYLARK_CODEC_EXCERPT_H
#define SKYLARK_CODEC_EXCERPT_H

#include "base/buf.h"
#include "codec/message.h"

/* Appends an excerpt with at most `body_bytes` of the body. `m` was read from `record`. */
void excerpt_put(struct buf *out, struct slice record, const struct message *m, size_t body_bytes);

/* Takes the first excerpt off *rest. Returns false if there is none, or if it is damaged. */
bool excerpt_next(struct slice *rest, struct message *out, int64_t *out_body_bytes);

#endif
