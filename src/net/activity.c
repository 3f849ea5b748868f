#include "net/activity.h"

#include "base/buf.h"
#include "os/tasks.h"

#include <stdlib.h>

enum { MS_PER_S = 1000 };

void activity_init(struct activity *activity, struct tasks *tasks)
{
    struct activity_sample start = {tasks_mono_ms(tasks)};
    *activity = (struct activity){tasks_wall_ms(tasks), .older = start, .newer = start};
}

void activity_done(struct activity *activity)
{
    free(activity->user);
}

void activity_note_user(struct activity *activity, uint64_t user_id, struct slice name)
{
    activity->last_user_id = user_id;
    if (!name.n) return;
    if (!activity->user) activity->user = must_dup(name);
    activity->is_shared |= !slice_eq(name, slice_text(activity->user));
}

void activity_add_sample(struct activity *activity, struct activity_sample sample)
{
    activity->older = activity->newer;
    activity->newer = sample;
}

struct activity_rates activity_rates(const struct activity *activity, struct activity_sample now)
{
    const struct activity_sample *from = &activity->older;
    int64_t elapsed_ms = now.mono_ms - from->mono_ms;
    double seconds = elapsed_ms > MS_PER_S ? (double)elapsed_ms / MS_PER_S : 1;
    return (struct activity_rates){(double)(now.requests - from->requests) / seconds,
                                   (double)(now.bytes_in - from->bytes_in) / seconds,
                                   (double)(now.bytes_out - from->bytes_out) / seconds};
}
