#include "mqtt/journal/journal.h"

#include "mqtt/journal/format.h"
#include "mqtt/run.h"

#include <assert.h>

enum {
    LAZY_DELAY_MS = 50,
    LAZY_MAX_BYTES = 64 << 10,
    KEPT_BUFFER_MAX_BYTES = 1 << 20,
    UNCONFIRMED_MAX_RECORDS = 8192,
    UNCONFIRMED_MIN_RECORDS = 256,
    UNCONFIRMED_MAX_BYTES = 32 << 20,
    UNCONFIRMED_MAX_FAN_OUT = 65536,
};

struct unconfirmed {
    int64_t log_offset;
    int32_t size;
    uint32_t fan_out;
};

static void on_timer(void *engine)
{
    mqtt_journal_flush(engine);
}

void mqtt_journal_init(struct mqtt_engine *engine)
{
    timer_init(&engine->journal.timer, on_timer, engine);
}

void mqtt_journal_done(struct mqtt_engine *engine)
{
    struct journal *journal = &engine->journal;
    if (journal->timer.armed) timer_stop(engine->tasks, &journal->timer);
    buf_done(&journal->pending);
    buf_done(&journal->record);
    buf_done(&journal->batch);
    ring_done(&journal->unconfirmed);
    map_done(&journal->sessions_by_id);
}

void mqtt_journal_schedule(struct mqtt_engine *engine)
{
    assert(!engine->replaying);
    struct journal *journal = &engine->journal;
    if (journal->flush_is_near) return;
    if (journal->urgent || journal->pending.n >= LAZY_MAX_BYTES) {
        journal->flush_is_near = true;
        timer_start(engine->tasks, &journal->timer, 0);
    } else if (!journal->timer.armed) {
        timer_start(engine->tasks, &journal->timer, LAZY_DELAY_MS);
    }
}

uint64_t mqtt_journal_hurry(struct mqtt_engine *engine)
{
    struct journal *journal = &engine->journal;
    assert(journal->pending.n);
    journal->urgent = true;
    journal->barrier = journal->issued + 1;
    mqtt_journal_schedule(engine);
    return journal->barrier;
}

/* Appends the next record of a batch, and returns its log offset or -1. */
static int64_t append_part(struct mqtt_engine *engine, struct slice *rest, uint8_t flags)
{
    size_t size = engine->journal_record_max_bytes - JOURNAL_HEADER_BYTES;
    if (rest->n <= size) {
        size = rest->n;
        flags |= JOURNAL_BATCH_LAST;
    }
    struct buf *record = &engine->journal.record;
    buf_clear(record);
    buf_put_u8(record, JOURNAL_VERSION);
    buf_put_u8(record, flags);
    buf_put(record, rest->p, size);
    *rest = slice_skip(*rest, size);
    const struct mqtt_export *export = engine->journal.export;
    if (usually(!export)) return engine->host->append_journal(engine->ctx, buf_slice(record));
    export->put_record(export->ctx, buf_slice(record));
    return 0;
}

static int64_t append_batch(struct mqtt_engine *engine, struct slice batch)
{
    int64_t first = append_part(engine, &batch, JOURNAL_BATCH_FIRST), last = first;
    while (batch.n && last >= 0)
        last = append_part(engine, &batch, 0);
    if (last < 0) {
        engine->failed = true;
        return -1;
    }
    mqtt_journal_track(engine, (struct mqtt_ref){.log_offset = last}, 0);
    return first;
}

int64_t mqtt_journal_flush(struct mqtt_engine *engine)
{
    struct journal *journal = &engine->journal;
    if (!journal->pending.n) return -1;
    timer_stop(engine->tasks, &journal->timer);
    journal->urgent = journal->flush_is_near = false;
    int64_t first = engine->failed ? -1 : append_batch(engine, buf_slice(&journal->pending));
    buf_clear(&journal->pending);
    if (journal->pending.cap > KEPT_BUFFER_MAX_BYTES) buf_done(&journal->pending);
    return first;
}

void mqtt_engine_flush_journal(struct mqtt_engine *engine)
{
    mqtt_journal_flush(engine);
}

void mqtt_engine_order_journal(struct mqtt_engine *engine)
{
    if (engine->journal.urgent) mqtt_journal_flush(engine);
}

/* Urgent entries go first, because they have been promised the next ticket. */
int64_t mqtt_journal_append_alone(struct mqtt_engine *engine, struct slice batch)
{
    assert(JOURNAL_HEADER_BYTES + batch.n <= engine->journal_record_max_bytes);
    mqtt_engine_order_journal(engine);
    return engine->failed ? -1 : append_batch(engine, batch);
}

void mqtt_journal_track(struct mqtt_engine *engine, struct mqtt_ref ref, uint32_t fan_out)
{
    struct journal *journal = &engine->journal;
    struct unconfirmed *item = ring_push(&journal->unconfirmed, sizeof *item);
    *item = (struct unconfirmed){ref.log_offset, ref.size, fan_out};
    journal->unconfirmed_bytes += ref.size;
    journal->unconfirmed_fan_out += fan_out;
    journal->issued++;
    /* Entries that became urgent after the append get the next ticket. */
    if (journal->urgent) journal->barrier = journal->issued + 1;
}

bool mqtt_journal_confirm(struct mqtt_engine *engine, int64_t log_offset)
{
    struct journal *journal = &engine->journal;
    uint64_t before = journal->confirmed;
    while (journal->unconfirmed.count) {
        const struct unconfirmed *item = ring_at(&journal->unconfirmed, 0, sizeof *item);
        if (item->log_offset >= log_offset) break;
        journal->confirmed_offset = item->log_offset + 1;
        journal->unconfirmed_bytes -= item->size;
        journal->unconfirmed_fan_out -= item->fan_out;
        journal->confirmed++;
        ring_remove(&journal->unconfirmed, 0, sizeof *item);
    }
    return journal->confirmed != before;
}

/* Unconfirmed messages take room in queues, so they may fill only half of one. */
static uint32_t max_unconfirmed_records(const struct mqtt_engine *engine)
{
    int32_t half = engine->config->max_queued / 2;
    if (half < UNCONFIRMED_MIN_RECORDS) return UNCONFIRMED_MIN_RECORDS;
    return half < UNCONFIRMED_MAX_RECORDS ? (uint32_t)half : UNCONFIRMED_MAX_RECORDS;
}

/* A large limit lets many messages share a sync, and the write to each subscriber. While deliveries
 * are behind, a turn accepts only half of what it delivers, so that queues drain. */
static int64_t max_unconfirmed_fan_out(const struct mqtt_engine *engine)
{
    bool is_behind = !list_empty(&engine->ready) || !list_empty(&engine->ready_groups);
    return is_behind ? STEPS_PER_TURN / 2 : UNCONFIRMED_MAX_FAN_OUT;
}

bool mqtt_journal_has_room(const struct mqtt_engine *engine)
{
    const struct journal *journal = &engine->journal;
    return !engine->failed && journal->unconfirmed.count < max_unconfirmed_records(engine) &&
           journal->unconfirmed_bytes < UNCONFIRMED_MAX_BYTES &&
           journal->unconfirmed_fan_out < max_unconfirmed_fan_out(engine);
}
