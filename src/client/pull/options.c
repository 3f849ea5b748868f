#include "client/pull/pull.h"

struct sky_pull_consumer_options *sky_pull_consumer_options_new(const char *group)
{
    struct sky_push_consumer_options *engine = sky_push_consumer_options_new(group);
    engine->threads = 0;
    return (struct sky_pull_consumer_options *)engine;
}

void sky_pull_consumer_options_free(struct sky_pull_consumer_options *o)
{
    sky_push_consumer_options_free(o ? &o->engine : NULL);
}

void sky_pull_consumer_options_set_auto_commit(struct sky_pull_consumer_options *o, bool automatic)
{
    o->engine.manual_commit = !automatic;
}

void sky_pull_consumer_options_set_broadcast(struct sky_pull_consumer_options *o, bool broadcast)
{
    sky_push_consumer_options_set_broadcast(&o->engine, broadcast);
}

struct sky_error *sky_pull_consumer_options_set_offset_folder(struct sky_pull_consumer_options *o, const char *folder)
{
    return sky_push_consumer_options_set_offset_folder(&o->engine, folder);
}

struct sky_error *sky_pull_consumer_options_set_start(struct sky_pull_consumer_options *o, enum sky_start start, int64_t time_ms)
{
    return sky_push_consumer_options_set_start(&o->engine, start, time_ms);
}

struct sky_error *sky_pull_consumer_options_set_pull_batch(struct sky_pull_consumer_options *o, int32_t messages)
{
    return sky_push_consumer_options_set_pull_batch(&o->engine, messages);
}

struct sky_error *sky_pull_consumer_options_set_queue_limits(struct sky_pull_consumer_options *o, int32_t messages, int32_t mib,
                                                             int32_t span)
{
    return sky_push_consumer_options_set_queue_limits(&o->engine, messages, mib, span);
}

struct sky_error *sky_pull_consumer_options_set_pull_times(struct sky_pull_consumer_options *o, int64_t hold_ms,
                                                           int64_t timeout_ms)
{
    return sky_push_consumer_options_set_pull_times(&o->engine, hold_ms, timeout_ms);
}

void sky_pull_consumer_options_set_strategy(struct sky_pull_consumer_options *o, const struct sky_strategy *s)
{
    sky_push_consumer_options_set_strategy(&o->engine, s);
}

void sky_pull_consumer_options_set_assignment_listener(struct sky_pull_consumer_options *o, sky_assignment_fn *listener,
                                                       void *user)
{
    sky_push_consumer_options_set_assignment_listener(&o->engine, listener, user);
}
