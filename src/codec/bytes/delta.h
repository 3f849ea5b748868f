/* delta.h: describes a text by what it shares with its previous version.
 *
 * The format is in docs/internals/protocol/replicated-state.md. Texts are shorter than 4 GiB. No
 * I/O; any thread.
 */
#ifndef SKYLARK_CODEC_BYTES_DELTA_H
#define SKYLARK_CODEC_BYTES_DELTA_H

#include "base/buf.h"

/* Appends the operations that turn `before` into `after`. Takes time linear in both. */
void delta_encode(struct slice before, struct slice after, struct buf *out);

/* Appends the text that `delta` makes of `before`. Returns false if the delta is malformed or `out`
 * would grow past `limit_bytes`; `out` then holds a part of the text. */
bool delta_apply(struct slice before, struct slice delta, size_t limit_bytes, struct buf *out);

/* Returns the new text, within the delta, if that is a single insertion; else an empty slice. */
struct slice delta_whole_text(struct slice delta);

/* Returns the text that a delta appends to `before`; empty if it does anything else. */
struct slice delta_appended_text(struct slice before, struct slice delta);

#endif
