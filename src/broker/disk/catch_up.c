#include "broker/disk/catch_up.h"

#include "broker/disk/disk.h"
#include "broker/disk/tier_reads.h"

#include <stdlib.h>

enum { THROTTLED_KEPT_MS = 10000, THROTTLED_MAX = 10000, PAUSE_KEPT_MS = 1000 };

/* An odd constant with well-mixed bits: 2^64 divided by the golden ratio. */
static const uint64_t MIX = 0x9E3779B97F4A7C15;

/* --- the cold-read throttle --- */

static struct buf throttled_key(struct slice group, struct slice topic)
{
    struct buf key = BUF_EMPTY;
    buf_put_slice(&key, group);
    buf_put_u8(&key, 0);
    buf_put_slice(&key, topic);
    return key;
}

static void note_throttled(struct broker *broker, const struct catch_up_reader *reader)
{
    struct map *throttled = &feature_catch_up(broker)->throttled;
    struct buf key = throttled_key(reader->group, reader->topic);
    int64_t *at_ms = map_get(throttled, buf_slice(&key));
    if (!at_ms && throttled->count < THROTTLED_MAX) {
        at_ms = must_alloc(sizeof *at_ms);
        map_put(throttled, buf_slice(&key), at_ms);
    }
    if (at_ms) *at_ms = tasks_mono_ms(broker->tasks);
    buf_done(&key);
}

static bool is_recent(const struct broker *broker, const int64_t *at_ms)
{
    return at_ms && tasks_mono_ms(broker->tasks) - *at_ms < THROTTLED_KEPT_MS;
}

bool catch_up_is_throttled(const struct broker *broker, struct slice group, struct slice topic)
{
    if (!broker->cfg->store.cold_read_divisor) return false;
    struct buf key = throttled_key(group, topic);
    const int64_t *at_ms = map_get(&feature_catch_up(broker)->throttled, buf_slice(&key));
    buf_done(&key);
    return is_recent(broker, at_ms);
}

static void expire_throttled(struct broker *broker)
{
    struct map *throttled = &feature_catch_up(broker)->throttled;
    const struct map_entry *entry;
    for (size_t at = 0; (entry = map_next(throttled, &at));) {
        if (!is_recent(broker, entry->value)) free(map_remove(throttled, entry->key));
    }
}

/* --- pacing --- */

/* An operator who throttles cold reads has given producers priority. */
static int32_t read_percent(const struct broker *broker)
{
    return broker->cfg->store.cold_read_divisor ? 0 : broker->cfg->broker.catch_up_percent;
}

static struct pacer_clock read_clock(const struct broker *broker)
{
    return (struct pacer_clock){
        .mono_ms = tasks_mono_ms(broker->tasks),
        .idle_us = tasks_idle_us(broker->tasks),
        .log_end = store_log_max(broker->store),
    };
}

static enum pacer_outcome outcome_of(const struct broker *broker, const struct read_result *result)
{
    if (store_is_cold(broker->store)) return PACER_COLD;
    if (result->next_offset >= result->max_offset) return PACER_AT_END;
    return result->messages ? PACER_ADVANCED : PACER_SKIPPED;
}

static uint64_t mix(uint64_t hash, uint64_t value)
{
    hash = (hash ^ value) * MIX;
    return hash ^ hash >> 32;
}

/* Unlike map_hash(), this has no random seed, so that a simulation repeats exactly. */
static uint64_t mix_name(uint64_t hash, struct slice name)
{
    for (size_t i = 0; i < name.n; i++) {
        hash = hash * 131 + name.p[i];
    }
    return mix(hash, name.n);
}

/* Each broadcasting consumer has a position of its own; consumers that pop share one. */
static uint64_t key_of(const struct catch_up_reader *reader, uint64_t conn_id)
{
    uint64_t hash = mix_name(mix_name(0, reader->group), reader->topic);
    hash = mix(mix(hash, (uint64_t)reader->queue_id), reader->pops ? 0 : conn_id);
    return hash ? hash : 1;
}

void catch_up_note_read(struct broker *broker, const struct call *call,
                        const struct catch_up_reader *reader, const struct read_result *result)
{
    struct catch_up *state = feature_catch_up(broker);
    int64_t min_lag_bytes = broker->cfg->broker.catch_up_lag_bytes;
    if (feature_disk(broker)->was_throttled) note_throttled(broker, reader);
    if (!state->pacer.reader_count && result->behind_bytes < min_lag_bytes) return;
    if (!read_percent(broker)) return;
    /* Pausing the producers does not make the object store faster. */
    if (store_needs_tier(broker->store) || tier_read_gave(broker->store, result)) return;
    struct pacer_clock now = read_clock(broker);
    struct pacer_read read = {
        .key = key_of(reader, rpc_conn_id(call->conn)),
        .conn_id = rpc_conn_id(call->conn),
        .outcome = outcome_of(broker, result),
        .lag_bytes = result->behind_bytes,
        .is_shared = reader->pops,
    };
    send_pacer_note_read(&state->pacer, &now, &read, min_lag_bytes);
    if (read.key != state->pacer.paced_for || read.key == state->named_key) return;
    state->named_key = read.key;
    buf_clear(&state->paced_for);
    buf_printf(&state->paced_for, "group %.*s on topic %.*s", SLICE_ARG(reader->group),
               SLICE_ARG(reader->topic));
}

void catch_up_pause_sender(struct broker *broker, const struct call *call)
{
    struct catch_up *state = feature_catch_up(broker);
    int64_t now_ms = tasks_mono_ms(broker->tasks);
    int64_t wait_ms = send_pacer_wait_ms(&state->pacer, now_ms, rpc_conn_id(call->conn));
    if (!wait_ms || !rpc_conn_pause_input(call->conn, wait_ms)) return;
    state->last_pause_ms = now_ms;
    metric_add(&broker->metrics, METRIC_SENDER_PAUSES, 1);
}

int32_t catch_up_paused_percent(const struct broker *broker, struct slice *out_for)
{
    const struct catch_up *state = feature_catch_up(broker);
    int64_t now_ms = tasks_mono_ms(broker->tasks);
    if (now_ms - state->last_pause_ms > PAUSE_KEPT_MS) return 0;
    *out_for = state->paced_for.n ? buf_slice(&state->paced_for) : SLICE("a consumer group");
    return send_pacer_pause_ms(&state->pacer, now_ms) * 100 / PACER_PERIOD_MS;
}

static void end_turn(void *ctx)
{
    struct broker *broker = ctx;
    struct send_pacer *pacer = &feature_catch_up(broker)->pacer;
    if (!pacer->reader_count) return;
    struct pacer_clock now = read_clock(broker);
    send_pacer_end_turn(pacer, &now, read_percent(broker));
}

/* --- the feature --- */

static err_t open_catch_up(struct broker *broker)
{
    struct catch_up *state = feature_catch_up(broker);
    state->throttled = MAP_EMPTY;
    state->turn_end = (struct turn_hook){.run = end_turn, .ctx = broker};
    tasks_on_turn_end(broker->tasks, &state->turn_end);
    return NULL;
}

static void stop_catch_up(struct broker *broker)
{
    struct catch_up *state = feature_catch_up(broker);
    tasks_off_turn_end(broker->tasks, &state->turn_end);
    state->pacer.pause_ms = 0;
}

static err_t close_catch_up(struct broker *broker, bool offsets_saved)
{
    (void)offsets_saved;
    struct catch_up *state = feature_catch_up(broker);
    map_done_with(&state->throttled, free);
    buf_done(&state->paced_for);
    return NULL;
}

const struct feature catch_up_feature = {
    .state_bytes = sizeof(struct catch_up),
    .open = open_catch_up,
    .stop = stop_catch_up,
    .close = close_catch_up,
    .tick = expire_throttled,
};
