#include "broker/registration_frame.h"

#include "base/memory_budget.h"
#include "broker/registration_body.h"
#include "broker/state.h"
#include "codec/body/body_register.h"

#include <stdlib.h>

struct registration_frame {
    struct broker *broker;
    registration_frame_done *done; /* NULL once it is cancelled. */
    void *ctx;
    struct timer next_part; /* It is armed unless a worker has the frame. */
    struct work work;
    int attempts;

    struct data_version version;
    size_t topic_count;
    bool is_compressed;
    struct registration_cursor cursor;
    struct arena arena;
    struct buf topics; /* struct topic_config, with their texts in `arena`. */
    struct buf text;
    size_t text_max_bytes, counted_bytes;
};

static void discard_attempt(struct registration_frame *frame)
{
    arena_done(&frame->arena);
    buf_done(&frame->topics);
    buf_done(&frame->text);
    frame->text_max_bytes = 0;
    memory_recount(MEMORY_REQUESTS, &frame->counted_bytes, 0);
}

static void finish(struct registration_frame *frame)
{
    if (frame->done) frame->done(frame->ctx, buf_slice(&frame->text));
    discard_attempt(frame);
    free(frame);
}

static void begin_attempt(struct registration_frame *frame)
{
    struct broker *broker = frame->broker;
    frame->attempts++;
    frame->version = registration_version(broker);
    frame->topic_count = topics_count(broker->topics);
    frame->is_compressed = broker->cfg->broker.compressed_register;
    frame->cursor = (struct registration_cursor){.moves = topics_moves(broker->topics)};
    timer_start(broker->tasks, &frame->next_part, 0);
}

static bool is_outdated(const struct registration_frame *frame)
{
    const struct broker *broker = frame->broker;
    struct data_version version = registration_version(broker);
    return !data_version_eq(&version, &frame->version) ||
           frame->topic_count != topics_count(broker->topics) ||
           frame->cursor.moves != topics_moves(broker->topics) ||
           frame->is_compressed != broker->cfg->broker.compressed_register;
}

static void retry(struct registration_frame *frame)
{
    discard_attempt(frame);
    if (frame->attempts < REGISTRATION_FRAME_ATTEMPTS) {
        begin_attempt(frame);
        return;
    }
    if (registration_fits(frame->broker, NULL))
        registration_encode(frame->broker, NULL, &frame->text);
    finish(frame);
}

static void encode(struct work *work)
{
    struct registration_frame *frame = LIST_OWNER(work, struct registration_frame, work);
    struct register_body body = {.table.version = &frame->version};
    body.table.topics.items = (struct topic_config *)(void *)frame->topics.p;
    body.table.topics.count = frame->topics.n / sizeof(struct topic_config);
    register_body_encode(&body, frame->is_compressed, &frame->text);
}

static void on_encoded(struct work *work)
{
    struct registration_frame *frame = LIST_OWNER(work, struct registration_frame, work);
    if (frame->done && is_outdated(frame)) {
        retry(frame);
    } else {
        finish(frame);
    }
}

static void copy_part(void *ctx)
{
    struct registration_frame *frame = ctx;
    struct broker *broker = frame->broker;
    if (is_outdated(frame)) {
        retry(frame);
        return;
    }
    struct map names = MAP_EMPTY;
    registration_next_part(broker, &frame->cursor, &names);
    bool fits = registration_copy_topics(broker, &names, &frame->arena, &frame->topics,
                                         &frame->text_max_bytes);
    memory_recount(MEMORY_REQUESTS, &frame->counted_bytes,
                   frame->arena.total + frame->topics.n + frame->text_max_bytes);
    if (!fits || broker->mappings.topics.count) {
        finish(frame);
    } else if (names.count) {
        timer_start(broker->tasks, &frame->next_part, 0);
    } else {
        tasks_work(broker->tasks, &frame->work);
    }
    map_done(&names);
}

struct registration_frame *registration_frame_start(struct broker *broker,
                                                    registration_frame_done *done, void *ctx)
{
    struct registration_frame *frame = must_alloc(sizeof *frame);
    *frame = (struct registration_frame){broker, done, ctx, .arena.limit = SIZE_MAX};
    frame->work = (struct work){.run = encode, .done = on_encoded};
    timer_init(&frame->next_part, copy_part, frame);
    begin_attempt(frame);
    return frame;
}

void registration_frame_cancel(struct registration_frame *frame)
{
    if (!frame) return;
    frame->done = NULL;
    if (!frame->next_part.armed) return;
    timer_stop(frame->broker->tasks, &frame->next_part);
    finish(frame);
}
