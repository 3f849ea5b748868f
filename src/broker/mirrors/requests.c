/* The requests that the mirrors of other clusters send to this broker. */
#include "broker/mirrors/mirrors.h"

#include "broker/classes/classes.h"
#include "broker/handlers.h"
#include "broker/progress/progress.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

struct id_reply {
    struct saver_waiter waiter;
    struct call *call;
    char id[STORE_ID_BYTES + 1];
};

static void create_store_id(struct mirrors *mirrors)
{
    struct broker *b = mirrors->broker;
    /* Brokers with the same seed still get different ids. */
    char address[ADDR_TEXT_MAX];
    uint64_t id = random_u64(&b->random) ^ (uint64_t)tasks_wall_ms(b->tasks);
    for (const char *c = addr_format(&b->advertised, address); *c; c++)
        id = id * 131 + (uint8_t)*c;
    snprintf(mirrors->store_id, sizeof mirrors->store_id, "%016" PRIx64, id);
    saver_mark(&mirrors->saver);
}

static void reply_id(struct saver_waiter *waiter, err_t e)
{
    struct id_reply *reply = LIST_OWNER(waiter, struct id_reply, waiter);
    if (e) {
        call_fail(reply->call, e);
    } else {
        call_reply(reply->call, RESPONSE_SUCCESS, NULL, NULL, NULL, slice_text(reply->id));
    }
    free(reply);
}

/* The id is answered only when it is saved, because other clusters keep it in their copies. */
void handle_store_id(struct broker *b, struct call *call)
{
    struct mirrors *mirrors = feature_mirrors(b);
    if (!mirrors) {
        call_fail(call, err_new(ERR_NOT_AVAILABLE, "this broker is a slave; ask its master"));
        return;
    }
    if (!mirrors->store_id[0]) create_store_id(mirrors);
    struct id_reply *reply = must_zero(sizeof *reply);
    reply->waiter.done = reply_id;
    reply->call = call;
    memcpy(reply->id, mirrors->store_id, sizeof reply->id);
    saver_wait(&mirrors->saver, &reply->waiter);
}

/* Returns the offset below which every class of the group has acknowledged all messages. */
static int64_t consumed_here(struct broker *b, struct slice group, struct slice topic, int32_t id)
{
    struct slice name;
    int64_t lowest = INT64_MAX;
    for (size_t at = 0; classes_next_name(b, group, topic, &at, &name);) {
        int64_t offset =
            progress_first_unfinished(b, &(struct group_queue){name, topic, id}, PROGRESS_DEFAULT);
        if (offset < lowest) lowest = offset;
    }
    return lowest == INT64_MAX ? -1 : lowest;
}

static void put_row(struct broker *b, const struct group_offsets *row, struct slice group,
                    struct json_out *w)
{
    buf_clear(&b->scratch);
    buf_printf(&b->scratch, "%.*s@%.*s", SLICE_ARG(row->topic), SLICE_ARG(group));
    json_put_key(w, buf_slice(&b->scratch));
    json_put_object(w);
    for (size_t i = 0; i < row->count; i++) {
        int64_t offset = consumed_here(b, group, row->topic, row->queues[i].queue_id);
        if (offset < 0) continue;
        json_put_key_i64(w, row->queues[i].queue_id);
        json_put_i64(w, offset);
    }
    json_put_object_end(w);
}

void handle_consumed_offsets(struct broker *b, struct call *call)
{
    if (progress_defer(b, call)) return;
    struct buf body = BUF_EMPTY;
    struct json_out w;
    const struct group_offsets *row;
    json_out_init(&w, &body, JSON_STRICT);
    json_put_object(&w);
    json_put_key(&w, SLICE("offsetTable"));
    json_put_object(&w);
    for (size_t at = 0; (row = offsets_next(b->offsets, &at));) {
        struct slice group = classes_listed_group(b, row);
        if (group.p) put_row(b, row, group, &w);
    }
    json_put_object_end(&w);
    json_put_object_end(&w);
    call_reply(call, RESPONSE_SUCCESS, NULL, NULL, NULL, buf_slice(&body));
    buf_done(&body);
}
