/* copy_format.h: the files `definitions` and `definitionChanges`. No I/O. Thread: any.
 *
 * A file is a sequence of entries, of which later ones win, and their CRC-32. An entry is a u8
 * type, a counted key and a counted value. Unknown types are skipped.
 */
#ifndef SKYLARK_BROKER_DEFINITIONS_COPY_FORMAT_H
#define SKYLARK_BROKER_DEFINITIONS_COPY_FORMAT_H

#include "base/buf.h"

enum copy_entry_type {
    COPY_STAGE = 1, /* value: u8 */
    COPY_PUT,       /* a pair of the engine's copy */
    COPY_DELETE,    /* key: that of such a pair */
    COPY_PENDING,   /* key: of a record that is not applied; value: the last that was, or empty */
    COPY_APPLIED,   /* key: of a record that is no longer pending */
    COPY_TOPIC,     /* key: i64, the table's version counter; value: a row of topics.json */
    COPY_GROUP,     /* the same for subscriptionGroup.json */
    COPY_TOPIC_REMOVED, /* key: as for COPY_TOPIC; value: the name */
    COPY_CUT_OFF,       /* value: one byte if the group serves on an outdated copy, or else empty */
    COPY_CLOCK_LAG,     /* value: i64, the ms by which the leader's clock is behind the cluster's */
};

struct copy_entry {
    enum copy_entry_type type;
    struct slice key, value;
};

void copy_put_entry(struct buf *out, struct copy_entry entry);

/* Makes a file of the entries in `out`. Without entries it stays empty. */
void copy_seal(struct buf *out);

/* Checks a file, and appends its entries to `out`. Errors: CORRUPT. */
err_t copy_unseal(struct slice file, struct buf *out) MUST_CHECK;

/* Takes the first entry off *entries. Returns false if there is no whole one. */
bool copy_next_entry(struct slice *entries, struct copy_entry *out);

#endif
