/* letter_marks.h: which messages of a dead-letter queue were resent or dismissed.
 *
 * The marks are ascending, disjoint ranges of queue offsets, each as first i64 | end i64 | state
 * u8. They have this form in memory, in the store and on the wire. Thread: any.
 */
#ifndef SKYLARK_CODEC_LETTER_MARKS_H
#define SKYLARK_CODEC_LETTER_MARKS_H

#include "base/buf.h"

enum letter_state { LETTER_PENDING, LETTER_RESENT, LETTER_DISMISSED };

enum { LETTER_RANGE_BYTES = 17, LETTER_RANGES_MAX = 10000 };

/* Returns whether the bytes are marks. The other functions require that. */
bool letter_marks_are_valid(struct slice marks);

/* Returns the state of the letter at a queue offset. */
enum letter_state letter_marks_get(struct slice marks, int64_t offset);

/* Returns the first pending offset from `offset` on. */
int64_t letter_marks_next_pending(struct slice marks, int64_t offset);

/* Counts the pending offsets in [first, end). */
int64_t letter_marks_count_pending(struct slice marks, int64_t first, int64_t end);

/* Counts the resent offsets in [first, end). */
int64_t letter_marks_count_resent(struct slice marks, int64_t first, int64_t end);

/* Returns the marks without the ranges that lie wholly below `first`. */
struct slice letter_marks_from(struct slice marks, int64_t first);

/* Sets the state of an offset in [0, INT64_MAX). Returns false, and changes nothing, if that needs
 * more than LETTER_RANGES_MAX ranges. */
bool letter_marks_set(struct buf *marks, int64_t offset, enum letter_state state);

#endif
