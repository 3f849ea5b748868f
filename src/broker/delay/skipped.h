/* skipped.h: retries the waiting messages that a queue's reader has passed at a lost object.
 *
 * The index may be lost too, so the reader skips the queue's whole rest in the tier. A range whose
 * first message fails is halved, which finds the readable ones. The ranges are only in memory: the
 * reader saves no progress while there are any. Thread: broker loop.
 */
#ifndef SKYLARK_BROKER_DELAY_SKIPPED_H
#define SKYLARK_BROKER_DELAY_SKIPPED_H

#include "broker/disk/disk.h"

/* What a reader has done with a queue entry. Unless it is done, it needs the entry again. */
enum take_result { TAKE_DONE, TAKE_LATER, TAKE_COLD };

/* Embedded in the reader, who sets the first five fields and zeroes the others. */
struct skipped {
    struct broker *broker;
    const char *topic;
    int32_t queue_id;
    enum take_result (*take)(struct skipped *skipped, const struct store_entry *entry);
    void (*emptied)(struct skipped *skipped);

    struct buf ranges;
    size_t at; /* The range whose turn it is. */
    struct timer retry;
    struct disk_wait fetch;
    bool is_fetching, is_stopped;
};

/* Returns how many reads have found an object missing or corrupt. */
int64_t skipped_count_losses(const struct broker *b);

/* Returns whether the caller's wait has just failed, and that count has grown during it. */
bool skipped_met_loss(const struct broker *b, int64_t losses_before);

/* Skips what the tier has from this queue offset on. Returns where the reader continues. */
int64_t skipped_add_tiered(struct skipped *skipped, int64_t from);

/* Adds the queue offsets [from, end). */
void skipped_add(struct skipped *skipped, int64_t from, int64_t end);

/* Returns whether any message is left. */
static inline bool skipped_has_any(const struct skipped *skipped)
{
    return skipped->ranges.n;
}

/* Ends the retries for good, and keeps the ranges. */
void skipped_stop(struct skipped *skipped);

/* Releases the ranges. Others may be added afterwards. */
void skipped_clear(struct skipped *skipped);

#endif
