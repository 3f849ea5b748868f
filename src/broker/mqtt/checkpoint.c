/* checkpoint.c: the engine's journal records, when a checkpoint is due, and the marker that says
 * that one is complete. The marker is also the store's anchor, which bounds retention. */
#include "broker/mqtt/state.h"

#include "base/log.h"
#include "store/replica.h"

#include <inttypes.h>

enum {
    MARKER_VERSION = 1,
    /* Log offset, version, journal offset and state size. The default topic follows. */
    MARKER_HEAD_BYTES = 8 + 1 + 8 + 8,
    GROWTH_MIN_BYTES = 64 << 20,
    GROWTH_PER_STATE_BYTE = 8,
};

err_t mqtt_marker_decode(struct slice body, struct mqtt_marker *out)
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

static int64_t larger(int64_t a, int64_t b) { return a > b ? a : b; }

/* A checkpoint in the next file lets retention delete this one. It waits until the log has grown by
 * the size of the state, so that checkpoints never fill more than half of it. */
static void schedule_next(struct mqtt_state *host, const struct mqtt_marker *marker, int64_t end)
{
    int64_t file_bytes = store_log_file_bytes(host->broker->store);
    int64_t next_file = larger((end / file_bytes + 1) * file_bytes + 1, end + marker->state_bytes);
    int64_t grown = end + larger(GROWTH_MIN_BYTES, GROWTH_PER_STATE_BYTE * marker->state_bytes);
    host->checkpoints.replay_from = marker->log_offset;
    host->checkpoints.due_offset = next_file < grown ? next_file : grown;
}

static void append_marker(struct mqtt_state *host, const struct mqtt_marker *marker)
{
    struct appended appended;
    struct buf body = BUF_EMPTY;
    buf_put_be64(&body, (uint64_t)marker->log_offset);
    buf_put_u8(&body, MARKER_VERSION);
    buf_put_be64(&body, (uint64_t)marker->journal_offset);
    buf_put_be64(&body, (uint64_t)marker->state_bytes);
    buf_put_slice(&body, host->default_topic);
    if (mqtt_append_journal(host, STORE_ANCHOR_QUEUE, buf_slice(&body), &appended)) {
        schedule_next(host, marker, appended.log_offset + appended.size);
    }
    buf_done(&body);
}

void mqtt_checkpoints_start(struct mqtt_state *host, const struct mqtt_marker *marker,
                            int64_t marker_end)
{
    struct store *store = host->broker->store;
    int64_t next = store_max_offset(store, SLICE(MQTT_JOURNAL_TOPIC), MQTT_JOURNAL_QUEUE);
    host->checkpoints = (struct mqtt_checkpoints){.next_journal_offset = next};
    if (!marker) {
        struct mqtt_marker empty = {store_replicate_position(store), next, 0, ""};
        append_marker(host, &empty);
        return;
    }
    schedule_next(host, marker, marker_end);
    /* A replay judges producers' messages by the marker's default topic. */
    if (!slice_eq(slice_text(marker->default_topic), host->default_topic)) {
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
