/* Reads and swaps the group's record in etcd, and rejects one that has gone back in time. */
#include "failover/node.h"

#include "base/log.h"
#include "etcd/etcd.h"
#include "failover/group_lookup.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

enum { PAUSE_AFTER_ERROR_MS = 100, CHECK_WRITES_MS = 3000, CHECK_AGAIN_MS = 500 };

struct etcd_options record_view_etcd_options(const struct failover *node)
{
    return group_lookup_etcd_options(node->cfg, node->view.tls);
}

void record_view_init(struct failover *node, const struct tls *tls)
{
    node->view.tls = tls;
    struct etcd_options options = record_view_etcd_options(node);
    node->view.key = group_lookup_key(node->cfg);
    node->view.etcd = etcd_new(node->options.loop, &options);
    node->view.answered_ms = INT64_MIN / 2;
}

void record_view_done(struct failover *node)
{
    etcd_free(node->view.etcd);
    buf_done(&node->view.value);
    free(node->view.key);
}

static err_t check_record(struct failover *node, const struct group_record *found)
{
    const struct record_view *view = &node->view;
    struct group_history history = {view->has_record ? &view->record : NULL,
                                    epochs_last(&node->epochs),
                                    view->has_record ? view->stale : view->was_behind_log};
    return group_check_history(history, found);
}

static void mark_stale(struct failover *node, err_t e)
{
    struct record_view *view = &node->view;
    snprintf(view->trouble, sizeof view->trouble, "the group's record in etcd cannot be used: %s",
             err_text(e));
    if (!view->stale) {
        log_error("failover.etcd_stale key=\"%s\" why=\"%s\" text=\"etcd may have been restored "
                  "from a backup; there are no elections until 'skylark admin cluster repair' "
                  "is run\"",
                  view->key, err_text(e));
    }
    view->stale = true;
    err_free(e);
}

static void accept_record(struct failover *node, const struct group_record *found)
{
    struct record_view *view = &node->view;
    assert(found->epoch >= view->record.epoch); /* F9 */
    if (view->stale) log_info("failover.etcd_current key=\"%s\"", view->key);
    view->stale = false;
    view->record = *found;
    view->has_record = true;
    if (node->leader.sender) in_sync_load(node);
}

/* A store that has never joined the removed group may found another under its name. */
static void take_mark(struct failover *node)
{
    struct record_view *view = &node->view;
    view->stale = false;
    view->is_removed = *node->identity.group_id || view->has_record;
    if (!view->is_removed) return;
    retirement_describe(buf_slice(&view->value), view->removal);
    log_warn("failover.group_removed key=\"%s\" text=\"this broker group was removed from the "
             "cluster, and serves nobody; stop it\"",
             view->key);
}

/* Any other store of the group may be behind the rest without knowing, so it needs a repair. */
static bool is_fresh_from_backup(const struct failover *node)
{
    return node->restored_end >= 0 && !node->view.has_record;
}

static void take_absence(struct failover *node)
{
    struct record_view *view = &node->view;
    if (*node_group_id(node)) node->cluster.expects_head = true;
    if (view->has_value || (*node_group_id(node) && !is_fresh_from_backup(node)))
        mark_stale(node, err_new(ERR_NOT_FOUND, "it is missing"));
    else
        view->stale = false;
}

static bool is_rival(const struct failover *node, const struct group_record *found)
{
    const char *own = node_group_id(node);
    return found->claim == CLAIM_GRANTED || (*own && strcmp(own, found->group_id) != 0);
}

static void take_rival(struct failover *node, const struct group_record *found)
{
    struct record_view *view = &node->view;
    if (strcmp(view->rival.group_id, found->group_id) != 0) view->rival_ms = node_now(node);
    view->rival = *found;
    view->has_rival = true;
    if (found->claim != CLAIM_GRANTED)
        mark_stale(node, err_new(ERR_REFUSED, "it belongs to another group than this store"));
    else if (is_fresh_from_backup(node))
        view->stale = false;
    else
        mark_stale(node, err_new(ERR_NOT_FOUND, "it is that of a dissolved group"));
}

static void take_value(struct failover *node, struct slice value)
{
    struct record_view *view = &node->view;
    bool unchanged = view->was_read && view->has_value == (value.p != NULL) &&
                     slice_eq(buf_slice(&view->value), value.p ? value : buf_slice(&view->value));
    if (unchanged && !view->stale) return;
    view->was_read = true;
    view->has_value = value.p;
    buf_clear(&view->value);
    if (value.p) buf_put_slice(&view->value, value);
    view->stale_epoch = 0;
    view->stale_version = 0;
    view->has_rival = false;
    if (!value.p || founding_is_lost_mark(value)) {
        take_absence(node);
        return;
    }
    if (retirement_is_mark(value)) {
        take_mark(node);
        return;
    }
    struct group_record found;
    err_t e = group_record_decode(value, &found);
    if (!e) {
        view->stale_epoch = found.epoch;
        view->stale_version = found.version;
        if (is_rival(node, &found)) {
            take_rival(node, &found);
            return;
        }
        view->was_behind_log |= found.epoch < epochs_last(&node->epochs);
        e = check_record(node, &found);
    }
    if (e)
        mark_stale(node, e);
    else
        accept_record(node, &found);
}

/* The machine that fails may also be the one with the DNS server. */
static void resolve_members(struct failover *node)
{
    const struct group_record *record = &node->view.record;
    etcd_resolve_ahead(node->view.etcd);
    for (size_t i = 0; i < record->count; i++) {
        if (record->members[i].removed) continue;
        loop_resolve_ahead(node->options.loop, slice_text(record->members[i].address));
        loop_resolve_ahead(node->options.loop, slice_text(record->members[i].ha_address));
    }
}

static bool is_refusal(err_t e)
{
    return err_code(e) == ERR_REFUSED || err_code(e) == ERR_NO_PERMISSION;
}

static void on_answer(void *ctx, err_t e, const struct etcd_result *result)
{
    struct failover *node = ctx;
    struct record_view *view = &node->view;
    bool had_failed = !view->reachable && view->trouble[0];
    view->busy = false;
    view->reachable = !e;
    view->answered_ms = node_now(node);
    node_wake(node);
    if (e) {
        snprintf(view->trouble, sizeof view->trouble, "etcd %s: %s",
                 is_refusal(e) ? "refuses requests" : "does not answer", err_text(e));
        if (!is_refusal(e)) view->write_trouble[0] = 0;
        if (!had_failed && !*view->write_trouble) {
            log_error("failover.etcd_unreachable why=\"%s\" text=\"an intact group keeps working, "
                      "but cannot elect a leader or change its in-sync set\"",
                      err_text(e));
        }
        err_free(e);
        return;
    }
    if (had_failed && !*view->write_trouble) log_info("failover.etcd_reachable");
    take_value(node, result->value);
    resolve_members(node);
}

static void on_read(void *ctx, err_t e, const struct etcd_result *result)
{
    struct failover *node = ctx;
    struct record_view *view = &node->view;
    pace_add(&view->reads, node_now(node) - view->read_ms);
    if (pace_end_window(&view->reads, node_now(node)))
        view->delay_ms = pace_of_requests_ms(&view->reads);
    on_answer(node, e, result);
}

static void on_writes_checked(void *ctx, err_t e, const struct etcd_result *result)
{
    struct failover *node = ctx;
    struct record_view *view = &node->view;
    bool had_failed = *view->write_trouble;
    (void)result;
    view->is_checking = false;
    node->cluster.home.is_full = etcd_error_is_full(e);
    view->check_ms = node_now(node) + (e ? CHECK_AGAIN_MS : CHECK_WRITES_MS);
    view->write_trouble[0] = 0;
    if (!e && had_failed) log_info("failover.etcd_reachable");
    if (is_refusal(e) || (e && view->reachable)) {
        snprintf(view->write_trouble, sizeof view->write_trouble, "etcd does not accept writes: %s",
                 err_text(e));
    }
    if (is_refusal(e) && !had_failed) {
        log_error("failover.etcd_read_only why=\"%s\" text=\"an intact group keeps working, but "
                  "cannot elect a leader or change its in-sync set\"",
                  err_text(e));
    }
    err_free(e);
}

void record_view_check_writes(struct failover *node)
{
    struct record_view *view = &node->view;
    if (view->is_checking || !view->reachable || node_now(node) < view->check_ms) return;
    view->is_checking = true;
    etcd_check_write(view->etcd, slice_text(view->key), on_writes_checked, node);
}

bool record_view_is_idle(const struct failover *node)
{
    const struct record_view *view = &node->view;
    if (view->busy || !view->was_read || view->is_removed) return false;
    return view->reachable || node_now(node) - view->answered_ms >= PAUSE_AFTER_ERROR_MS;
}

void record_view_poll(struct failover *node, int64_t period_ms)
{
    struct record_view *view = &node->view;
    if (view->busy || node_now(node) - view->answered_ms < period_ms) return;
    view->busy = true;
    view->read_ms = node_now(node);
    etcd_get(view->etcd, slice_text(view->key), on_read, node);
}

void record_view_swap_value(struct failover *node, struct slice value)
{
    struct record_view *view = &node->view;
    struct slice expected = {NULL, 0};
    assert(view->was_read && !view->busy); /* F1 */
    if (view->has_value) expected = view->value.n ? buf_slice(&view->value) : SLICE("");
    view->busy = true;
    etcd_swap(view->etcd, slice_text(view->key), expected, value, on_answer, node);
}

void record_view_swap(struct failover *node, struct group_record *draft)
{
    struct buf value = BUF_EMPTY;
    draft->version++;
    group_record_encode(draft, &value);
    record_view_swap_value(node, buf_slice(&value));
    buf_done(&value);
}

void record_view_forget(struct failover *node)
{
    struct record_view *view = &node->view;
    view->record = (struct group_record){0};
    view->has_record = view->has_rival = view->was_read = view->was_behind_log = false;
}
