/* clients.c: sends, pulls and the operator's requests. */
#include "codec/body/body_backup.h"
#include "sim/storage/model.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

enum { REST_MS = 500, PULL_TIMEOUT_MS = 30000 };

struct request {
    struct model *model;
    struct host *host;
    struct place at; /* A pull moves it on. */
    int generation;
    int32_t id;  /* Of a send. */
    int64_t end; /* Of a pull: the host must know the offsets below it. */
};

static struct request begin_request(struct model *m, struct host *h, enum topic_id topic, int queue)
{
    const struct topic_history *t = &m->history.topics[topic];
    return (struct request){
        m, h, {topic, queue}, t->generation, .end = h == m->leader ? t->queues[queue].end : 0};
}

static void start_request(const struct request *request, struct rpc_request *r)
{
    r->ctx = memcpy(must_alloc(sizeof *request), request, sizeof *request);
    r->binary = true;
    rpc_peer_request(request->model->world->admin.peers[request->host->index], r);
}

static bool is_current(const struct request *request)
{
    return request->generation == request->model->history.topics[request->at.topic].generation;
}

/* Some requests go to a follower or a deposed leader. */
static struct host *choose_host(struct model *m, enum topic_id topic)
{
    struct host *leader = find_leader(m);
    if (!m->history.topics[topic].exists) return NULL;
    return topic == RECREATED || draw(m, 5) ? leader : any_host(m);
}

/* --- sending --- */

static void on_sent(void *ctx, err_t e, const struct rpc_reply *reply)
{
    struct request *send = ctx;
    struct model *m = send->model;
    struct send_reply_header header;
    if (!e && reply->frame->code == RESPONSE_SUCCESS && is_current(send) &&
        group_client_decode(&m->world->admin, &send_reply_kind, reply->frame, &header)) {
        send->at.offset = header.queue_offset;
        log_info("sim.sent id=%d topic=%s queue=%d offset=%" PRId64 " message_id=%.*s", send->id,
                 topic_rules[send->at.topic].name, send->at.queue, send->at.offset,
                 SLICE_ARG(header.msg_id));
        history_place(&m->history, send->at, send->id);
        m->counts[COUNT_ACKNOWLEDGED]++;
    }
    err_free(e);
    free(send);
}

void clients_send(struct model *m, enum topic_id topic)
{
    struct host *h = choose_host(m, topic);
    struct request send = begin_request(m, h, topic, draw(m, QUEUES));
    send.id = h ? history_add(&m->history, topic) : 0;
    if (!send.id) return;
    char properties[PROPERTIES_BYTES];
    snprintf(properties, sizeof properties, "UNIQ_KEY\1%032d\2padding\1%0*d\2", send.id,
             PROPERTIES_BYTES - 60, 0);
    struct send_header header = {.producer_group = SLICE("producers"),
                                 .topic = slice_text(topic_rules[topic].name),
                                 .default_topic = SLICE("TBW102"),
                                 .queue_id = send.at.queue,
                                 .properties = slice_text(properties),
                                 .born_timestamp = history_now_ms(&m->history)};
    start_request(&send, &(struct rpc_request){.code = REQUEST_SEND_MESSAGE_V2,
                                               .kind = &send_v2_kind,
                                               .header = &header,
                                               .body = ledger_body(m->ledger, send.id),
                                               .timeout_ms = CLIENT_TIMEOUT_MS,
                                               .done = on_sent});
}

/* --- pulling --- */

static void move_to(struct request *pull, int64_t offset)
{
    struct model *m = pull->model;
    if (offset < pull->at.offset && offset < pull->end)
        ledger_fail(m->ledger, "lost: %s sends a pull of %s queue %d from %" PRId64 " to %" PRId64,
                    pull->host->ip, topic_rules[pull->at.topic].name, pull->at.queue,
                    pull->at.offset, offset);
    m->counts[COUNT_EXPIRED] += offset > pull->at.offset;
    history_skip(&m->history, pull->at, offset);
    pull->at.offset = offset;
}

static void take_pulled(void *ctx, err_t e, const struct rpc_reply *reply)
{
    struct request *pull = ctx;
    struct model *m = pull->model;
    struct group_client *c = &m->world->admin;
    struct pull_reply_header header;
    struct message message;
    int32_t code = group_client_code(c, e, reply);
    if (code == NO_REPLY || !is_current(pull)) return;
    struct slice remark = reply->frame->remark;
    m->counts[COUNT_FAILED_READS] += remark.n && memmem(remark.p, remark.n, "tiered", 6);
    if (!group_pull_has_result(code) && code != RESPONSE_PULL_OFFSET_MOVED) return;
    if (!group_client_decode(c, &pull_reply_kind, reply->frame, &header)) return;
    log_info("sim.pulled host=%s topic=%s queue=%d offset=%" PRId64 " code=%d next=%" PRId64,
             pull->host->ip, topic_rules[pull->at.topic].name, pull->at.queue, pull->at.offset,
             code, header.next_begin_offset);
    for (struct slice body = reply->frame->body; group_client_next_record(c, &body, &message);) {
        move_to(pull, message.queue_offset);
        history_place(&m->history, pull->at, ledger_identify(m->ledger, message.body));
        pull->at.offset++;
        m->counts[COUNT_TIER_READS] += !has_log_file(pull->host, message.log_offset);
    }
    move_to(pull, header.next_begin_offset);
}

static void on_pulled(void *pull, err_t e, const struct rpc_reply *reply)
{
    take_pulled(pull, e, reply);
    free(pull);
}

static struct rpc_request describe_pull(struct request *pull, struct pull_header *header)
{
    *header = group_pull_header(pull->at.queue, pull->at.offset);
    header->topic = slice_text(topic_rules[pull->at.topic].name);
    return (struct rpc_request){.code = REQUEST_PULL_MESSAGE,
                                .kind = &pull_kind,
                                .header = header,
                                .timeout_ms = PULL_TIMEOUT_MS,
                                .done = take_pulled,
                                .ctx = pull};
}

static void pull_anywhere(struct model *m, enum topic_id topic)
{
    struct pull_header header;
    struct host *h = choose_host(m, topic);
    if (!h) return;
    struct request pull = begin_request(m, h, topic, draw(m, QUEUES));
    pull.at.offset = draw(m, 1 + (int)m->history.topics[topic].queues[pull.at.queue].end);
    struct rpc_request r = describe_pull(&pull, &header);
    /* It reads at random offsets. A consumer would be sent to the start of a recreated topic. */
    header.consumer_group = SLICE("TOOLS_CONSUMER");
    header.max_msg_nums = 1 + draw(m, 4);
    r.done = on_pulled;
    start_request(&pull, &r);
}

/* Returns the leader, or NULL after recording a violation. */
static struct host *await_leader(struct model *m, int64_t start_ms, const char *what)
{
    while (!ledger_violation(m->ledger) && sim_now_ms(m->sim) - start_ms < WORLD_RECOVERY_MS) {
        if (find_leader(m)) return m->leader;
        sim_run_for(m->sim, CLIENT_RETRY_MS);
    }
    ledger_fail(m->ledger, "stuck: %s does not succeed", what);
    return NULL;
}

static void read_queue(struct model *m, enum topic_id topic, int queue)
{
    struct request pull = begin_request(m, m->leader, topic, queue);
    for (int64_t start_ms = sim_now_ms(m->sim); await_leader(m, start_ms, "a pull");) {
        struct pull_header header;
        struct rpc_request r = describe_pull(&pull, &header);
        pull.host = m->leader;
        int32_t code = group_client_call(&m->world->admin, pull.host, &r);
        if (pull.at.offset >= pull.end) return;
        if (code == RESPONSE_PULL_NOT_FOUND && sim_now_ms(m->sim) - start_ms > PULL_TIMEOUT_MS)
            ledger_fail(m->ledger, "lost: %s queue %d ends at %" PRId64 ", not %" PRId64,
                        topic_rules[topic].name, queue, pull.at.offset, pull.end);
        if (pull.at.offset == header.queue_offset) sim_run_for(m->sim, CLIENT_RETRY_MS);
    }
}

void clients_read_all(struct model *m)
{
    log_info("sim.read_all");
    for (enum topic_id topic = 0; topic < TOPICS; topic++)
        for (int queue = 0; queue < QUEUES && m->history.topics[topic].exists; queue++)
            read_queue(m, topic, queue);
}

/* --- the operator --- */

/* A request that timed out could take effect after the next one. */
static void insist(struct model *m, int32_t code, const struct header_kind *kind, void *header)
{
    struct rpc_request r = {
        .code = code, .kind = kind, .header = header, .timeout_ms = WORLD_RECOVERY_MS};
    for (int64_t start_ms = sim_now_ms(m->sim); await_leader(m, start_ms, "an admin request");) {
        if (group_client_call(&m->world->admin, m->leader, &r) == RESPONSE_SUCCESS) return;
        sim_run_for(m->sim, CLIENT_RETRY_MS);
    }
}

void clients_edit_topic(struct model *m, enum topic_id topic, const char *attributes)
{
    struct create_topic_header header = {.topic = slice_text(topic_rules[topic].name),
                                         .default_topic = SLICE("TBW102"),
                                         .read_queue_nums = QUEUES,
                                         .write_queue_nums = QUEUES,
                                         .perm = 6,
                                         .topic_filter_type = SLICE("SINGLE_TAG"),
                                         .attributes = slice_text(attributes)};
    insist(m, REQUEST_UPDATE_AND_CREATE_TOPIC, &create_topic_kind, &header);
}

void clients_create_topic(struct model *m, enum topic_id topic)
{
    clients_edit_topic(m, topic, topic_rules[topic].attributes);
    log_info("sim.created topic=%s", topic_rules[topic].name);
    m->history.topics[topic].exists = true;
    m->history.topics[topic].created_ms = history_now_ms(&m->history);
}

void clients_delete_topic(struct model *m, enum topic_id topic)
{
    struct delete_topic_header header = {.topic = slice_text(topic_rules[topic].name)};
    history_delete_topic(&m->history, topic);
    insist(m, REQUEST_DELETE_TOPIC_IN_BROKER, &delete_topic_kind, &header);
    log_info("sim.deleted topic=%s", topic_rules[topic].name);
}

void clients_repair_etcd(struct model *m)
{
    insist(m, REQUEST_REPAIR_DEFINITIONS, NULL, NULL);
}

static void on_backup_status(void *ctx, err_t e, const struct rpc_reply *reply)
{
    struct model *m = ctx;
    struct arena arena = ARENA_EMPTY;
    struct backup_report report = {0};
    if (group_client_code(&m->world->admin, e, reply) != RESPONSE_SUCCESS) return;
    e = bean_decode(&backup_report_bean, reply->frame->body, &arena, "the reply", &report);
    if (e) ledger_fail(m->ledger, "wrong: the backup's status: %s", err_text(e));
    if (report.restorable_ms > m->promised_ms) {
        m->promised_ms = report.restorable_ms;
        log_info("sim.promised age_ms=%" PRId64, history_now_ms(&m->history) - m->promised_ms);
    }
    err_free(e);
    arena_done(&arena);
}

void clients_ask_backup(struct model *m)
{
    struct rpc_request r = {.code = REQUEST_GET_BACKUP_STATUS,
                            .timeout_ms = CLIENT_TIMEOUT_MS,
                            .done = on_backup_status,
                            .ctx = m};
    rpc_peer_request(m->world->admin.peers[any_host(m)->index], &r);
}

static void act(void *ctx)
{
    struct model *m = ctx;
    sim_after(m->sim, m->pause_ms ? draw(m, 2 * m->pause_ms) : REST_MS, act, m);
    if (!m->pause_ms) return;
    for (int n = 1 + draw(m, 4); n; n--) {
        enum topic_id topic = draw(m, TOPICS);
        if (!(m->idle_topics >> topic & 1)) clients_send(m, topic);
    }
    pull_anywhere(m, draw(m, TOPICS));
    if (m->has_backup) clients_ask_backup(m);
}

void clients_start(struct model *m)
{
    act(m);
}
