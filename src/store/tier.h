/* tier.h: the messages that have left the commit log for the object store. Public, like store.h.
 *
 * A numbered manifest says what the tier holds. A lineage is the series of manifests of one history
 * of the log. A store that is no replica writes them. Every function accepts a store without a
 * tier. The invariants are in tier/README.md. Thread: the store's loop.
 */
#ifndef SKYLARK_STORE_TIER_H
#define SKYLARK_STORE_TIER_H

#include "object_store/retry.h"
#include "base/buf.h"
#include "store/store.h"

/* Files below the store's root: the copy of the manifest, and the operator's consent to go on
 * without tiered messages that cannot be found. */
#define TIER_LOCAL_FILE "tier-manifest"
#define TIER_ABANDON_FILE "tier-abandon"

/* Names a manifest. Both fields are 0 if there is none. */
struct tier_position {
    uint64_t lineage;
    int64_t number;
};

/* Sets the leader's epoch. With STORE_FAILOVER nothing is written before this call. */
void store_tier_set_epoch(struct store *s, int64_t epoch);

/* Returns the position that a leader replicates, and that a backup point records. That manifest
 * covers the log below store_log_min(). Returns false while the store does not know its history. */
bool store_tier_position(const struct store *s, struct tier_position *out);

/* Tells a replica its leader's position, also one of zeros. Call it with each change and each full
 * state, and once more in the iteration of a promotion. Older positions are ignored. */
void store_tier_follow(struct store *s, struct tier_position position);
/* Tells a restored replica that its leader is the store that it was restored from. The positions in
 * its own log then count, even if that leader never sends another record. */
void store_tier_follow_source(struct store *s);

/* Keeps that manifest, all later ones, and their objects; zeros keep everything. With a key file,
 * nothing is deleted before the first call. */
void store_tier_pin(struct store *s, struct tier_position position);
/* For store_tier_pin(): no backup needs anything. */
#define TIER_UNPINNED ((struct tier_position){0, INT64_MAX})

enum tier_state {
    TIER_OFF,
    TIER_STARTING, /* A leader that has not claimed the lineage yet. */
    TIER_WRITING,
    TIER_FOLLOWING,
    TIER_FENCED,  /* A leader with a higher epoch writes. */
    TIER_MISSING, /* The object store lacks the manifest, or is not configured. */
};

struct tier_status {
    enum tier_state state;
    bool is_blind;                 /* Reads below the local log fail. */
    struct tier_position position; /* Of the local copy. */
    int64_t segments, stored_bytes;
    int64_t log_end;         /* The tier covers the log below it. */
    int64_t deleted_objects; /* In this run. */
    const char *error;       /* NULL unless work on manifests is failing. Valid in this turn. */
    int64_t error_since_ms;  /* Wall time. */
    const struct object_store *objects; /* For its counts. May be NULL; valid in this turn. */
};

struct tier_status store_tier_status(const struct store *s);

enum tier_access_state { TIER_ACCESS_WORKS, TIER_ACCESS_UNTESTED, TIER_ACCESS_FAILS };

/* Returns whether the store has shown since it was opened that it can read its group's manifests,
 * with its own bucket, credentials and keys. The answer does not depend on the store's role, and a
 * later outage changes it only if the store misses a manifest. Without a tier, access works. */
enum tier_access_state store_tier_access(const struct store *s);

struct tier_size {
    int64_t bytes, messages;
};

/* Returns what a topic has in the tier. `messages` counts offsets. */
struct tier_size store_tier_topic_size(const struct store *s, struct slice topic);

/* --- Without an open store --- */

struct object_store;
struct seal_keys;

/* Visits the objects of a position. Embedded in its owner, who keeps it and all that it points to
 * until `done`. To cancel it, close the object store and set `objects` to NULL. */
struct tier_walk {
    struct object_store *objects;
    const struct seal_keys *keys;
    struct tasks *tasks;
    const char *cluster, *broker_name;
    struct tier_position position;
    bool verifies; /* Downloads each object, and checks its blocks on a worker. */
    /* Of each download. Set its limits, and cancel it when `objects` is closed. */
    struct object_retry retry;
    struct slice known; /* The `manifest` of an earlier walk, whose objects are left out. */
    /* Gets the key of each object, the manifest included. May be NULL. */
    void (*each)(struct tier_walk *walk, const char *key);
    /* Runs in a later turn, and takes `e`, which names the first missing or corrupt object. */
    void (*done)(struct tier_walk *walk, err_t e);

    int64_t object_count, bytes; /* So far. `bytes` counts downloads. */
    struct buf manifest;         /* For store_tier_restore(). The owner releases it. */
};

void store_tier_walk(struct tier_walk *walk);

/* Lets a closed, restored store continue from a walk's manifest, which is empty for a position of
 * zeros. It begins a new lineage. With `takes_over` it also closes the source, and deletes its
 * objects when they expire. `lineage` is a random number. Blocks. Errors: CORRUPT, IO. */
err_t store_tier_restore(struct fs *fs, const char *root, struct slice manifest, uint64_t lineage,
                         bool takes_over) MUST_CHECK;

#endif
