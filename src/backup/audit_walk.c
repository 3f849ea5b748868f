/* Decides which points an audit reads, to find those that are intact (BK10).
 *
 * The problem: a backup can have a hundred thousand points, and checking one costs requests. But a
 * point that is reported as intact must be restorable, also if the audit has not read it.
 *
 * An example: points 1 to 6,400 are kept, and an object that only points up to 3,050 need is lost.
 * The walk reads 6,400, 6,300 and so on. It finds 3,000 damaged, and then halves its way to 3,051.
 *
 * The rule: points need consecutive ranges of objects. So if two points are intact, and so are the
 * tier's manifests between them, all points between them are intact too. The walk therefore goes
 * from the newest point towards the oldest in at most 64 strides. It halves the stride when it
 * meets damage, or when it cannot vouch for the manifests in between. */
#include "backup/audit_walk.h"

#include <assert.h>

enum { STRIDES_MAX = 64 };

void audit_walk_start(struct audit_walk *walk, int64_t oldest, int64_t newest, int64_t lowest)
{
    int64_t stride = (newest - oldest) / STRIDES_MAX + 1;
    *walk = (struct audit_walk){0, lowest < oldest ? oldest : lowest, stride, stride};
}

int64_t audit_walk_next(const struct audit_walk *walk)
{
    if (walk->first_intact <= walk->lowest) return 0;
    assert(walk->stride > 0); /* Each step comes nearer to the result. */
    int64_t number = walk->first_intact - walk->stride;
    return number < walk->lowest ? walk->lowest : number;
}

static void halve_stride(struct audit_walk *walk, int64_t number)
{
    walk->stride = (walk->first_intact - number + 1) / 2;
}

static bool may_skip(const struct gap_facts *f)
{
    /* A manifest that the walk does not read could be the only one with the corrupt object. */
    if (f->has_corrupt_object && f->manifest_steps > 1) return false;
    return f->has_all_manifests;
}

bool audit_walk_reaches(struct audit_walk *walk, int64_t number, const struct gap_facts *f)
{
    if (may_skip(f)) {
        /* The stride was halved to stop at each manifest. The next one may be far away. */
        bool is_passing_manifests = f->has_corrupt_object && !f->has_found_damage;
        if (is_passing_manifests && !f->is_same_manifest) walk->stride = walk->full_stride;
        return true;
    }
    /* A neighbour skips nothing, and is beyond the gap in the manifests. */
    if (number + 1 == walk->first_intact) {
        walk->stride = walk->full_stride;
        return true;
    }
    halve_stride(walk, number);
    return false;
}

void audit_walk_note(struct audit_walk *walk, int64_t number, bool is_intact)
{
    if (is_intact) {
        walk->first_intact = number;
        return;
    }
    /* Older points may be intact, but the audit reports one unbroken range. */
    walk->lowest = number + 1;
    halve_stride(walk, number);
}
