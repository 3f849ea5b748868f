#include "fuzz/requests/client.h"

#include "auth/signer.h"
#include "base/log.h"
#include "codec/remoting/requests.h"
#include "codec/stored/record.h"
#include "fuzz/requests/servers.h"

enum { CONNECT_MS = 1000, REPLY_MS = 200, ONEWAY_MS = 10, FIELDS_MAX = 48, SHOWN_BYTES = 300 };

struct draft {
    struct frame_head head;
    struct frame_field fields[FIELDS_MAX];
    struct buf texts[FIELDS_MAX], body;
    size_t count;
    bool is_pipelined, is_bare;
};

/* Also releases the draft. */
static void send_draft(struct script_client *client, struct draft *draft)
{
    struct signer *signer =
        client->user.n ? signer_new_with_keys(client->user, SLICE(SERVERS_PASSWORD)) : NULL;
    struct signer_request request = {
        .body = buf_slice(&draft->body), .extra = draft->fields, .extra_count = draft->count};
    struct buf bytes = BUF_EMPTY;
    struct frame_writer writer;
    frame_begin(&writer, &bytes, &draft->head);
    signer_sign(signer, &request, &writer);
    frame_end(&writer, request.body.n);
    buf_put_slice(&bytes, request.body);
    if (stream_write(client->stream, &(struct iovec){bytes.p, bytes.n}, 1) == WRITE_LATER)
        client_close(client);
    signer_free(signer);
    buf_done(&bytes);
    buf_done(&draft->body);
    for (size_t i = 0; i < draft->count; i++)
        buf_done(&draft->texts[i]);
}

/* --- frames from the server --- */

static void answer_request(struct script_client *client, const struct frame *request)
{
    struct slice rest = client->answer;
    if (request->flag & FRAME_FLAG_ONEWAY || slice_eq(rest, SLICE("none"))) return;
    struct draft draft = {.head = {.opaque = request->opaque, .flag = FRAME_FLAG_RESPONSE}};
    draft.head.code = (int32_t)value_number(value_take(&rest, ' '));
    values_expand(client->values, rest, &draft.body);
    send_draft(client, &draft);
}

static void check_records(const struct request_type *type, struct slice rest)
{
    for (struct message message; rest.n; rest = slice_skip(rest, record_read_size(&message))) {
        if (record_read(rest, &message) != RECORD_WHOLE || !record_body_intact(&message))
            fail_input("the reply to %s has a corrupt record", type->name);
    }
}

static void take_reply(struct script_client *client, const struct frame *reply)
{
    if (reply->opaque < 0 || reply->opaque >= client->sent || !client->awaited[reply->opaque])
        fail_input("a second or unrequested reply has come, with code %d", reply->code);
    struct request_type *type = client->awaited[reply->opaque];
    client->awaited[reply->opaque] = NULL;
    struct slice shown = reply->remark.n ? reply->remark : reply->body.n ? reply->body : SLICE("");
    if (shown.n > SHOWN_BYTES) shown.n = SHOWN_BYTES;
    log_debug("fuzz.reply %s code=%d %.*s", type->name, reply->code, SLICE_ARG(shown));
    if (reply->code != RESPONSE_SUCCESS) return;
    type->succeeded++;
    if (type->header == &pull_kind || type->header == &pop_kind || type->header == &pop_lite_kind ||
        type->header == &peek_kind || type->header == &query_message_kind)
        check_records(type, reply->body);
}

static void on_data(void *ctx, uint8_t *p, size_t n)
{
    struct script_client *client = ctx;
    struct buf *input = &client->input;
    buf_put(input, p, n);
    while (input->n) {
        size_t size = 0;
        struct frame frame;
        err_t e = frame_size(input->p, input->n, &size);
        if (!e && (!size || size > input->n)) return;
        if (!e) e = frame_decode(input->p, size, &frame);
        if (e) fail_input("the server has sent a broken frame: %s", err_text(e));
        values_learn(client->values, &frame);
        (frame.flag & FRAME_FLAG_RESPONSE ? take_reply : answer_request)(client, &frame);
        if (!client->stream) return;
        input->n -= size;
        memmove(input->p, input->p + size, input->n);
    }
}

/* --- the connection --- */

void client_close(struct script_client *client)
{
    if (client->stream) stream_close(client->stream);
    client->stream = NULL;
    client->sent = 0;
    buf_done(&client->input);
}

static void on_end(void *client, err_t e)
{
    err_free(e);
    client_close(client);
}

static void on_connected(void *ctx, err_t e, struct stream *stream)
{
    static const struct stream_events events = {on_data, on_end};
    struct script_client *client = ctx;
    err_free(e);
    client->is_connecting = false;
    client->stream = stream;
    if (stream) stream_start(stream, &events, client);
}

static bool has_connected(void *client)
{
    return !((struct script_client *)client)->is_connecting;
}

static void connect_client(struct script_client *client)
{
    struct connect *attempt;
    err_t e = loop_connect(client->loop, slice_text(client->ip), client->port, CONNECT_MS,
                           on_connected, client, &attempt);
    if (e) fail_input("connect: %s", err_text(e));
    client->is_connecting = true;
    sim_run_until(client->sim, has_connected, client, CONNECT_MS + REPLY_MS);
    if (!client->stream) fail_input("%s:%d accepts no connection", client->ip, client->port);
}

void client_keep_alive(struct script_client *client)
{
    struct draft unknown = {.head = {.opaque = -1, .flag = FRAME_FLAG_ONEWAY}};
    if (client->stream) send_draft(client, &unknown);
}

static const struct request_type *first_awaited(const struct script_client *client)
{
    for (int32_t i = 0; i < client->sent; i++) {
        if (client->awaited[i]) return client->awaited[i];
    }
    return NULL;
}

static bool has_all_replies(void *client)
{
    return !first_awaited(client);
}

static bool has_last_reply(void *ctx)
{
    const struct script_client *client = ctx;
    return !client->sent || !client->awaited[client->sent - 1];
}

const struct request_type *client_await(struct script_client *client, int64_t limit_ms)
{
    sim_run_until(client->sim, has_all_replies, client, limit_ms);
    return first_awaited(client);
}

/* --- requests --- */

static struct slice find_field(const struct draft *draft, struct slice name)
{
    for (size_t i = 0; i < draft->count; i++) {
        if (slice_eq(draft->fields[i].name, name)) return draft->fields[i].value;
    }
    return (struct slice){0};
}

/* The first value of a field counts. */
static void add_field(const struct script_client *client, struct draft *draft, struct slice name,
                      struct slice text)
{
    if (!name.n || draft->count == FIELDS_MAX || find_field(draft, name).p) return;
    struct buf *value = &draft->texts[draft->count];
    values_expand(client->values, text, value);
    draft->fields[draft->count++] =
        (struct frame_field){name, value->n ? buf_slice(value) : SLICE("")};
}

static void set_option(struct draft *draft, struct slice name, struct slice value)
{
    if (slice_eq(name, SLICE("@oneway"))) draft->head.flag |= FRAME_FLAG_ONEWAY;
    if (slice_eq(name, SLICE("@forwarded"))) draft->head.flag |= FRAME_FLAG_FORWARDED;
    if (slice_eq(name, SLICE("@binary"))) draft->head.form = FRAME_BINARY;
    if (slice_eq(name, SLICE("@go"))) draft->head.language = LANGUAGE_GO;
    if (slice_eq(name, SLICE("@version"))) draft->head.version = (int16_t)value_number(value);
    draft->is_pipelined |= slice_eq(name, SLICE("@pipelined"));
    draft->is_bare |= slice_eq(name, SLICE("@bare"));
}

static struct slice wire_name(const struct header_kind *header, struct slice name)
{
    for (size_t i = 0; header && i < header->count; i++) {
        if (slice_eq(catalog_field_name(header, &header->rows[i]), name))
            return header->rows[i].wire;
    }
    return name;
}

static void parse_line(const struct script_client *client, const struct header_kind *header,
                       struct slice line, struct draft *draft)
{
    for (struct slice word; slice_split(&line, ' ', &word) && !slice_eq(word, SLICE("|"));) {
        struct slice name = value_take(&word, '=');
        if (slice_starts(name, SLICE("@")))
            set_option(draft, name, word);
        else
            add_field(client, draft, wire_name(header, name), word);
    }
    values_expand(client->values, line, &draft->body);
    for (size_t i = 0; header && !draft->is_bare && i < header->count; i++) {
        const struct field_row *row = &header->rows[i];
        if (row->need == REQUIRED)
            add_field(client, draft, row->wire, catalog_default_value(header, row));
    }
    if (draft->head.code > INT16_MAX) draft->head.form = FRAME_JSON;
}

/* Like Apache RocketMQ, a broker does not answer this one. Clients send it oneway. */
static bool is_end_without_outcome(const struct draft *draft)
{
    int64_t outcome = value_number(find_field(draft, SLICE("commitOrRollback")));
    return draft->head.code == REQUEST_END_TRANSACTION && outcome != SYS_FLAG_TRANSACTION_COMMIT &&
           outcome != SYS_FLAG_TRANSACTION_ROLLBACK;
}

void client_request(struct script_client *client, struct request_type *type, struct slice line)
{
    if (!client->stream) connect_client(client);
    struct draft draft = {
        .head = {.code = type->code, .version = VERSION_5_5_0, .opaque = client->sent}};
    parse_line(client, type->header, line, &draft);
    if (is_end_without_outcome(&draft)) draft.head.flag |= FRAME_FLAG_ONEWAY;
    bool is_oneway = draft.head.flag & FRAME_FLAG_ONEWAY;
    client->awaited[client->sent++] = is_oneway ? NULL : type;
    send_draft(client, &draft);
    if (draft.is_pipelined) return;
    if (is_oneway)
        sim_run_for(client->sim, ONEWAY_MS);
    else
        sim_run_until(client->sim, has_last_reply, client, REPLY_MS);
}
