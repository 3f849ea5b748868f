/* undo_times.h: remembers each topic's rule, and when it last began to keep less.
 *
 * A store with a tier saves this, so that a restart neither ends an undo time nor begins one
 * (docs/internals/protocol/tier-manifests.md). Times are since 1970. Thread: the store's loop. */
#ifndef SKYLARK_STORE_CLEANING_UNDO_TIMES_H
#define SKYLARK_STORE_CLEANING_UNDO_TIMES_H

#include "base/buf.h"
#include "base/map.h"
#include "codec/retention_rule.h"

#define UNDO_TIMES_FILE "tier-retention"
/* The name under which the broker's own time is noted. */
#define UNDO_ALL_TOPICS SLICE("*")

struct undo_time {
    struct retention_rule rule;
    int64_t reduced_ms; /* 0: no undo time is running. */
};

struct undo_times {
    struct map topics; /* name -> struct undo_time */
    size_t running;
    bool is_unsaved;
    bool was_missing; /* Until the first round, the rules are noted without a comparison. */
};

void undo_times_done(struct undo_times *u);
/* A topic without an entry has the default rule. */
struct undo_time undo_times_get(const struct undo_times *u, struct slice topic);
/* It may be called for the current entry of a walk over `topics`. */
void undo_times_set(struct undo_times *u, struct slice topic, struct undo_time value);

void undo_times_encode(const struct undo_times *u, struct buf *out);
/* Returns false, and leaves the table empty, if the text is not a whole file. */
bool undo_times_decode(struct undo_times *u, struct slice text);

#endif
