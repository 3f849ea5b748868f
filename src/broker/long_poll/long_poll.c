#include "broker/long_poll/long_poll.h"

#include "broker/accounts/access.h"
#include "broker/disk/tier_reads.h"
#include "broker/exclusions.h"
#include "os/server_clock.h"

#include <assert.h>

enum {
    /* As in Apache RocketMQ, a pop ends this long before its poll time does, and is refused from
     * 500 ms after it. */
    ENDS_EARLY_MS = 50,
    TOO_LATE_MS = ENDS_EARLY_MS + 500,
    /* A request may wait for memory this long past its deadline. */
    MEMORY_GRACE_MS = 300,
    MEMORY_RETRY_MS = 50,
    BLOCKED_RETRY_MS = 10,
};

/* --- the deadline --- */

int64_t long_poll_deadline_ms(const struct broker *b, int64_t born_ms, int64_t poll_ms)
{
    int64_t end_ms, left_ms;
    born_ms = server_clock_from_client(b->tasks, born_ms, born_ms);
    if (__builtin_add_overflow(born_ms, poll_ms, &end_ms)) end_ms = INT64_MAX;
    if (__builtin_sub_overflow(end_ms, tasks_wall_ms(b->tasks) + ENDS_EARLY_MS, &left_ms))
        left_ms = 0;
    if (left_ms > HOLD_MAX_MS) left_ms = HOLD_MAX_MS;
    if (left_ms < -HOLD_MAX_MS) left_ms = -HOLD_MAX_MS;
    return tasks_mono_ms(b->tasks) + left_ms;
}

err_t long_poll_admit(const struct broker *b, const struct long_poll_kind *kind,
                      int64_t deadline_ms)
{
    char host[ADDR_TEXT_MAX];
    if (b->stopping && !kind->serves_while_stopping)
        return err_new(ERR_POLLING_TIMEOUT,
                       "the broker is stopping; retry later or on another broker");
    if (kind->lateness == LATE_SERVED || tasks_mono_ms(b->tasks) - TOO_LATE_MS <= deadline_ms)
        return NULL;
    return err_new(ERR_POLLING_TIMEOUT, "the broker[%s] pop message is timeout too much",
                   addr_format_ip(&b->advertised, host));
}

/* --- memory and the user's share --- */

static err_t hold_memory(struct long_poll *poll)
{
    if (poll->memory.request_bytes) return NULL;
    return call_memory_hold(&poll->memory, poll->call, poll->kind->kept_bytes(poll));
}

static err_t claim_slot(struct long_poll *poll, int64_t free_slots)
{
    err_t e = hold_memory(poll);
    if (e) return e;
    struct wait_demand demand = {poll->kind->pool, free_slots, poll->memory.request_bytes};
    return holdings_begin_wait(poll->broker, poll->call, demand, &poll->claim);
}

err_t long_poll_reserve(struct long_poll *poll)
{
    err_t e = claim_slot(poll, poll->kind->free_slots(poll));
    poll->is_reserved = !e;
    return e;
}

static bool is_granted(err_t refusal)
{
    if (!refusal) return true;
    err_drop(refusal, "the client is told that polling is full");
    return false;
}

static void release(struct long_poll *poll)
{
    assert(!poll->waiter.hold && !list_linked(&poll->in_line)); /* LP1 */
    call_memory_done(&poll->memory);
    holdings_end_wait(poll->broker, &poll->claim);
}

/* --- the end --- */

static bool has_stopped(const struct long_poll *poll)
{
    return poll->kind->has_stopped && poll->kind->has_stopped(poll);
}

static void pass_on(struct long_poll *poll)
{
    if (poll->kind->pass_on && !has_stopped(poll)) poll->kind->pass_on(poll);
}

void long_poll_end(struct long_poll *poll, enum long_poll_outcome outcome, err_t e)
{
    assert((e != NULL) == (outcome == LONG_POLL_THROTTLED || outcome == LONG_POLL_FAILED));
    release(poll);
    poll->kind->answer(poll, outcome, e);
    if (outcome == LONG_POLL_FAILED) pass_on(poll);
    poll->kind->free(poll);
}

static void drop(struct long_poll *poll)
{
    release(poll);
    call_drop(poll->call);
    pass_on(poll);
    poll->kind->free(poll);
}

/* --- the waits --- */

static void end_wait(void *ctx, enum wake_reason reason)
{
    struct long_poll *poll = ctx;
    poll->is_last_scan |= reason != WAKE_ARRIVED;
    long_poll_resume(poll);
}

static void on_woken(struct waiter *waiter, enum wake_reason reason)
{
    struct long_poll *poll = LIST_OWNER(waiter, struct long_poll, waiter);
    list_remove(&waiter->in_conn);
    list_remove(&poll->in_line);
    if (!poll->is_reserved) holdings_end_wait(poll->broker, &poll->claim);
    if (poll->kind->unpark) poll->kind->unpark(poll);
    end_wait(poll, reason);
}

void long_poll_line_up(struct long_poll *poll, struct list *line)
{
    /* Most requests arrive in the order of their deadlines. */
    struct list_node *before = line->head.prev;
    while (before != &line->head &&
           LIST_OWNER(before, struct long_poll, in_line)->deadline_ms > poll->deadline_ms) {
        before = before->prev;
    }
    poll->in_line = (struct list_node){.prev = before, .next = before->next};
    before->next->prev = &poll->in_line;
    before->next = &poll->in_line;
    hold_park(&poll->broker->hold, &poll->waiter, poll->deadline_ms);
}

/* As in Apache RocketMQ, a full pool is reported even to a request that has no time left. */
static bool may_park(struct long_poll *poll, enum long_poll_outcome *out_instead)
{
    *out_instead = LONG_POLL_EMPTY;
    if (poll->is_last_scan || !poll->awaits_messages || poll->call->oneway) return false;
    bool has_time = poll->deadline_ms > tasks_mono_ms(poll->broker->tasks);
    if (poll->is_reserved) return has_time;
    int64_t free_slots = poll->kind->free_slots(poll);
    if (free_slots > 0 && !has_time) return false;
    *out_instead = LONG_POLL_FULL;
    return free_slots > 0 && is_granted(claim_slot(poll, free_slots));
}

static void wait_for_messages(struct long_poll *poll)
{
    enum long_poll_outcome instead;
    quota_reader_give_up_turn(&poll->quota);
    if (!may_park(poll, &instead)) {
        long_poll_end(poll, instead, NULL);
        return;
    }
    poll->call->held = true;
    poll->waiter.wake = on_woken;
    list_add(rpc_conn_waiting(poll->call->conn), &poll->waiter.in_conn);
    poll->kind->park(poll);
}

static void on_pause_over(struct waiter *waiter, enum wake_reason reason)
{
    (void)reason;
    list_remove(&waiter->in_conn);
    long_poll_resume(LIST_OWNER(waiter, struct long_poll, waiter));
}

static void pause_for(struct long_poll *poll, int64_t pause_ms)
{
    struct broker *b = poll->broker;
    poll->waiter.wake = on_pause_over;
    list_add(rpc_conn_waiting(poll->call->conn), &poll->waiter.in_conn);
    hold_park(&b->hold, &poll->waiter, tasks_mono_ms(b->tasks) + pause_ms);
}

/* Meanwhile a request of another connection may be able to take the messages. */
static void wait_for_memory(struct long_poll *poll)
{
    const struct broker *b = poll->broker;
    if (!poll->has_lacked_memory) pass_on(poll);
    poll->has_lacked_memory = true;
    bool is_late = tasks_mono_ms(b->tasks) - MEMORY_GRACE_MS > poll->deadline_ms;
    if (is_late || poll->is_last_scan || b->hold.holds_nothing)
        long_poll_end(poll, LONG_POLL_FULL, NULL);
    else
        pause_for(poll, MEMORY_RETRY_MS);
}

/* Even a request without time waits once, so that a client which repeats it does not spin. */
static void wait_while_blocked(struct long_poll *poll)
{
    const struct broker *b = poll->broker;
    bool has_time = !poll->was_blocked || tasks_mono_ms(b->tasks) < poll->deadline_ms;
    poll->was_blocked = true;
    pass_on(poll);
    if (has_time && !poll->is_last_scan && !b->hold.holds_nothing)
        pause_for(poll, BLOCKED_RETRY_MS);
    else
        long_poll_end(poll, LONG_POLL_EMPTY, NULL);
}

/* Meanwhile a request of another user may be able to take the messages. */
static void wait_for_quota(struct long_poll *poll)
{
    struct quota_resume resume = {end_wait, poll, .until_ms = poll->deadline_ms};
    poll->has_lacked_quota = true;
    pass_on(poll);
    err_t e = quota_reader_wait(&poll->quota, poll->is_last_scan ? NULL : &resume);
    if (e) long_poll_end(poll, LONG_POLL_THROTTLED, e);
}

static void on_fetched(struct disk_wait *wait, bool stopping)
{
    struct long_poll *poll = LIST_OWNER(wait, struct long_poll, disk);
    if (stopping)
        drop(poll);
    else
        long_poll_resume(poll);
}

static void wait_for_disk(struct long_poll *poll)
{
    if (tier_read_gives_up(poll->broker))
        long_poll_end(poll, LONG_POLL_FAILED, tier_read_error(poll->broker));
    else
        disk_wait(poll->broker, &poll->disk);
}

void long_poll_wait(struct long_poll *poll, enum scan_result result)
{
    if (result == SCAN_EMPTY) {
        wait_for_messages(poll);
    } else if (!is_granted(hold_memory(poll))) {
        store_forget_cold(poll->broker->store);
        long_poll_end(poll, LONG_POLL_FULL, NULL);
    } else if (result == SCAN_COLD) {
        wait_for_disk(poll);
    } else if (result == SCAN_LACKS_QUOTA) {
        wait_for_quota(poll);
    } else if (result == SCAN_LACKS_MEMORY) {
        wait_for_memory(poll);
    } else if (result == SCAN_BLOCKED) {
        wait_while_blocked(poll);
    } else {
        assert(result == SCAN_MORE);
        pause_for(poll, 0);
    }
}

/* --- scanning --- */

void long_poll_init(struct long_poll *poll, struct slice topic, struct slice group)
{
    poll->quota =
        (struct quota_reader){poll->broker, poll->call, topic, group, INT32_MAX, INT32_MAX};
    poll->waiter.principal = &poll->call->principal;
    poll->disk.go_on = on_fetched;
    poll->disk.tier_timeout_ms = poll->kind->tier_timeout_ms;
    list_node_init(&poll->in_line);
}

void long_poll_run(struct long_poll *poll)
{
    enum scan_result result;
    err_t e = poll->kind->scan(poll, &result);
    if (e) {
        long_poll_end(poll, LONG_POLL_FAILED, e);
    } else if (result == SCAN_FOUND) {
        long_poll_end(poll, LONG_POLL_FOUND, NULL);
    } else if (result == SCAN_ANSWERED) {
        release(poll);
        poll->kind->free(poll);
    } else if (result != SCAN_DETACHED) {
        long_poll_wait(poll, result);
    }
}

void long_poll_resume(struct long_poll *poll)
{
    struct broker *b = poll->broker;
    if (has_stopped(poll) || !rpc_conn_open(poll->call->conn)) {
        drop(poll);
        return;
    }
    /* The last scan begins at the deadline, and a quota's line may keep a request beyond it. */
    bool may_be_late =
        poll->kind->lateness != LATE_REFUSED || poll->is_last_scan || poll->has_lacked_quota;
    err_t e = long_poll_admit(b, poll->kind, may_be_late ? INT64_MAX : poll->deadline_ms);
    if (e && !b->stopping && tier_read_has_failed(b)) {
        err_drop(e, "clients take a timeout for an empty queue");
        e = tier_read_error(b);
    }
    if (!e) e = access_check_waiting(b, poll->call, poll->quota.group, poll->quota.topic);
    if (!e) e = exclusions_check_reader(b, poll->call, poll->quota.group);
    poll->is_resumed = true;
    if (e)
        long_poll_end(poll, LONG_POLL_FAILED, e);
    else
        long_poll_run(poll);
}
