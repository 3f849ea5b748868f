/* scan.h: reads the entries of some topics from the commit log, on a worker and in short rounds.
 * Thread: the store's loop. */
#ifndef SKYLARK_BROKER_DEDUP_SCAN_H
#define SKYLARK_BROKER_DEDUP_SCAN_H

#include "base/map.h"
#include "broker/dedup/table.h"
#include "store/store.h"

struct dedup_scan;

struct dedup_scan_listener {
    void (*found)(void *ctx, struct slice topic, struct dedup_entry entry);
    /* A round has ended, and the next one should begin at `log_offset`. Takes e: IO. */
    void (*reached)(void *ctx, int64_t log_offset, err_t e);
    void *ctx;
};

/* Scans for the topics that are keys of the map, which it copies. */
struct dedup_scan *dedup_scan_new(struct store *store, const struct map *topics,
                                  int32_t delay_levels, struct dedup_scan_listener listener);
/* May be called during a round; the listener hears nothing more. Accepts NULL. */
void dedup_scan_free(struct dedup_scan *scan);
/* Starts a round that only searches for an offset shortly before the records of that time. */
void dedup_scan_seek(struct dedup_scan *scan, int64_t store_ms, int64_t end);
/* Starts a round over the beginning of a range of the log. `end` is a record boundary. */
void dedup_scan_read(struct dedup_scan *scan, int64_t from, int64_t end);

#endif
