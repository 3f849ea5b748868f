/* size_cut.h: finds the offsets at which a size limit cuts a topic's queues. Thread: broker loop.
 */
#ifndef SKYLARK_BROKER_FORECAST_SIZE_CUT_H
#define SKYLARK_BROKER_FORECAST_SIZE_CUT_H

#include "broker/walk.h"

enum { SIZE_CUT_ENTRIES = 16 };

struct queue_cut {
    int32_t queue_id;
    int64_t min_offset, max_offset;
    int64_t kept_from;  /* The messages before it go. */
    int64_t held_from;  /* The lowest offset of a reader that commits; INT64_MAX: there is none. */
    int64_t fits_from;  /* The messages from here on are within the size limit. */
    size_t entry_count; /* The entries just before `fits_from`. */
    struct store_entry entries[SIZE_CUT_ENTRIES];
};

struct size_cut {
    struct slice topic;
    struct queue_cut *queues;
    size_t count;
    int64_t max_bytes;
    int64_t seen_bytes;
    bool is_estimate, is_unknown;
};

/* Lowers each `fits_from`, which starts at `max_offset`, by adding up the newest messages. After
 * half of the walk's time, or where entries cannot be read, the rest goes by its average size. */
enum walk_result size_cut_find(struct size_cut *cut, struct walk *walk);

#endif
