/* audit.h: finds the points whose objects all exist, with their sizes and under known keys.
 *
 * It lists objects and reads their heads, so it sees only the corruption that it is told of. An
 * audit is embedded in its owner, starts zeroed, and ends early with bucket_cancel() and
 * audit_done(). Thread: the bucket's loop.
 */
#ifndef SKYLARK_BACKUP_AUDIT_H
#define SKYLARK_BACKUP_AUDIT_H

#include "backup/bucket.h"
#include "backup/key_check.h"
#include "backup/object_sizes.h"
#include "backup/audit_walk.h"
#include "store/tier_damage.h"
#include "store/tier_inventory.h"

struct audit_result {
    /* All points from this one on are intact. Both are 0 if the newest is not. */
    int64_t first_intact, first_intact_ms;
    int64_t damage_end[BACKUP_POINTS + 1];     /* No object of a stream from here on is damaged. */
    int64_t wrong_size_end[BACKUP_POINTS + 1]; /* The same for wrong sizes alone. */
    int64_t damaged_objects;
    err_t damage;     /* It names one of them, or is NULL. */
    uint32_t keys;    /* A bit for each needed key, by its place in the key file. */
    int64_t requests; /* Without those that a later audit need not repeat. */
};

/* Objects of the tier that count as missing until an audit finds them sound or deleted. */
struct corrupt_objects {
    struct map by_key; /* -> struct tier_corruption. */
    size_t next;       /* Audits read them in turn. */
};

struct audit {
    void (*done)(struct audit *audit); /* It may take result.damage. */
    struct bucket *bucket;             /* Without a limit on attempts. */
    const struct backup_source *source;
    const char *prefix;
    struct tier_inventory *tier; /* It remembers the segments' keys for later audits. */
    struct corrupt_objects *corrupt;
    struct object_sizes *sizes; /* One for each stream, and one for the points. */
    struct audit_result result; /* The owner may start it with damage that it knows. */
    struct backup_point newest;

    /* Private. */
    struct key_check *key_check;
    err_t key_error; /* With it, no point is intact. */
    uint32_t removed_keys;
    size_t rereads_left;
    enum backup_stream stream;
    int64_t expected;  /* The next object that the listing must have. */
    int64_t log_bytes; /* In the listed objects of the newest point's log; -1: unknown. */
    size_t run_probes; /* So many pairs of a run and a stream are done. */
    struct backup_point candidate;
    struct tier_position intact_tier;
    struct audit_walk walk;
    struct buf manifest;
    struct slice segments; /* Its rest. */
    int segment_probes;
    int64_t candidate_damage, rejected_damage; /* In objects. */
};

/* `newest` is a point that this process wrote. None that it keeps may expire before `done`. */
void audit_start(struct audit *a, const struct backup_point *newest);
/* Releases the audit, which is then zeroed. */
void audit_done(struct audit *a);
/* Returns whether the point may need a damaged object of the stream. */
bool audit_affects(const struct audit_result *result, const struct backup_point *point,
                   enum backup_stream stream);

#endif
