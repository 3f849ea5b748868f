#include "broker/replicated/replay.h"

#include "codec/stored/record.h"
#include "meta/names.h"

#include <inttypes.h>

struct replay {
    struct store *store;
    struct map *deleted;
};

/* On success the caller releases `pin`, from which `out` borrows. */
static err_t read_record(struct store *store, int64_t queue_offset, struct read_result *pin,
                         struct message *out)
{
    struct read_request request = {
        .topic = SLICE(STATE_TOPIC),
        .offset = queue_offset,
        .max_messages = 1,
        .max_bytes = 1,
        .max_scan = 1,
    };
    store_read(store, &request, pin);
    if (pin->slices && record_read(pin->slice[0].bytes, out) == RECORD_WHOLE &&
        out->queue_offset == queue_offset && record_body_intact(out)) {
        return NULL;
    }
    read_result_release(pin);
    return err_new(ERR_CORRUPT, "record %" PRId64 " of the topic %s is deleted or corrupt",
                   queue_offset, STATE_TOPIC);
}

/* Finds where the replay starts: at the full batch that the last complete batch builds on, or else
 * at the first record from min_log_offset on. */
static err_t find_start(struct store *store, int64_t min, int64_t max, int64_t min_log_offset,
                        int64_t *out)
{
    int64_t at = max - 1;
    for (; at >= min; at--) {
        struct read_result pin;
        struct message m = {0};
        struct state_header header = {0};
        err_t e = read_record(store, at, &pin, &m);
        if (e) return e;
        bool is_valid = state_header_decode(m.body, &header);
        read_result_release(&pin);
        if (m.log_offset < min_log_offset) break;
        if (!is_valid) {
            return err_new(ERR_CORRUPT,
                           "the state record at commit log offset %" PRId64
                           " is malformed or comes from a later release",
                           m.log_offset);
        }
        if (!header.last) continue;
        int64_t base = header.full ? at - header.part : header.base;
        if (base < min || base > at) {
            return err_new(ERR_CORRUPT, "the commit log holds no full copy of the state");
        }
        *out = base;
        return NULL;
    }
    *out = at + 1;
    return NULL;
}

/* A topic with a message after the deletion was created again, so that deletion did take effect. */
static void repeat_deletion(void *ctx, struct slice topic, int64_t log_offset)
{
    struct replay *replay = ctx;
    int64_t end = store_topic_end(replay->store, topic);
    if (end >= 0 && end < log_offset) store_delete_topic(replay->store, topic);
    map_put(replay->deleted, topic, replay->store);
}

static err_t feed_records(struct store *store, int64_t from, int64_t to,
                          struct batch_reader *reader)
{
    err_t e = NULL;
    for (int64_t at = from; !e && at < to; at++) {
        struct read_result pin;
        struct message m = {0};
        e = read_record(store, at, &pin, &m);
        if (e) break;
        e = batch_reader_feed(reader, m.body, at, m.log_offset);
        read_result_release(&pin);
    }
    return e;
}

err_t state_replay(struct store *store, int64_t min_log_offset, struct batch_reader *reader,
                   struct map *deleted)
{
    struct replay replay = {store, deleted};
    reader->deleted = repeat_deletion;
    reader->ctx = &replay;
    store_wait_for_disk(store, true);
    int64_t min = store_local_min_offset(store, SLICE(STATE_TOPIC), 0);
    int64_t max = store_max_offset(store, SLICE(STATE_TOPIC), 0);
    int64_t start = min;
    err_t e = find_start(store, min, max, min_log_offset, &start);
    /* Also after an error, a follower needs the start of a full batch that is still arriving. */
    err_t fed = feed_records(store, start, max, reader);
    store_wait_for_disk(store, false);
    reader->ctx = NULL;
    if (e || fed) reader->has_image = false;
    if (!e) return fed;
    err_free(fed);
    return e;
}
