#include "broker/master_slave/change_copy.h"

#include "broker/feature.h"
#include "broker/group_settings.h"
#include "broker/master_slave/change_format.h"
#include "broker/master_slave/offset_return.h"
#include "broker/replicated/offset_changes.h"
#include "broker/replicated/tier_position.h"
#include "codec/remoting/requests.h"
#include "store/replica.h"
#include "store/tier/upload.h"

#include <stdlib.h>

enum { LOG_POLL_MS = 10, TABLES_PAUSE_MS = 1000 };

struct change_copy {
    struct broker *broker;
    const struct progress_copy *progress;
    struct offset_return *returns;
    void (*tables_changed)(void *ctx);
    void *ctx;
    struct master_client *master; /* NULL: stopped */
    struct timer poll, log_poll;

    struct change_position applied;
    int64_t tables, next_tables_ms;
    uint64_t round_at_gap; /* A later round of the progress must fill the last gap. */
    int64_t current_ms;    /* At this time of the master, the slave had all its offsets. */

    /* The poll in progress. */
    struct progress_rounds rounds; /* when it began */
    struct buf body;
    struct change_reply reply;
    bool has_reply;
};

static void apply_deletions(struct change_copy *copy)
{
    struct slice list = copy->reply.deletions, topic;
    int64_t log_offset;
    while (change_next_deletion(&list, &topic, &log_offset)) {
        store_drop_queues_before(copy->broker->store, topic, log_offset);
    }
    copy->applied.deletions = copy->reply.next.deletions;
}

/* A whole table that was fetched meanwhile may be older or newer, so the changes are then fetched
 * again. So are those after a gap that no table has filled yet. */
static void apply_offsets(struct change_copy *copy)
{
    const struct change_reply *reply = &copy->reply;
    struct progress_rounds rounds = progress_copy_rounds(copy->progress);
    if (reply->has_gap) {
        copy->round_at_gap = rounds.begun;
    } else if (copy->rounds.is_busy || rounds.begun != copy->rounds.begun ||
               rounds.applied <= copy->round_at_gap) {
        return;
    }
    err_t e = offset_changes_apply(copy->broker->offsets, reply->offsets);
    if (!e) copy->applied = reply->next;
    if (!e && !reply->has_gap) copy->current_ms = reply->now_ms;
    err_drop(e, "the copies of the whole table go on");
}

static void request_tables(struct change_copy *copy)
{
    int64_t now_ms = tasks_mono_ms(copy->broker->tasks);
    bool has_gap = progress_copy_rounds(copy->progress).begun == copy->round_at_gap;
    if ((copy->reply.tables == copy->tables && !has_gap) || now_ms < copy->next_tables_ms) return;
    copy->tables = copy->reply.tables;
    copy->next_tables_ms = now_ms + TABLES_PAUSE_MS;
    copy->tables_changed(copy->ctx);
}

/* Returns false if the slave lacks a part of the log. */
static bool apply_reply(struct change_copy *copy)
{
    struct store *store = copy->broker->store;
    const struct change_reply *reply = &copy->reply;
    if (reply->offsets.n && store_log_final(store) < reply->log_end) return false;
    if (reply->deletions.n && store_log_visible(store) < reply->log_end) return false;
    apply_deletions(copy);
    apply_offsets(copy);
    return true;
}

static void apply_when_log_is_synced(void *ctx)
{
    struct change_copy *copy = ctx;
    struct tasks *tasks = copy->broker->tasks;
    if (!apply_reply(copy)) {
        timer_start(tasks, &copy->log_poll, LOG_POLL_MS);
        return;
    }
    request_tables(copy);
    timer_start(tasks, &copy->poll, CHANGE_POLL_MS);
}

static void on_offsets_returned(void *ctx, err_t e)
{
    struct change_copy *copy = ctx;
    if (!e && copy->has_reply) {
        apply_when_log_is_synced(copy);
    } else {
        timer_start(copy->broker->tasks, &copy->poll, copy->broker->cfg->store.ha_metadata_ms);
    }
    err_drop(e, "the copy of the tables reports a master that does not answer");
}

static err_t take_reply(struct change_copy *copy, struct slice body)
{
    int64_t log_offset;
    buf_done(&copy->body);
    buf_put_slice(&copy->body, body);
    err_t e = change_reply_decode(buf_slice(&copy->body), &copy->reply);
    if (e) return e;
    tier_position_follow(copy->broker->store, copy->reply.tier);
    if (group_settings_adopt(copy->broker->settings, copy->reply.settings, NULL))
        broker_configured(copy->broker, copy->reply.settings);
    struct slice list = copy->reply.deletions, topic;
    while (change_next_deletion(&list, &topic, &log_offset)) {
        offset_return_forget(copy->returns, topic);
    }
    return NULL;
}

static void on_changes(void *ctx, err_t e, const struct frame *reply)
{
    struct change_copy *copy = ctx;
    if (!e) e = take_reply(copy, reply->body);
    copy->has_reply = !e;
    if (e && err_code(e) != ERR_NOT_SUPPORTED && err_code(e) != ERR_REFUSED) {
        on_offsets_returned(copy, e);
        return;
    }
    if (err_code(e) == ERR_NOT_SUPPORTED) tier_position_follow(copy->broker->store, SLICE(""));
    err_drop(e, "a Java master, or one of release 0.2.0, sends only whole tables");
    offset_return_start(copy->returns, copy->master,
                        copy->has_reply && copy->current_ms > copy->reply.rewound_ms);
}

static void poll_master(void *ctx)
{
    struct change_copy *copy = ctx;
    struct buf body = BUF_EMPTY;
    copy->rounds = progress_copy_rounds(copy->progress);
    struct change_request request = {.after = copy->applied,
                                     .wanted_tier_end = store_log_wanted_end(copy->broker->store),
                                     .slave_id = copy->broker->cfg->broker.id};
    change_request_encode(&request, &body);
    master_client_post(copy->master, REQUEST_GET_SLAVE_CHANGES, buf_slice(&body), on_changes, copy);
    buf_done(&body);
}

void change_copy_start(struct change_copy *copy, const char *address)
{
    copy->master = master_client_new(copy->broker, address);
    poll_master(copy);
}

void change_copy_stop(struct change_copy *copy)
{
    timer_stop(copy->broker->tasks, &copy->poll);
    timer_stop(copy->broker->tasks, &copy->log_poll);
    master_client_free(copy->master);
    copy->master = NULL;
}

void change_copy_note_request(struct change_copy *copy, const struct call *call)
{
    offset_return_note(copy->returns, call);
}

err_t change_copy_open(struct broker *b, const struct progress_copy *progress,
                       void (*tables_changed)(void *ctx), void *ctx, struct change_copy **out)
{
    struct change_copy *copy = must_alloc(sizeof *copy);
    *copy = (struct change_copy){
        .broker = b, .progress = progress, .tables_changed = tables_changed, .ctx = ctx};
    timer_init(&copy->poll, poll_master, copy);
    timer_init(&copy->log_poll, apply_when_log_is_synced, copy);
    err_t e = offset_return_open(b, on_offsets_returned, copy, &copy->returns);
    if (e) {
        free(copy);
        return e;
    }
    *out = copy;
    return NULL;
}

err_t change_copy_close(struct change_copy *copy)
{
    err_t e = offset_return_close(copy->returns);
    buf_done(&copy->body);
    free(copy);
    return e;
}
