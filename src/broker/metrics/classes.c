/* The metrics of subscription classes: one group is reported at a time. */
#include "broker/metrics/collect.h"

#include "broker/classes/classes.h"
#include "broker/progress/progress.h"

static void put_group(struct collector *c, struct slice group)
{
    struct arena arena = ARENA_EMPTY;
    struct class_list list;
    classes_report(c->broker, group, &arena, &list);
    if (list.classes.count) {
        collect_put(c, METRIC_CLASSES, LABELS(group), (int64_t)list.classes.count);
    }
    for (size_t i = 0; i < list.classes.count; i++) {
        const struct class_report *class = &list.classes.items[i];
        collect_put(c, METRIC_CLASS_MEMBERS, LABELS(group, class->id),
                    (int64_t) class->clients.count);
        if (!progress_is_starting(c->broker))
            collect_put(c, METRIC_CLASS_LAG, LABELS(group, class->id), class->lag);
        c->budget -= (int)class->queues.count;
    }
    c->budget--;
    arena_done(&arena);
}

enum step_result collect_classes(struct collector *c)
{
    struct slice group, unused;
    if (!c->which) {
        buf_clear(&c->names);
        for (size_t at = 0; classes_next_group(c->broker, &at, &group);) {
            collect_put_names(c, group, SLICE(""));
        }
        c->which = 1;
    }
    while (c->budget > 0) {
        if (!collect_next_names(c, &c->at, &group, &unused)) return STEP_OVER;
        put_group(c, group);
    }
    return STEP_AGAIN;
}
