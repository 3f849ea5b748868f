#include "client/statistics.h"

#include "client/options.h"
#include "client/state.h"
#include "client/trace.h"
#include "codec/remoting/frame_json.h"

struct sky_error *sky_client_options_set_statistics(struct sky_client_options *o, int64_t interval_ms, sky_statistics_fn *report,
                                                    void *user)
{
    struct sky_error *e =
        option_i64("the statistics interval_ms", interval_ms, 10, 86400000, &o->statistics_ms);
    if (e) return e;
    o->statistics = report;
    o->statistics_user = user;
    return NULL;
}

void statistics_kind(struct buf *json, const char *kind) { buf_printf(json, ",\"kind\":\"%s\"", kind); }
void statistics_put(struct buf *json, const char *name, int64_t value)
{
    buf_printf(json, ",\"%s\":%lld", name, (long long)value);
}

static void write_report(struct sky_client *c, struct buf *json)
{
    buf_put_text(json, "{\"client_id\":");
    frame_json_text(json, slice_text(c->id));
    statistics_put(json, "time_ms", tasks_wall_ms(c->tasks));
    statistics_put(json, "topics", (int64_t)c->routes.topics.count);
    statistics_put(json, "brokers", (int64_t)c->routes.brokers.count);
    statistics_put(json, "trace_dropped", trace_dropped(c->trace));
    buf_put_text(json, ",\"members\":[");
    LIST_EACH(&c->members, node) {
        const struct member *m = LIST_OWNER(node, struct member, node);
        buf_put_text(json, node == list_first(&c->members) ? "{\"group\":" : ",{\"group\":");
        frame_json_text(json, slice_text(m->group));
        if (m->ops->count) m->ops->count(m, json);
        buf_put_u8(json, '}');
    }
    buf_put(json, "]}", sizeof "]}");
}

static void report(struct work *w)
{
    struct sky_client *c = LIST_OWNER(w, struct sky_client, statistics.work);
    c->options.statistics(c->options.statistics_user, (const char *)c->statistics.json.p);
}

static void reported(struct work *w)
{
    struct sky_client *c = LIST_OWNER(w, struct sky_client, statistics.work);
    c->statistics.reporting = false;
    buf_done(&c->statistics.json);
    client_settle(c);
}

static void tick(void *ctx)
{
    struct sky_client *c = ctx;
    struct statistics *s = &c->statistics;
    timer_start(c->tasks, &s->timer, c->options.statistics_ms);
    if (s->reporting || c->leaving) return;
    s->reporting = true;
    write_report(c, &s->json);
    s->work = (struct work){.run = report, .done = reported};
    pool_run(c->callbacks, &s->work);
}

void statistics_begin(struct sky_client *c)
{
    timer_init(&c->statistics.timer, tick, c);
    if (c->options.statistics) timer_start(c->tasks, &c->statistics.timer, c->options.statistics_ms);
}

bool statistics_drain(struct sky_client *c) { return !c->statistics.reporting; }
void statistics_done(struct sky_client *c) { timer_stop(c->tasks, &c->statistics.timer); }
