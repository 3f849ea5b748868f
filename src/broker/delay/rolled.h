/* rolled.h: finds the timer messages that have rolled, for a wheel that is rebuilt.
 *
 * A message that is due beyond the wheel's window is appended to the timer topic again. Only the
 * lost wheel knew when, so the rebuild first looks for these copies, and then skips the message
 * that each was made of. Equal messages are counted. No I/O. Thread: broker loop.
 */
#ifndef SKYLARK_BROKER_ROLLED_H
#define SKYLARK_BROKER_ROLLED_H

#include "base/map.h"

/* Starts zeroed. */
struct rolled {
    bool is_needed;    /* The rebuild has met a message that may have rolled. */
    int64_t next;      /* the queue offset up to which copies were looked for */
    struct map copies; /* digest of the earlier message -> size_t, the number of its copies */
    struct map newest; /* digest -> int64_t, the log offset of its newest hourly copy */
};

/* Notes a record of the timer topic, if it is a copy. */
void rolled_note(struct rolled *rolled, struct slice record);

/* Returns whether a copy of this record was noted. Each copy counts once. */
bool rolled_take(struct rolled *rolled, struct slice record);

/* Java's RocksDB timers copy each message that is due an hour or more ahead, every hour. These
 * copies have TIMER_ROLL_LABEL and no count. Returns whether a later one of this record was noted.
 */
bool rolled_has_hourly_copy(const struct rolled *rolled, struct slice record);

/* Releases the copies, and leaves `rolled` zeroed. */
void rolled_done(struct rolled *rolled);

#endif
