/* definitions.h: a broker group's copy of the cluster's definitions, which follows a source.
 *
 * The owner applies the records and saves the copy. Thread: one loop. All arguments are copied. No
 * callback runs inside a call of this header, except in definitions_free() and the visitors, and
 * none may call definitions_free(). A record is valid until the end of the callback or turn.
 */
#ifndef SKYLARK_DEFINITIONS_DEFINITIONS_H
#define SKYLARK_DEFINITIONS_DEFINITIONS_H

#include "definitions/record.h"
#include "definitions/source.h"
#include "os/tasks.h"

struct definitions;

enum {
    DEFINITIONS_MAX = 1500000,      /* records, with tombstones */
    DEFINITIONS_QUEUED_MAX = 50000, /* changes that wait */
    DEFINITIONS_STALL_MS = 10000,   /* Waiting changes fail after this time without progress. */
};

/* The kind whose names are the broker groups. Tombstones wait for each of them. */
#define DEFINITION_MEMBER "member"
/* The source of a managed cluster has this key. */
#define DEFINITIONS_HEAD_KEY DEFINITION_KEY_PREFIX "head"

struct definitions_hooks {
    /* The copy now has `now` in place of `old`. Either may be a tombstone, and versions between
     * them may be skipped. `old` is NULL for a new name. `now` is NULL if the name's tombstone was
     * collected: if `old` is live, the copy is from an old backup, so revoke access but keep data.
     */
    void (*apply)(void *ctx, const struct definition *old, const struct definition *now);
    /* Asks to save one pair of the copy, or to remove it if `value.p` is NULL. What survives a
     * crash must be a prefix of these calls. */
    void (*save)(void *ctx, struct slice key, struct slice value);
    /* Returns whether all those pairs are durable. */
    bool (*is_saved)(void *ctx);
    /* The state or the sequence has changed; follows each run of `apply` calls. */
    void (*status_changed)(void *ctx);
    /* Optional. Its result has a higher `changed` than `later`, by one. */
    definition_join_fn *join_parts;
};

struct definitions_options {
    struct tasks *tasks;
    struct source *source; /* taken */
    struct slice member;   /* the name of this broker group */
    uint64_t seed;         /* random */
    int64_t tombstone_ms;  /* the least time that a tombstone is kept; 0: seven days */
    const struct definitions_hooks *hooks;
    void *ctx;
};

/* Creates an empty copy. It begins to read the source in a later turn. */
struct definitions *definitions_new(const struct definitions_options *options);

/* Fails the waiting changes with NOT_AVAILABLE, and calls no hook. NULL is allowed. */
void definitions_free(struct definitions *d);

/* Repeats a call of `save`, in the turn of definitions_new(). Calls no hook. Error: CORRUPT. */
err_t definitions_load(struct definitions *d, struct slice key, struct slice value) MUST_CHECK;

/* Visits all pairs of the copy, for a full save. */
void definitions_each_pair(const struct definitions *d,
                           void (*visit)(void *ctx, struct slice key, struct slice value),
                           void *ctx);

/* --- reading --- */

/* Returns the record, which may be a tombstone, or NULL. During an `edit` it includes the earlier
 * changes of the same transaction. */
const struct definition *definitions_find(const struct definitions *d, struct slice kind,
                                          struct slice name);

/* Walks the copy's records of a kind, with tombstones, within one turn:
 * `for (size_t at = 0; (r = definitions_next(d, kind, &at));)`. */
const struct definition *definitions_next(const struct definitions *d, struct slice kind,
                                          size_t *at);

enum definitions_state {
    DEFINITIONS_STARTING,     /* The first reading of the source is not applied yet. */
    DEFINITIONS_UNMANAGED,    /* Neither the source nor the copy has a head. */
    DEFINITIONS_CURRENT,      /* The copy has caught up, and follows the source. */
    DEFINITIONS_UNREACHABLE,  /* The source does not answer; changes are refused. */
    DEFINITIONS_NEEDS_REPAIR, /* The source was wiped or restored; changes are refused. */
};

struct definitions_status {
    enum definitions_state state;
    const char *reason; /* why changes are refused, or ""; valid within the turn */
    bool is_managed;    /* The copy is not empty, or the source needs repair. */
    bool is_full;       /* The source had no space for a change, and has taken none since. */
    bool is_denied;     /* UNREACHABLE, because the role of the etcd user lacks these keys. */
    int64_t generation; /* 1 at first; each repair raises it to its stamp */
    int64_t sequence;   /* of the last transaction that is fully applied; never decreases */
    int64_t last_stamp; /* the highest in the copy */
    int64_t age_ms;     /* since the copy was last known to be current, or since the start */
    size_t records;     /* with tombstones */
    size_t lost;        /* the records that a repair from this copy would write */
};

struct definitions_status definitions_status(const struct definitions *d);

/* Returns "starting", "unmanaged", "current", "unreachable" or "needs-repair". */
const char *definitions_state_name(enum definitions_state state);

/* --- changing --- */

struct definition_draft {
    enum {
        DEFINITION_KEEP,   /* the default */
        DEFINITION_PUT,    /* A live record keeps its id. The same spec is no change. */
        DEFINITION_DELETE, /* No change unless the record is live. */
        /* Creates the record unless the name has one or a tombstone. In a repair it yields to
         * every other version, also to an earlier seed. For what a new cluster creates itself. */
        DEFINITION_SEED,
    } action;
    struct buf spec; /* empty at first; for a deletion, the optional `note` */
};

/* Decides a change. `current` is NULL, a tombstone or live. It runs again after a lost race, so it
 * must have no other effect. Its error goes to `done`. */
typedef err_t definitions_edit(void *ctx, const struct definition *current,
                               struct definition_draft *draft);

/* Runs once, and takes `e`. On success the change is in the source, applied, and given to `save`:
 * acknowledge it when that is durable, also if nothing changed. Every group whose sequence has
 * reached `sequence` has it. Errors: NOT_AVAILABLE, whose text says if the change may still take
 * effect; INVALID and BUSY for the limits. */
typedef void definitions_done(void *ctx, err_t e, int64_t sequence);

/* Queues a change. Changes take effect in their order, and share transactions. The source also
 * confirms that an edit which failed or changed nothing has seen the newest state. */
void definitions_propose(struct definitions *d, struct slice kind, struct slice name,
                         definitions_edit *edit, definitions_done *done, void *ctx);

/* Appends the value of DEFINITIONS_HEAD_KEY for a new, empty cluster. Store it only if the key is
 * absent. */
void definitions_first_head(uint64_t seed, struct buf *out);

/* Makes an unmanaged cluster managed, without records. Further error: EXISTS if it is managed. */
void definitions_adopt(struct definitions *d, definitions_done *done, void *ctx);

/* Merges this copy into a wiped or restored source, as a new generation. All other groups then add
 * what only they have, also those that return later. Changes nothing in an intact source. A full
 * source first gets its space back, which can take minutes. */
void definitions_repair(struct definitions *d, definitions_done *done, void *ctx);

#endif
