/* catalog.c: the tables of workloads and presets. */
#include "base/slice.h"
#include "sim/model/workload.h"

#define WORKLOAD(name) extern const struct workload name##_workload;
#define PRESET(name) extern const struct preset name##_preset;
#include "sim/model/catalog.def"
#undef WORKLOAD
#undef PRESET

const struct workload *const workloads[] = {
#define WORKLOAD(name) &name##_workload,
#define PRESET(name)
#include "sim/model/catalog.def"
#undef WORKLOAD
#undef PRESET
    NULL};

const struct preset *const presets[] = {
#define WORKLOAD(name)
#define PRESET(name) &name##_preset,
#include "sim/model/catalog.def"
#undef WORKLOAD
#undef PRESET
    NULL};

bool names_have(const char *list, const char *name)
{
    struct slice rest = slice_text(list ? list : ""), item;
    while (rest.n && slice_split(&rest, ',', &item))
        if (slice_eq(item, slice_text(name))) return true;
    return false;
}
