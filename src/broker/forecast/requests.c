/* The three PREVIEW requests (docs/internals/protocol/change-preview.md). They change nothing. */
#include "base/config/properties_file.h"
#include "broker/forecast/forecast.h"
#include "broker/handlers.h"
#include "meta/names.h"
#include "meta/retention.h"

enum { TIME_DEFAULT_MS = 1000, TIME_MAX_MS = 60000 };

typedef void change_reader(struct forecast *f, struct slice name, const struct change_preview *c);

static enum walk_result reply(struct walk *walk)
{
    bean_encode(&loss_report_bean, &LIST_OWNER(walk, struct forecast, walk)->report, JSON_STRICT,
                &walk->body);
    walk_reply(walk);
    return WALK_DONE;
}

static void preview(struct broker *b, struct call *call, struct slice name, change_reader *add)
{
    struct arena arena = ARENA_EMPTY;
    struct change_preview change;
    err_t e = bean_decode(&change_preview_bean, call->body, &arena, "change", &change);
    if (e) {
        call_fail(call, e);
    } else {
        struct forecast *f = forecast_new(b);
        int64_t time_ms = change.timeout_ms > 0 ? change.timeout_ms : TIME_DEFAULT_MS;
        add(f, name, &change);
        forecast_start(f, call, time_ms < TIME_MAX_MS ? time_ms : TIME_MAX_MS, reply);
    }
    arena_done(&arena);
}

static void add_topic(struct forecast *f, struct slice name, const struct change_preview *c)
{
    const struct topic *now = topics_find(f->walk.broker->topics, name);
    if (!now) {
        forecast_add_limit(f, name, RETENTION_DEFAULT, retention_of_new_topic(c->attributes));
        return;
    }
    if (c->pulling_group.n) {
        forecast_add_pull_mode(f, c->pulling_group, name);
        return;
    }
    if (c->deletes_topic) {
        forecast_add_topic_deletion(f, name);
        return;
    }
    struct topic_config next = retention_edit_topic(&now->config, c->attributes, &f->arena);
    forecast_add_limit(f, name, now->retention, retention_of_topic(&next));
    forecast_add_cleanup(f, &now->config, &next);
    forecast_add_update(f, now, retention_of_topic(&next),
                        c->sets_read_queues ? c->read_queues : now->config.read_queues,
                        c->write_queues ?: now->config.write_queues);
}

void handle_preview_topic(struct broker *b, struct call *call)
{
    struct get_topic_config_header h;
    err_t e = header_decode(&get_topic_config_kind, call->frame, &h);
    if (e)
        call_fail(call, e);
    else
        preview(b, call, h.topic, add_topic);
}

static void add_group(struct forecast *f, struct slice group, const struct change_preview *c)
{
    struct buf name = BUF_EMPTY;
    if (c->binds_lite_topic) {
        forecast_add_lite_binding(f, group);
        return;
    }
    if (c->deletes_topic) {
        retry_topic_name(group, &name);
        forecast_add_topic_deletion(f, buf_slice(&name));
        buf_clear(&name);
        dead_letter_topic_name(group, &name);
        forecast_add_topic_deletion(f, buf_slice(&name));
    }
    buf_done(&name);
    forecast_add_group_deletion(f, group);
    f->report.keeps_less |= groups_find(f->walk.broker->groups, group) != NULL;
}

void handle_preview_group(struct broker *b, struct call *call)
{
    struct delete_group_header h;
    err_t e = header_decode(&delete_group_kind, call->frame, &h);
    if (e)
        call_fail(call, e);
    else
        preview(b, call, h.group_name, add_group);
}

static void add_settings(struct forecast *f, struct slice name, const struct change_preview *c)
{
    const struct broker *b = f->walk.broker;
    struct buf text = BUF_EMPTY;
    if (c->cleans_unused_topics) forecast_add_unused_topics(f);
    config_write(b->cfg, CONFIG_BROKER, &text);
    for (struct slice rest = c->unset_keys; rest.n && slice_split(&rest, ',', &name);) {
        const char *own = map_get(&b->cfg->overridden, name);
        if (own && expiry_settings_are_in(name)) properties_file_put(&text, name, slice_text(own));
    }
    buf_put_slice(&text, c->settings);
    forecast_add_settings(f, expiry_settings_of(b, b->cfg),
                          expiry_settings_parse(b, buf_slice(&text)));
    buf_done(&text);
}

void handle_preview_settings(struct broker *b, struct call *call)
{
    preview(b, call, SLICE(""), add_settings);
}
