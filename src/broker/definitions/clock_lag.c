/* Measures how far this leader's clock is behind the stamps that the cluster would issue now, and
 * saves that. A later leader can then compare this one's store times with stamps (BD10). */
#include "broker/definitions/state.h"

#include "base/clamped.h"
#include "broker/cluster_client.h"
#include "broker/definitions/deletion_rule.h"
#include "broker/replicated/replicated.h"
#include "codec/body/body_definitions.h"
#include "codec/body/body_host.h"
#include "codec/remoting/requests.h"

#include <stdlib.h>

enum {
    READ_PERIOD_MS = 30000,
    UNREACHABLE_PERIOD_MS = 5000,
    LONG_PERIOD_MS = 600000, /* after a refusal, and for host facts, which test the disk */
    NOISE_MS = 10,
    ROUNDING_MS = 100,
    HOLD_MS = 60000, /* By then, no message from before a correction is in doubt any more. */
};

struct peer_clock {
    struct broker_definitions *d;
    char *name;
    int64_t offset_ms; /* its wall time minus our monotonic time; INT64_MIN if unknown */
    int64_t due_ms;    /* INT64_MAX while it is asked */
};

/* --- reading the other groups' clocks --- */

static void end_read(struct peer_clock *peer, int64_t clock_ms, int64_t pause_ms)
{
    if (clock_ms > 0) peer->offset_ms = clock_ms - definitions_now(peer->d);
    peer->due_ms = definitions_now(peer->d) + pause_ms;
}

static void ask(struct peer_clock *peer, int32_t code, rpc_done *done)
{
    peer->due_ms = INT64_MAX;
    broker_ask_sibling(peer->d->broker, slice_text(peer->name),
                       &(struct rpc_request){.code = code, .done = done, .ctx = peer});
}

/* Takes e. Only the numbers of `out` stay valid. After a failure, it arranges the next read. */
static bool decode_reply(struct peer_clock *peer, err_t e, const struct rpc_reply *reply,
                         const struct bean *bean, void *out)
{
    struct arena arena = ARENA_EMPTY;
    int32_t code = e ? RESPONSE_SYSTEM_ERROR : reply->frame->code;
    if (code == RESPONSE_SUCCESS) e = bean_decode(bean, reply->frame->body, &arena, "clock", out);
    bool has_failed = e || code != RESPONSE_SUCCESS;
    if (has_failed)
        end_read(peer, 0, code == RESPONSE_NO_PERMISSION ? LONG_PERIOD_MS : UNREACHABLE_PERIOD_MS);
    err_drop(e, "the group's last known clock counts");
    arena_done(&arena);
    return !has_failed;
}

static void on_host_facts(void *ctx, err_t e, const struct rpc_reply *reply)
{
    struct host_facts facts = {0};
    if (decode_reply(ctx, e, reply, &host_facts_bean, &facts))
        end_read(ctx, facts.clock_ms, LONG_PERIOD_MS);
}

/* The report of release 0.3.0 has no clock. */
static void on_report(void *ctx, err_t e, const struct rpc_reply *reply)
{
    struct definitions_report report = {0};
    if (!decode_reply(ctx, e, reply, &definitions_report_bean, &report)) return;
    if (report.clock_ms) {
        end_read(ctx, report.clock_ms, READ_PERIOD_MS);
    } else {
        ask(ctx, REQUEST_GET_HOST_FACTS, on_host_facts);
    }
}

static void read_if_due(void *ctx, struct slice name)
{
    struct broker_definitions *d = ctx;
    if (slice_eq(name, slice_text(d->broker->cfg->broker.name))) return;
    struct peer_clock *peer = map_get(&d->clock.peers, name);
    if (!peer) {
        peer = must_alloc(sizeof *peer);
        *peer = (struct peer_clock){d, must_dup(name), INT64_MIN};
        map_put(&d->clock.peers, name, peer);
    }
    if (peer->due_ms <= definitions_now(d)) ask(peer, REQUEST_GET_DEFINITIONS_STATUS, on_report);
}

static void peer_clock_free(void *value)
{
    struct peer_clock *peer = value;
    free(peer->name);
    free(peer);
}

static void read_clocks(struct broker_definitions *d)
{
    const struct map_entry *entry;
    d->clock.next_reads_ms = definitions_now(d) + RETRY_MS;
    definitions_each_member(d->broker, read_if_due, d);
    for (size_t at = 0; (entry = map_next(&d->clock.peers, &at));) {
        const struct peer_clock *peer = entry->value;
        bool has_left = peer->due_ms <= definitions_now(d) - RETRY_MS;
        if (has_left) peer_clock_free(map_remove(&d->clock.peers, entry->key));
    }
}

/* --- the lag --- */

/* Stamps never decrease, so the last one can be ahead of every clock. */
static int64_t measure_lag(const struct broker_definitions *d, int64_t last_stamp)
{
    int64_t latest_ms = last_stamp / STAMPS_PER_MS;
    const struct map_entry *entry;
    for (size_t at = 0; (entry = map_next(&d->clock.peers, &at));) {
        const struct peer_clock *peer = entry->value;
        int64_t clock_ms = clamped_plus(peer->offset_ms, definitions_now(d));
        if (clock_ms > latest_ms) latest_ms = clock_ms;
    }
    int64_t lag_ms = clamped_minus(latest_ms, tasks_wall_ms(d->broker->tasks));
    return lag_ms < NOISE_MS ? 0 : clamped_plus(lag_ms, ROUNDING_MS) / ROUNDING_MS * ROUNDING_MS;
}

struct copy_entry clock_lag_entry(const struct broker_definitions *d, uint8_t value[static 8])
{
    put_be64(value, (uint64_t)d->clock.lag_ms);
    return (struct copy_entry){COPY_CLOCK_LAG, SLICE(""), slice_of(value, 8)};
}

void clock_lag_step(struct broker_definitions *d, const struct definitions_status *status)
{
    struct clock_lag *clock = &d->clock;
    uint8_t value[8];
    if (!replicated_is_on(d->broker) || d->stage <= STAGE_NEW) return;
    if (definitions_now(d) >= clock->next_reads_ms) read_clocks(d);
    struct lag_facts facts = {
        .measured_ms = measure_lag(d, status->last_stamp),
        .saved_ms = clock->lag_ms,
        .is_applied = late_deletion_is_applied(d, status),
        .has_hold = clock->held_until_ms,
        .is_hold_over = definitions_now(d) >= clock->held_until_ms,
    };
    enum lag_action action = deletion_rule_update_lag(&facts);
    if (action == LAG_WAIT) return;
    clock->held_until_ms = definitions_now(d) + HOLD_MS;
    if (action == LAG_RENEW_HOLD) return;
    clock->lag_ms = facts.measured_ms;
    saved_copy_note(d, clock_lag_entry(d, value));
}

void clock_lag_done(struct broker_definitions *d)
{
    map_done_with(&d->clock.peers, peer_clock_free);
}
