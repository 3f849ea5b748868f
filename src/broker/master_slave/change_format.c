#include "broker/master_slave/change_format.h"

#include "base/cursor.h"

static void put_position(const struct change_position *position, struct buf *out)
{
    buf_put_be64(out, (uint64_t)position->run);
    buf_put_be64(out, (uint64_t)position->offsets);
    buf_put_be64(out, (uint64_t)position->deletions);
    buf_put_be64(out, (uint64_t)position->settings);
}

static struct change_position read_position(struct cursor *c)
{
    struct change_position position;
    position.run = cursor_i64(c);
    position.offsets = cursor_i64(c);
    position.deletions = cursor_i64(c);
    position.settings = cursor_i64(c);
    return position;
}

void change_request_encode(const struct change_request *request, struct buf *out)
{
    put_position(&request->after, out);
    buf_put_counted(out, request->stream_address);
    buf_put_be64(out, (uint64_t)request->wanted_tier_end);
    buf_put_be64(out, (uint64_t)request->slave_id);
}

err_t change_request_decode(struct slice body, struct change_request *out)
{
    struct cursor c = {body};
    struct change_request request = {.after = read_position(&c)};
    request.stream_address = cursor_counted(&c);
    if (c.rest.n) request.wanted_tier_end = cursor_i64(&c);
    if (c.rest.n) request.slave_id = cursor_i64(&c);
    if (c.failed) return err_new(ERR_BODY, "the body of GET_SLAVE_CHANGES is too short");
    *out = request;
    return NULL;
}

void change_reply_encode(const struct change_reply *reply, struct buf *out)
{
    put_position(&reply->next, out);
    buf_put_be64(out, (uint64_t)reply->tables);
    buf_put_be64(out, (uint64_t)reply->log_end);
    buf_put_be64(out, (uint64_t)reply->now_ms);
    buf_put_be64(out, (uint64_t)reply->rewound_ms);
    buf_put_u8(out, reply->has_gap);
    buf_put_counted(out, reply->offsets);
    buf_put_counted(out, reply->deletions);
    buf_put_counted(out, reply->settings);
    buf_put_counted(out, reply->tier);
}

err_t change_reply_decode(struct slice body, struct change_reply *out)
{
    struct cursor c = {body};
    struct change_reply reply = {.next = read_position(&c)};
    reply.tables = cursor_i64(&c);
    reply.log_end = cursor_i64(&c);
    reply.now_ms = cursor_i64(&c);
    reply.rewound_ms = cursor_i64(&c);
    reply.has_gap = cursor_u8(&c);
    reply.offsets = cursor_counted(&c);
    reply.deletions = cursor_counted(&c);
    reply.settings = cursor_counted(&c);
    if (c.rest.n) reply.tier = cursor_counted(&c);
    if (c.failed) return err_new(ERR_BODY, "the reply to GET_SLAVE_CHANGES is too short");
    *out = reply;
    return NULL;
}

bool change_next_deletion(struct slice *list, struct slice *out_topic, int64_t *out_log_offset)
{
    struct cursor c = {*list};
    struct slice topic = cursor_counted(&c);
    int64_t log_offset = cursor_i64(&c);
    if (c.failed || !topic.n) return false;
    *list = c.rest;
    *out_topic = topic;
    *out_log_offset = log_offset;
    return true;
}
