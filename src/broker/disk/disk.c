#include "broker/disk/disk.h"

#include "base/memory_budget.h"
#include "broker/disk/tier_reads.h"
#include "broker/feature.h"
#include "broker/handlers.h"
#include "rpc/call_memory.h"
#include "rpc/call_refusal.h"

#include <stdio.h>
#include <stdlib.h>

static void note_tier_error(struct broker *b, const char *error)
{
    struct disk *disk = feature_disk(b);
    snprintf(disk->last_tier_error, sizeof disk->last_tier_error, "%s", error);
    disk->last_tier_error_ms = tasks_mono_ms(b->tasks);
}

static void on_fetched(struct store_fetch *f)
{
    struct disk_wait *w = LIST_OWNER(f, struct disk_wait, fetch);
    struct broker *b = w->broker;
    list_remove(&w->node);
    feature_disk(b)->fetched_bytes = f->bytes;
    feature_disk(b)->may_read_cold = true;
    feature_disk(b)->was_throttled = f->was_throttled;
    feature_disk(b)->tier_error = f->error;
    if (f->error) note_tier_error(b, f->error);
    w->go_on(w, false);
    feature_disk(b)->tier_error = NULL;
    feature_disk(b)->fetched_bytes = 0;
    feature_disk(b)->may_read_cold = false;
    feature_disk(b)->was_throttled = false;
}

void disk_wait(struct broker *b, struct disk_wait *w)
{
    w->fetch = (struct store_fetch){.done = on_fetched, .timeout_ms = w->tier_timeout_ms};
    w->broker = b;
    list_add(&feature_disk(b)->waits, &w->node);
    store_fetch(b->store, &w->fetch);
}

/* All who wait go on, at the end of the broker. */
static void disk_end(struct broker *b)
{
    while (!list_empty(&feature_disk(b)->waits)) {
        struct disk_wait *w =
            LIST_OWNER(list_first(&feature_disk(b)->waits), struct disk_wait, node);
        store_fetch_cancel(&w->fetch);
        list_remove(&w->node);
        w->go_on(w, true);
    }
}

/* --- whole requests that begin again --- */

struct again {
    struct disk_wait fetched;       /* for bytes that are not in memory */
    struct saver_waiter saved;      /* for a topic that is not on disk yet */
    struct broker *broker;
    struct call *call;
    struct frame *frame;
    struct call_memory memory;
};

static void again_free(struct again *a)
{
    call_memory_done(&a->memory);
    free(a->frame);
    free(a);
}

/* Returns NULL, and refuses the call, if the memory budget has no room for it. */
static struct again *keep_call(struct broker *b, struct call *call)
{
    struct again *a = must_zero(sizeof *a);
    a->broker = b;
    a->call = call;
    a->frame = frame_copy(call->frame);
    call->frame = a->frame;
    call->body = a->frame->body;
    err_t e = call_memory_hold(&a->memory, call, sizeof *a + memory_block_bytes(a->frame));
    if (!e) return a;
    store_forget_cold(b->store);
    call_fail(call, e);
    again_free(a);
    return NULL;
}

/* At the end of the broker connections close before their callers are told. */
static void begin_again(struct again *a, bool stopping)
{
    if (stopping || call_is_abandoned(a->call)) call_drop(a->call);
    else call_resume(a->call, broker_dispatch, a->broker);
    again_free(a);
}

static void on_in_memory(struct disk_wait *w, bool stopping) { begin_again(LIST_OWNER(w, struct again, fetched), stopping); }

static void on_saved(struct saver_waiter *w, err_t e)
{
    struct again *a = LIST_OWNER(w, struct again, saved);
    if (!e) {
        begin_again(a, false);
        return;
    }
    call_fail(a->call, err_in(e, "save the topic"));
    again_free(a);
}

void disk_fetch_and_repeat(struct broker *b, struct call *call)
{
    if (tier_read_gives_up(b)) {
        call_fail(call, tier_read_error(b));
        return;
    }
    struct again *a = keep_call(b, call);
    if (!a) return;
    if (call->code != REQUEST_PULL_MESSAGE && call->code != REQUEST_LITE_PULL_MESSAGE)
        a->fetched.tier_timeout_ms = TIER_WAIT_REQUEST_MS;
    a->fetched.go_on = on_in_memory;
    disk_wait(b, &a->fetched);
}

bool disk_again(struct broker *b, struct call *call)
{
    if (!store_is_cold(b->store)) return false;
    disk_fetch_and_repeat(b, call);
    return true;
}

bool disk_unsaved(struct broker *b, struct call *call, const struct topic *topic)
{
    if (topics_is_saved(b->topics, topic)) return false;
    struct again *a = keep_call(b, call);
    if (!a) return true;
    a->saved.done = on_saved;
    topics_when_saved(b->topics, &a->saved);
    return true;
}

static void repeat_call(struct saver_waiter *w, err_t e)
{
    struct again *a = LIST_OWNER(w, struct again, saved);
    err_drop(e, "the handler decides again");
    if (!a->broker->stopping) {
        begin_again(a, false);
        return;
    }
    call_fail(a->call, err_new(ERR_NOT_AVAILABLE, "the broker is stopping; retry later"));
    again_free(a);
}

/* Returns NULL if the call was refused for lack of memory. */
struct saver_waiter *disk_repeat_call(struct broker *b, struct call *call)
{
    struct again *a = keep_call(b, call);
    if (!a) return NULL;
    a->saved.done = repeat_call;
    return &a->saved;
}

static err_t open_disk(struct broker *b)
{
    list_init(&feature_disk(b)->waits);
    return NULL;
}

const struct feature disk_feature = {
    .state_bytes = sizeof(struct disk),
    .open = open_disk,
    .stop = disk_end,
};
