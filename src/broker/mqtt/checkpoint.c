/* checkpoint.c: the engine's journal records, when a checkpoint is due, and the marker that says
 * that one is complete. The marker is also the store's anchor, which bounds retention.
 *
 * A checkpoint begins when the log has grown by 64 MiB and by 8 times the last checkpoint, or when
 * it has reached a new file and has grown by the size of that checkpoint. A start or failover reads
 * the log from there before it accepts MQTT clients; RocketMQ clients do not wait for that.
 */
#include "broker/mqtt/state.h"

#include "base/log.h"
#include "broker/write_gate.h"
#include "codec/stored/record.h"
#include "store/replica.h"

#include <inttypes.h>

enum {
    MARKER_VERSION = 1,
    /* Log offset, version, journal offset and state size. The default topic follows. */
    MARKER_HEAD_BYTES = 8 + 1 + 8 + 8,
    GROWTH_MIN_BYTES = 64 << 20,
    GROWTH_PER_STATE_BYTE = 8,
};

/* --- markers --- */

static void encode_marker(const struct mqtt_marker *marker, struct slice default_topic,
                          struct buf *out)
{
    buf_put_be64(out, (uint64_t)marker->log_offset);
    buf_put_u8(out, MARKER_VERSION);
    buf_put_be64(out, (uint64_t)marker->journal_offset);
    buf_put_be64(out, (uint64_t)marker->state_bytes);
    buf_put_slice(out, default_topic);
}

static err_t decode_marker(struct slice body, struct mqtt_marker *out)
{
    struct slice topic = slice_skip(body, MARKER_HEAD_BYTES);
    if (!topic.n || topic.n > TOPIC_NAME_MAX || body.p[8] != MARKER_VERSION) {
        return err_new(ERR_CORRUPT, "the checkpoint marker is corrupt, or of a later release");
    }
    *out = (struct mqtt_marker){
        .log_offset = (int64_t)get_be64(body.p),
        .journal_offset = (int64_t)get_be64(body.p + 9),
        .state_bytes = (int64_t)get_be64(body.p + 17),
    };
    memcpy(out->default_topic, topic.p, topic.n);
    bool is_valid = out->log_offset >= 0 && out->journal_offset >= 0 && out->state_bytes >= 0 &&
                    out->state_bytes < INT64_C(1) << 48;
    return is_valid ? NULL : err_new(ERR_CORRUPT, "the checkpoint marker is corrupt");
}

static err_t read_marker(struct store *store, int64_t queue_offset, struct mqtt_marker *out)
{
    struct store_entry entry;
    struct pinned bytes;
    struct message record;
    struct slice topic = SLICE(MQTT_JOURNAL_TOPIC);
    bool is_expired = store_local_min_offset(store, topic, STORE_ANCHOR_QUEUE) > queue_offset;
    size_t count =
        is_expired ? 0 : store_entries(store, topic, STORE_ANCHOR_QUEUE, queue_offset, 1, &entry);
    if (store_is_cold(store)) return err_new(ERR_NOT_IN_MEMORY, "the marker is not in memory");
    if (is_expired) return err_new(ERR_NOT_FOUND, "the last MQTT checkpoint has expired");
    err_t e = count ? store_record_at(store, entry.log_offset, &bytes) : NULL;
    if (!count || err_code(e) == ERR_NOT_FOUND) {
        err_free(e);
        return err_new(ERR_CORRUPT, "the marker of the last MQTT checkpoint is corrupt");
    }
    if (e) return e;
    record_read(bytes.bytes, &record);
    e = decode_marker(record.body, out);
    pin_release(&bytes);
    out->move_id = record.flag;
    out->end = entry.log_offset + entry.size;
    if (e || out->log_offset >= store_log_min(store)) return e;
    return err_new(ERR_NOT_FOUND, "the start of the last MQTT checkpoint has expired");
}

err_t mqtt_marker_find(struct store *store, struct mqtt_marker *out)
{
    int64_t end = store_max_offset(store, SLICE(MQTT_JOURNAL_TOPIC), STORE_ANCHOR_QUEUE);
    *out = (struct mqtt_marker){.log_offset = MQTT_RETIRED};
    return end ? read_marker(store, end - 1, out) : NULL;
}

err_t mqtt_marker_retire(struct mqtt_state *host)
{
    struct appended appended;
    struct buf body = BUF_EMPTY;
    encode_marker(&(struct mqtt_marker){.log_offset = MQTT_RETIRED}, host->default_topic, &body);
    struct message record = mqtt_journal_record(host, STORE_ANCHOR_QUEUE, buf_slice(&body));
    err_t e = write_gate_append_own(host->broker, &record, STORE_WAIT_WRITE, NULL, NULL, &appended);
    buf_done(&body);
    return e;
}

err_t mqtt_host_mark_moved(struct broker *b, const struct mqtt_moved_checkpoint *checkpoint,
                           append_done *done, void *ctx, struct appended *out)
{
    struct mqtt_state *host = feature_mqtt(b);
    struct mqtt_marker marker = {.log_offset = checkpoint->log_offset,
                                 .journal_offset = checkpoint->journal_offset,
                                 .state_bytes = checkpoint->state_bytes};
    struct buf body = BUF_EMPTY;
    /* The marker counts only after mqtt_host_activate_moved(), and no retirement may follow it. */
    host->is_retired = true;
    timer_stop(b->tasks, &host->step);
    encode_marker(&marker, host->default_topic, &body);
    struct message record = mqtt_journal_record(host, STORE_ANCHOR_QUEUE, buf_slice(&body));
    record.flag = checkpoint->id;
    err_t e = write_gate_append_own(b, &record, STORE_WAIT_DISK, done, ctx, out);
    buf_done(&body);
    return e;
}

/* --- checkpoints --- */

static int64_t larger(int64_t a, int64_t b)
{
    return a > b ? a : b;
}

/* A checkpoint in the next file lets retention delete this one. It waits until the log has grown by
 * the size of the state, so that checkpoints never fill more than half of it. */
static void schedule_next(struct mqtt_state *host, const struct mqtt_marker *marker, int64_t end)
{
    int64_t file_bytes = store_log_file_bytes(host->broker->store);
    int64_t next_file = larger((end / file_bytes + 1) * file_bytes + 1, end + marker->state_bytes);
    int64_t grown = end + larger(GROWTH_MIN_BYTES, GROWTH_PER_STATE_BYTE * marker->state_bytes);
    /* A new slave copies only the last file, so a small checkpoint should lie within that. */
    bool spans_files = marker->log_offset / file_bytes < end / file_bytes;
    if (spans_files && marker->state_bytes < file_bytes / 4) next_file = 0;
    host->checkpoints.replay_from = marker->log_offset;
    host->checkpoints.due_offset = next_file < grown ? next_file : grown;
}

static void append_marker(struct mqtt_state *host, const struct mqtt_marker *marker)
{
    struct appended appended;
    struct buf body = BUF_EMPTY;
    encode_marker(marker, host->default_topic, &body);
    if (mqtt_append_journal(host, STORE_ANCHOR_QUEUE, buf_slice(&body), &appended)) {
        schedule_next(host, marker, appended.log_offset + appended.size);
    }
    buf_done(&body);
}

void mqtt_checkpoints_start(struct mqtt_state *host, const struct mqtt_marker *marker)
{
    struct store *store = host->broker->store;
    int64_t next = store_max_offset(store, SLICE(MQTT_JOURNAL_TOPIC), MQTT_JOURNAL_QUEUE);
    host->checkpoints = (struct mqtt_checkpoints){.next_journal_offset = next};
    if (marker->log_offset == MQTT_RETIRED) {
        struct mqtt_marker empty = {.log_offset = store_replicate_position(store),
                                    .journal_offset = next};
        host->is_retired = false;
        append_marker(host, &empty);
        return;
    }
    schedule_next(host, marker, marker->end);
    /* A replay judges producers' messages by the marker's default topic, and release 0.2.0 cannot
     * replay a moved checkpoint. */
    if (marker->move_id || !slice_eq(slice_text(marker->default_topic), host->default_topic)) {
        host->checkpoints.due_offset = 0;
    }
}

void mqtt_checkpoint_if_due(struct mqtt_state *host)
{
    struct mqtt_checkpoints *c = &host->checkpoints;
    if (usually(store_log_max(host->broker->store) < c->due_offset) || c->is_writing) return;
    if (mqtt_log_refusal(host)) return;
    mqtt_engine_flush_journal(host->engine);
    /* The flush leaves nothing pending, so the engine's replay offset is not below this one. */
    c->writing = (struct mqtt_marker){
        .log_offset = store_replicate_position(host->broker->store),
        .journal_offset = c->next_journal_offset,
    };
    c->is_writing = true;
    mqtt_engine_begin_checkpoint(host->engine);
}

int64_t mqtt_journal_append(void *ctx, struct slice record)
{
    struct mqtt_state *host = ctx;
    struct appended appended;
    if (!mqtt_append_journal(host, MQTT_JOURNAL_QUEUE, record, &appended)) return -1;
    host->checkpoints.next_journal_offset = appended.queue_offset + 1;
    host->checkpoints.writing.state_bytes += appended.size;
    return appended.log_offset;
}

void mqtt_checkpoint_written(void *ctx)
{
    struct mqtt_state *host = ctx;
    const struct mqtt_marker *marker = &host->checkpoints.writing;
    host->checkpoints.is_writing = false;
    host->status.checkpoints++;
    append_marker(host, marker);
    log_debug("mqtt.checkpoint log_offset=%" PRId64 " bytes=%" PRId64, marker->log_offset,
              marker->state_bytes);
}
