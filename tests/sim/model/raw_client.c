#include "sim/model/raw_client.h"

enum { TIMEOUT_MS = 3000 };

static void on_done(struct link_request *request, err_t e, const struct frame *reply)
{
    struct raw_client *c = LIST_OWNER(request, struct raw_client, request);
    bool succeeded = !e && reply->code == RESPONSE_SUCCESS;
    struct send *s = c->sent;
    if (s)
        log_info("sim.sent id=%s topic=%s code=%d", s->id, c->model->history.topics[s->topic].name,
                 e ? -1 : reply->code);
    if (!e && reply->remark.n)
        log_info("sim.reply code=%d remark=\"%.*s\"", reply->code, SLICE_ARG(reply->remark));
    if (s && succeeded && !s->is_acknowledged) history_acknowledge(&c->model->history, s);
    err_drop(e, "requests fail during faults");
    if (c->on_reply) c->on_reply(c, succeeded ? reply : NULL);
    c->is_busy = false;
    c->sent = NULL;
}

void raw_client_open(struct raw_client *c, struct model *m)
{
    *c = (struct raw_client){m, .request = {m->signer, on_done}};
    links_init(&c->links, sim_loop_new(m->client_process), NULL);
}

void raw_client_close(struct raw_client *c)
{
    links_done(&c->links);
}

const char *raw_client_target(const struct raw_client *c, int group)
{
    const struct host *leader = c->is_busy ? NULL : replica_group_leader(c->model->groups[group]);
    return leader ? leader->address : NULL;
}

void raw_client_ask(struct raw_client *c, const char *address, struct rpc_request request,
                    raw_reply_fn *on_reply)
{
    /* Brokers expect reused message ids only from other clients than libskylark. */
    static const struct frame of_java = {FRAME_JSON, .language = LANGUAGE_JAVA,
                                         .version = VERSION_5_5_1};
    request.original = &of_java;
    c->is_busy = true;
    c->on_reply = on_reply;
    request.timeout_ms = TIMEOUT_MS;
    links_send(&c->links, slice_text(address), &c->request, request);
}

void raw_client_send(struct raw_client *c, const char *address, struct send *s,
                     struct slice properties, raw_reply_fn *on_reply)
{
    struct send_header header = {.producer_group = SLICE("stock"),
                                 .topic = slice_text(c->model->history.topics[s->topic].name),
                                 .default_topic = SLICE("TBW102"),
                                 .default_topic_queue_nums = 4,
                                 .born_timestamp = tasks_wall_ms(&c->links.loop->tasks),
                                 .properties = properties};
    struct rpc_request request = {REQUEST_SEND_MESSAGE_V2, &send_v2_kind, &header,
                                  slice_text(s->id)};
    c->sent = s;
    raw_client_ask(c, address, request, on_reply);
}
