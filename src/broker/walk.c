#include "broker/walk.h"

#include "base/memory_budget.h"
#include "broker/disk/tier_reads.h"
#include "broker/feature.h"
#include "rpc/large_reply.h"
#include "rpc/reply_parts.h"

enum { RESTARTS_MAX = 3, RESERVED_MAX_BYTES = 64 << 20 };

struct walks {
    struct list running;
    size_t count;
};

static void end_walk(struct walk *walk)
{
    timer_stop(walk->broker->tasks, &walk->timer);
    list_remove(&walk->node);
    feature_walks(walk->broker)->count--;
    if (walk->call) call_drop(walk->call);
    buf_done(&walk->body);
    walk->release(walk);
}

static void resume_walk(void *ctx)
{
    struct walk *walk = ctx;
    walk->budget = WALK_BUDGET;
    /* An earlier reader of this iteration may have left the store cold. */
    store_forget_cold(walk->broker->store);
    while (*walk->steps && !(walk->call && call_is_abandoned(walk->call))) {
        switch ((*walk->steps)(walk)) {
        case WALK_COLD: disk_wait(walk->broker, &walk->disk); return;
        case WALK_MORE: timer_start(walk->broker->tasks, &walk->timer, 0); return;
        case WALK_DONE: break;
        }
        walk->steps++;
        walk->at = 0;
    }
    end_walk(walk);
}

static void on_fetched(struct disk_wait *wait, bool stopping)
{
    struct walk *walk = LIST_OWNER(wait, struct walk, disk);
    if (stopping) {
        end_walk(walk);
    } else {
        resume_walk(walk);
    }
}

void walk_start(struct walk *walk)
{
    struct walks *all = feature_walks(walk->broker);
    if (walk->call && walks_are_full(walk->broker)) {
        call_fail(walk->call,
                  err_new(ERR_BUSY, "%d requests for summaries are running; try again", WALKS_MAX));
        walk->release(walk);
        return;
    }
    all->count++;
    list_add(&all->running, &walk->node);
    timer_init(&walk->timer, resume_walk, walk);
    walk->disk.go_on = on_fetched;
    walk->disk.tier_timeout_ms = TIER_WAIT_LISTING_MS;
    walk->started_ms = tasks_mono_ms(walk->broker->tasks);
    resume_walk(walk);
}

void walk_cancel(struct walk *walk)
{
    end_walk(walk);
}

bool walks_are_full(const struct broker *broker)
{
    return feature_walks(broker)->count >= WALKS_MAX;
}

bool walk_restarts(struct walk *walk, size_t moves)
{
    bool has_moved = walk->at && walk->moves != moves;
    walk->moves = moves;
    if (!has_moved) return false;
    walk->at = 0;
    /* A table that changes all the time is walked in one iteration, so that the walk ends. */
    if (++walk->restarts >= RESTARTS_MAX) walk->budget = INT64_MAX;
    return true;
}

bool walk_may_read(const struct walk *walk)
{
    return tasks_mono_ms(walk->broker->tasks) - walk->started_ms < walk->reads_for_ms;
}

bool walk_must_wait(struct walk *walk, bool *out_missed)
{
    if (!store_is_cold(walk->broker->store)) return false;
    if (walk_may_read(walk)) return true;
    store_forget_cold(walk->broker->store);
    *out_missed = true;
    return false;
}

void walk_open_rows(struct walk *walk)
{
    buf_clear(&walk->body);
    json_out_init(&walk->json, &walk->body, JSON_STRICT);
    json_put_object(&walk->json);
    json_put_key(&walk->json, SLICE("rows"));
    json_put_array(&walk->json);
}

void walk_reserve_rows(struct walk *walk, size_t count)
{
    if (!walk->at || walk->at >= count) return;
    size_t rest_bytes = walk->body.n / walk->at * (count - walk->at);
    size_t most_bytes = memory_budget_cap(RESERVED_MAX_BYTES, WALKS_MAX);
    if (rest_bytes <= walk->body.cap - walk->body.n || rest_bytes > most_bytes) return;
    buf_reserve(&walk->body, rest_bytes + rest_bytes / 4);
}

enum walk_result walk_reply_rows(struct walk *walk)
{
    json_put_array_end(&walk->json);
    json_put_object_end(&walk->json);
    walk_reply(walk);
    return WALK_DONE;
}

void walk_reply(struct walk *walk)
{
    struct call *call = walk->call;
    walk->call = NULL;
    if (walk->body.n > call_max_reply_bytes(call)) {
        call_fail(call, err_new(ERR_REFUSED, "the summary has %zu bytes; a reply is limited to %zu",
                                walk->body.n, call_max_reply_bytes(call)));
        return;
    }
    large_reply_send_text(call, NULL, NULL, &walk->body);
}

static err_t open_walks(struct broker *broker)
{
    list_init(&feature_walks(broker)->running);
    return NULL;
}

static void stop_walks(struct broker *broker)
{
    LIST_EACH(&feature_walks(broker)->running, node) {
        end_walk(LIST_OWNER(node, struct walk, node));
    }
}

const struct feature walks_feature = {
    .state_bytes = sizeof(struct walks),
    .open = open_walks,
    .stop = stop_walks,
};
