/* The three PREVIEW requests (docs/internals/protocol/change-preview.md). They change nothing. */
#include "base/config/properties_file.h"
#include "broker/forecast/forecast.h"
#include "broker/handlers.h"
#include "meta/names.h"
#include "meta/retention.h"
#include "store/topic_retention.h"

enum { TIME_DEFAULT_MS = 1000, TIME_MAX_MS = 60000, HOUR_MS = 3600000 };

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

static void put_shorter_time(struct buf *out, const char *label, int64_t hours, int64_t next_hours)
{
    if (next_hours >= hours) return;
    buf_printf(out, ", %s", label);
    retention_put_hours(out, hours);
    buf_put_text(out, " -> ");
    retention_put_hours(out, next_hours);
}

static void put_undo_time(const struct forecast *f, struct buf *list)
{
    int64_t shortest_ms = store_undo_ms(f->walk.broker->store, true);
    if (!list->n || !shortest_ms) return;
    buf_printf(list,
               " (final in the tier after fileReservedTime, or on a nearly full disk, but not "
               "within %lld minutes)",
               (long long)(shortest_ms / 60000));
}

/* Releases `list`, each of whose items begins with a comma. */
static void set_shortened(struct forecast *f, struct slice subject, struct buf *list)
{
    struct buf text = BUF_EMPTY;
    if (!list->n) return;
    buf_printf(&text, "retention of %.*s:", SLICE_ARG(subject));
    buf_put_slice(&text, slice_skip(buf_slice(list), 1));
    f->report.shortened = arena_copy(&f->arena, buf_slice(&text));
    buf_done(&text);
    buf_done(list);
}

static void describe_rule(struct forecast *f, const struct topic *now, struct retention_rule rule)
{
    struct retention_rule before = store_rule_in_force(f->walk.broker->store, now->retention);
    struct retention_rule after = store_rule_in_force(f->walk.broker->store, rule);
    struct buf list = BUF_EMPTY;
    put_shorter_time(&list, "", before.reserved_ms / HOUR_MS, after.reserved_ms / HOUR_MS);
    if (after.max_bytes && !before.max_bytes)
        buf_printf(&list, ", no size limit -> %lld bytes", (long long)after.max_bytes);
    else if (after.max_bytes && after.max_bytes < before.max_bytes)
        buf_printf(&list, ", %lld bytes -> %lld bytes", (long long)before.max_bytes,
                   (long long)after.max_bytes);
    if (after.until_consumed < before.until_consumed)
        buf_put_text(&list, ", until consumed -> consumed or not");
    put_undo_time(f, &list);
    set_shortened(f, now->config.name, &list);
}

static void describe_settings(struct forecast *f, struct expiry_settings after)
{
    struct expiry_settings before = expiry_settings_of(f->walk.broker, f->walk.broker->cfg);
    struct buf list = BUF_EMPTY;
    put_shorter_time(&list, "", before.default_ms / HOUR_MS, after.default_ms / HOUR_MS);
    put_undo_time(f, &list);
    put_shorter_time(&list, "backup ", before.backup_hours, after.backup_hours);
    set_shortened(f, SLICE("the broker"), &list);
}

/* Warns of a change after which producers can store what no consumer gets. */
static void add_unreadable(struct forecast *f, const struct topic_config *now,
                           const struct change_preview *c)
{
    struct buf text = BUF_EMPTY;
    int32_t read = c->sets_read_queues ? c->read_queues : now->read_queues;
    int32_t written = c->write_queues ?: now->write_queues;
    if (c->forbids_reading && now->perm & PERM_READ)
        buf_printf(&text, "topic %.*s" LOSS_NOT_READABLE, SLICE_ARG(now->name));
    else if (written > read && (written > now->write_queues || read < now->read_queues))
        buf_printf(&text,
                   "topic %.*s will have %d write queues but %d read queues; no consumer gets what "
                   "is sent to the others",
                   SLICE_ARG(now->name), written, read);
    if (text.n) forecast_add_note(f, (struct loss_note){now->name, .text = buf_slice(&text), -1});
    buf_done(&text);
}

static void add_topic(struct forecast *f, struct slice name, const struct change_preview *c)
{
    const struct topic *now = topics_find(f->walk.broker->topics, name);
    if (!now) {
        forecast_add_limit(f, name, RETENTION_DEFAULT, retention_of_new_topic(c->attributes));
        if (c->sets_read_queues) add_unreadable(f, &(struct topic_config){.name = name}, c);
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
    describe_rule(f, now, retention_of_topic(&next));
    add_unreadable(f, &now->config, c);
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
    if (c->removes_heir) {
        forecast_add_heir_removal(f, group);
        return;
    }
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
    describe_settings(f, expiry_settings_parse(b, buf_slice(&text)));
    forecast_add_settings(f, expiry_settings_of(b, b->cfg),
                          expiry_settings_parse(b, buf_slice(&text)));
    buf_done(&text);
}

void handle_preview_settings(struct broker *b, struct call *call)
{
    preview(b, call, SLICE(""), add_settings);
}
