/* audit_walk.h: finds the oldest point from which all later ones are intact. audit_walk.c
 * states the rule. No I/O: the caller reads the points that it is told to. Thread: any. */
#ifndef SKYLARK_BACKUP_POINT_SEARCH_H
#define SKYLARK_BACKUP_POINT_SEARCH_H

#include <stdbool.h>
#include <stdint.h>

/* All fields but the strides are numbers of points. */
struct audit_walk {
    int64_t first_intact; /* All from this one on are intact; 0 until the newest is known to be. */
    int64_t lowest;       /* No earlier one can become first_intact. */
    int64_t stride, full_stride;
};

/* The caller then checks the newest point. Points before `lowest` are known to be damaged. */
void audit_walk_start(struct audit_walk *walk, int64_t oldest, int64_t newest, int64_t lowest);

/* Returns the next point to read, or 0 if first_intact is the result. */
int64_t audit_walk_next(const struct audit_walk *walk);

/* What lies between a point that was read and first_intact. */
struct gap_facts {
    int64_t manifest_steps; /* The difference between the numbers of their tier manifests. */
    bool is_same_manifest;
    bool has_all_manifests;  /* Each manifest that a point in between can name exists. */
    bool has_corrupt_object; /* Some object of the tier is known to be corrupt. */
    bool has_found_damage;   /* In this audit. */
};

/* Returns whether checking this point also proves those up to first_intact. If not, the walk goes
 * on with a nearer one. */
bool audit_walk_reaches(struct audit_walk *walk, int64_t number, const struct gap_facts *facts);

/* Takes the result of checking a point. */
void audit_walk_note(struct audit_walk *walk, int64_t number, bool is_intact);

#endif
