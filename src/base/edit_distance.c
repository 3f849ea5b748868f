#include "base/edit_distance.h"

static size_t smaller(size_t a, size_t b)
{
    return a < b ? a : b;
}

size_t edit_distance(struct slice a, struct slice b)
{
    if (a.n > EDIT_DISTANCE_MAX_BYTES || b.n > EDIT_DISTANCE_MAX_BYTES) return SIZE_MAX;
    size_t row[EDIT_DISTANCE_MAX_BYTES + 1];
    for (size_t k = 0; k <= b.n; k++)
        row[k] = k;
    for (size_t i = 1; i <= a.n; i++) {
        size_t diagonal = row[0];
        row[0] = i;
        for (size_t k = 1; k <= b.n; k++) {
            size_t same = diagonal + ((a.p[i - 1] | 0x20) != (b.p[k - 1] | 0x20));
            diagonal = row[k];
            row[k] = smaller(same, smaller(row[k - 1], row[k]) + 1);
        }
    }
    return row[b.n];
}

void nearest_name_offer(struct nearest_name *nearest, const char *name)
{
    if (!name) return;
    size_t distance = edit_distance(nearest->given, slice_text(name));
    if (distance > 2 + nearest->given.n / 4) return;
    if (nearest->name && distance >= nearest->distance) return;
    nearest->name = name;
    nearest->distance = distance;
}
