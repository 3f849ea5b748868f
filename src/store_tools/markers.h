/* markers.h: leaves an instruction for a store's next start. Thread: owner; blocks. */
#ifndef SKYLARK_STORE_TOOLS_MARKERS_H
#define SKYLARK_STORE_TOOLS_MARKERS_H

#include "store_tools/store_tools.h"

enum store_marker {
    MARKER_TAKE_OVER,
    MARKER_REJOIN,
    MARKER_COPY,
    MARKER_ABANDON_TIER,
    MARKER_PAUSE_RETENTION,
};

/* Sets the marker, and prints its effect. Each of the first three cancels a pending take-over or
 * rejoin. `undoes` removes one of the last two, also while the broker runs.
 * Errors: NOT_FOUND, LOCKED, REFUSED, IO, DISK_FULL. */
err_t tools_mark(const struct tools_options *o, enum store_marker marker, bool undoes) MUST_CHECK;

#endif
