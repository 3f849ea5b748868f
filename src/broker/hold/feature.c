#include "broker/feature.h"

static err_t open_hold(struct broker *b)
{
    hold_init(&b->hold, b->tasks);
    return NULL;
}

static void stop_hold(struct broker *b)
{
    hold_done(&b->hold);
}

static void on_arrived(struct broker *b, struct slice topic, int32_t queue_id, int64_t end)
{
    hold_arrived(&b->hold, topic, queue_id, end);
}

const struct feature hold_feature = {.open = open_hold, .stop = stop_hold, .arrived = on_arrived};
