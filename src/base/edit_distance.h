/* edit_distance.h: measures how similar two names are, to suggest one for a misspelling. */
#ifndef SKYLARK_BASE_EDIT_DISTANCE_H
#define SKYLARK_BASE_EDIT_DISTANCE_H

#include "base/slice.h"

enum { EDIT_DISTANCE_MAX_BYTES = 128 };

/* Returns how many insertions, deletions and replacements turn one name into the other, ignoring
 * case. Returns SIZE_MAX if either is longer than EDIT_DISTANCE_MAX_BYTES. */
size_t edit_distance(struct slice a, struct slice b);

/* The search for the known name that a misspelled one stands for. Set only `given`. */
struct nearest_name {
    struct slice given;
    const char *name; /* NULL until a name is near enough to be suggested. */
    size_t distance;
};

/* Keeps the name, which may be NULL, if it is near enough and nearer than all before it. */
void nearest_name_offer(struct nearest_name *nearest, const char *name);

#endif
