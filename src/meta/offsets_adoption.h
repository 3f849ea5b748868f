/* offsets_adoption.h: applies a struct offsets_diff over many loop iterations. Thread: loop. */
#ifndef SKYLARK_META_OFFSETS_ADOPTION_H
#define SKYLARK_META_OFFSETS_ADOPTION_H

#include "meta/offsets.h"

/* Moves rows with about `max_queues` queues from the difference into the table, and returns whether
 * more may remain. offsets_diff_apply() must follow before either is freed. No file has only a part
 * of the difference: the periodic save waits meanwhile, and any other first applies the rest. */
bool offsets_adopt_part(struct offsets *o, struct offsets_diff *diff, size_t max_queues);

#endif
