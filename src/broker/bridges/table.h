/* table.h: the definitions in memory, and their file. Private to this directory.
 * Thread: broker loop. */
#ifndef SKYLARK_BROKER_BRIDGES_TABLE_H
#define SKYLARK_BROKER_BRIDGES_TABLE_H

#include "broker/bridges/bridges.h"
#include "os/saver.h"

enum {
    MIRRORS_MAX = 64,
    RULES_MAX = 2000,
    WEBHOOKS_MAX = 2000,
    BRIDGES_MAX_BYTES = 4 << 20, /* Of all specs together. */
};

struct bridges {
    struct map definitions[BRIDGE_KINDS]; /* By name; each value is one allocation. */
    const struct bridge_engine *engines[BRIDGE_KINDS];
    size_t spec_bytes;
    struct saver saver;
};

/* Refuses a definition that would pass a limit above. Errors: INVALID. */
err_t bridges_check_room(const struct broker *b, const struct bridge_definition *wanted) MUST_CHECK;
/* Stores a copy of the definition, starts to save it, and tells the engine. */
void bridges_put(struct broker *b, const struct bridge_definition *wanted);
/* Removes a definition that exists, starts to save that, and tells the engine. */
void bridges_remove(struct broker *b, enum bridge_kind kind, struct slice name);
/* Appends the text of the file, which has the secrets. */
void bridges_encode(const struct bridges *table, struct buf *out);

/* Requires that the caller may replace `old` with `wanted`, either of which may be NULL. The
 * engine judges the names in the spec. Errors: NO_PERMISSION. */
err_t bridges_require_change(struct broker *b, const struct call *call,
                             const struct bridge_definition *old,
                             const struct bridge_definition *wanted) MUST_CHECK;
/* Requires that the caller may read `definition`, or with NULL all definitions.
 * Errors: NO_PERMISSION. */
err_t bridges_require_read(struct broker *b, const struct call *call,
                           const struct bridge_definition *definition) MUST_CHECK;

#endif
