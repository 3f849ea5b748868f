/* units.h: the parsers of sizes, durations and booleans in options, attributes, configuration keys
 * and files. They ignore white space around the text, and return false for a malformed text or an
 * overflow. Only a number without a unit can be negative. Thread: any. */
#ifndef SKYLARK_BASE_UNITS_H
#define SKYLARK_BASE_UNITS_H

#include "base/slice.h"

/* What a number counts. The value of a unit of time is its length in ms. */
enum amount_unit {
    UNIT_BYTES = -1,
    UNIT_NONE = 0,
    UNIT_MS = 1,
    UNIT_SECONDS = 1000,
    UNIT_MINUTES = 60 * UNIT_SECONDS,
    UNIT_HOURS = 60 * UNIT_MINUTES,
};

/* Reads "4096", "10M" or "1.5 GiB". K, KB, Ki and KiB all mean 1,024 bytes, in either case;
 * M, G, T and P follow. A fraction of a byte is rounded up. */
bool size_parse(struct slice text, int64_t *out_bytes);
/* Reads "90s", "1.5h" or "1h30m" (ms, s, m, h, d, w) as a count of `unit`, a unit of time. A number
 * alone counts that unit. Refuses a duration that would have to be rounded. */
bool duration_parse(struct slice text, enum amount_unit unit, int64_t *out_count);
/* Reads true, yes, on, false, no or off, in either case. */
bool boolean_parse(struct slice text, bool *out);

/* Reads a size, a duration or a whole number, as the unit requires. */
bool amount_parse(struct slice text, enum amount_unit unit, int64_t *out);
/* Returns the words that complete "NAME must be ..." in an error. */
const char *amount_syntax(enum amount_unit unit);
/* Returns the unit that help texts call "BYTES", "ms", "S" and so on, or UNIT_NONE. */
enum amount_unit amount_unit_named(const char *name);

#endif
