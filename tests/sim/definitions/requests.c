/* requests.c: signed requests to the leaders. */
#include "auth/signer.h"
#include "sim/definitions/editor.h"

#include <stdlib.h>

enum { FIELDS_MAX = 16, TIMEOUT_MS = 8000 };

struct flight {
    struct editor *editor;
    struct request request;
    int32_t code;
    struct buf fields;
};

static void add_fields(void *ctx, const struct rpc_request *r, struct frame_writer *w)
{
    const struct editor *ed = ctx;
    const struct flight *flight = r->ctx;
    struct frame_field fields[FIELDS_MAX];
    struct signer_request request = {.body = r->body, .extra = fields};
    struct slice rest = buf_slice(&flight->fields), name, value;
    while (rest.n && slice_split(&rest, '&', &value) && slice_split(&value, '=', &name))
        fields[request.extra_count++] = (struct frame_field){name, value};
    signer_sign(ed->model->root_signer, &request, w);
}

void requests_open(struct editor *ed)
{
    struct loop *loop = sim_loop_new(ed->model->client_process);
    struct rpc_options options = rpc_options_default();
    options.strict_timeouts = true;
    options.amend = add_fields;
    options.amend_ctx = ed;
    for (int group = 0; group < GROUPS; group++) {
        EACH_HOST(ed->model->groups[group], h)
        {
            ed->peers[group][h->index] = rpc_peer_new(loop, slice_text(h->address), NULL, &options);
        }
    }
}

void requests_close(struct editor *ed)
{
    for (int group = 0; group < GROUPS; group++)
        for (int i = 0; i < GROUP_HOSTS_MAX; i++)
            rpc_peer_free(ed->peers[group][i]);
}

struct host *editor_find_leader(struct editor *ed, int group)
{
    struct host *h = replica_group_leader(ed->model->groups[group]);
    int32_t epoch = h ? host_status(h).epoch : -1;
    if (epoch < ed->epochs[group]) return NULL;
    ed->epochs[group] = epoch;
    return h;
}

static struct buf fill_in(const char *text, const struct request *r)
{
    struct buf out = BUF_EMPTY;
    for (; text && *text; text++) {
        if (*text == '@')
            buf_put_text(&out, things[r->thing].name);
        else if (*text == '#')
            buf_put_i64_text(&out, r->number);
        else
            buf_put_u8(&out, *text == '\'' ? '"' : (uint8_t)*text);
    }
    return out;
}

static void on_reply(void *ctx, err_t e, const struct rpc_reply *reply)
{
    struct flight *flight = ctx;
    const struct request *r = &flight->request;
    struct slice remark = e ? slice_text(err_text(e)) : reply->frame->remark;
    if (!remark.p) remark = SLICE("");
    log_info("sim.reply request=%d group=%d name=%s number=%d code=%d remark=\"%.*s\"",
             flight->code, r->group, things[r->thing].name, r->number, e ? -1 : reply->frame->code,
             SLICE_ARG(remark));
    flight->editor->in_flight--;
    editor_find_leader(flight->editor, r->group); /* A later leader may have answered. */
    if (r->done) r->done(flight->editor, r, e ? NULL : reply->frame);
    err_free(e);
    buf_done(&flight->fields);
    free(flight);
}

void editor_request(struct editor *ed, struct request_text text, struct request r)
{
    struct flight *flight = must_alloc(sizeof *flight);
    *flight = (struct flight){ed, r, text.code, fill_in(text.fields, &r)};
    struct buf body = fill_in(text.body, &r);
    struct rpc_request request = {.code = text.code,
                                  .body = buf_slice(&body),
                                  .timeout_ms = TIMEOUT_MS,
                                  .done = on_reply,
                                  .ctx = flight};
    ed->in_flight++;
    rpc_peer_request(ed->peers[r.group][(r.host ? r.host : editor_find_leader(ed, r.group))->index],
                     &request);
    buf_done(&body);
}

static bool is_idle(void *editor)
{
    return !((struct editor *)editor)->in_flight;
}

void requests_wait(struct editor *ed)
{
    while (ed->in_flight)
        sim_run_until(ed->sim, is_idle, ed, TIMEOUT_MS);
}
