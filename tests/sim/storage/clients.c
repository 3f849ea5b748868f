/* clients.c: sends, pulls and the operator's requests. */
#include "codec/body/body_backup.h"
#include "sim/storage/archive.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

enum { REST_MS = 500, PULL_TIMEOUT_MS = 30000 };

struct request {
    struct archive *archive;
    struct host *host;
    struct place at; /* A pull moves it on. */
    int generation;
    int32_t id;  /* Of a send. */
    int64_t end; /* Of a pull: the host must know the offsets below it. */
};

static struct request begin_request(struct archive *a, struct host *h, enum topic_id topic,
                                    int queue)
{
    const struct topic_history *t = &a->history.topics[topic];
    return (struct request){
        a, h, {topic, queue}, t->generation, .end = h == a->leader ? t->queues[queue].end : 0};
}

static void start_request(const struct request *request, struct rpc_request *r)
{
    r->ctx = memcpy(must_alloc(sizeof *request), request, sizeof *request);
    r->binary = true;
    rpc_peer_request(request->archive->world.admin.peers[request->host->index], r);
}

static bool is_current(const struct request *request)
{
    return request->generation == request->archive->history.topics[request->at.topic].generation;
}

/* Some requests go to a follower or a deposed leader. */
static struct host *choose_host(struct archive *a, enum topic_id topic)
{
    struct host *leader = archive_find_leader(a);
    if (!a->history.topics[topic].exists) return NULL;
    return topic == RECREATED || archive_draw(a, 5) ? leader : archive_any_host(a);
}

/* --- sending --- */

static void on_sent(void *ctx, err_t e, const struct rpc_reply *reply)
{
    struct request *send = ctx;
    struct archive *a = send->archive;
    struct send_reply_header header;
    if (!e && reply->frame->code == RESPONSE_SUCCESS && is_current(send) &&
        group_client_decode(&a->world.admin, &send_reply_kind, reply->frame, &header)) {
        send->at.offset = header.queue_offset;
        log_info("sim.sent id=%d topic=%s queue=%d offset=%" PRId64 " message_id=%.*s", send->id,
                 topic_rules[send->at.topic].name, send->at.queue, send->at.offset,
                 SLICE_ARG(header.msg_id));
        history_place(&a->history, send->at, send->id);
        model_count(a->model, "sends acknowledged", 1);
    }
    err_free(e);
    free(send);
}

void clients_send(struct archive *a, enum topic_id topic)
{
    struct host *h = choose_host(a, topic);
    struct request send = begin_request(a, h, topic, archive_draw(a, QUEUES));
    send.id = h ? history_add_message(&a->history, topic) : 0;
    if (!send.id) return;
    char properties[PROPERTIES_BYTES];
    snprintf(properties, sizeof properties, "UNIQ_KEY\1%032d\2padding\1%0*d\2", send.id,
             PROPERTIES_BYTES - 60, 0);
    struct send_header header = {.producer_group = SLICE("producers"),
                                 .topic = slice_text(topic_rules[topic].name),
                                 .default_topic = SLICE("TBW102"),
                                 .queue_id = send.at.queue,
                                 .properties = slice_text(properties),
                                 .born_timestamp = history_now_ms(&a->history)};
    start_request(&send, &(struct rpc_request){.code = REQUEST_SEND_MESSAGE_V2,
                                               .kind = &send_v2_kind,
                                               .header = &header,
                                               .body = ledger_body(a->ledger, send.id),
                                               .timeout_ms = CLIENT_TIMEOUT_MS,
                                               .done = on_sent});
}

/* --- pulling --- */

static void move_to(struct request *pull, int64_t offset)
{
    struct archive *a = pull->archive;
    if (offset < pull->at.offset && offset < pull->end)
        ledger_fail(a->ledger, "lost: %s sends a pull of %s queue %d from %" PRId64 " to %" PRId64,
                    pull->host->ip, topic_rules[pull->at.topic].name, pull->at.queue,
                    pull->at.offset, offset);
    model_count(a->model, "pulls of expired offsets", offset > pull->at.offset);
    history_skip(&a->history, pull->at, offset);
    pull->at.offset = offset;
}

static void take_pulled(void *ctx, err_t e, const struct rpc_reply *reply)
{
    struct request *pull = ctx;
    struct archive *a = pull->archive;
    struct group_client *c = &a->world.admin;
    struct pull_reply_header header;
    struct message message;
    int32_t code = group_client_code(c, e, reply);
    if (code == NO_REPLY || !is_current(pull)) return;
    struct slice remark = reply->frame->remark;
    model_count(a->model, "failed reads", remark.n && memmem(remark.p, remark.n, "tiered", 6));
    if (!group_pull_has_result(code) && code != RESPONSE_PULL_OFFSET_MOVED) return;
    if (!group_client_decode(c, &pull_reply_kind, reply->frame, &header)) return;
    log_info("sim.pulled host=%s topic=%s queue=%d offset=%" PRId64 " code=%d next=%" PRId64,
             pull->host->ip, topic_rules[pull->at.topic].name, pull->at.queue, pull->at.offset,
             code, header.next_begin_offset);
    for (struct slice body = reply->frame->body; group_client_next_record(c, &body, &message);) {
        move_to(pull, message.queue_offset);
        history_place(&a->history, pull->at, ledger_identify(a->ledger, message.body));
        pull->at.offset++;
        a->tier_reads += !host_has_log_file(pull->host, message.log_offset, LOG_FILE_BYTES);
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

static void pull_anywhere(struct archive *a, enum topic_id topic)
{
    struct pull_header header;
    struct host *h = choose_host(a, topic);
    if (!h) return;
    struct request pull = begin_request(a, h, topic, archive_draw(a, QUEUES));
    pull.at.offset = archive_draw(a, 1 + (int)a->history.topics[topic].queues[pull.at.queue].end);
    struct rpc_request r = describe_pull(&pull, &header);
    /* It reads at random offsets. A consumer would be sent to the start of a recreated topic. */
    header.consumer_group = SLICE("TOOLS_CONSUMER");
    header.max_msg_nums = 1 + archive_draw(a, 4);
    r.done = on_pulled;
    start_request(&pull, &r);
}

/* Returns the leader, or NULL after recording a violation. */
static struct host *await_leader(struct archive *a, int64_t start_ms, const char *what)
{
    while (!ledger_violation(a->ledger) && sim_now_ms(a->sim) - start_ms < WORLD_RECOVERY_MS) {
        if (archive_find_leader(a)) return a->leader;
        sim_run_for(a->sim, CLIENT_RETRY_MS);
    }
    ledger_fail(a->ledger, "stuck: %s does not succeed", what);
    return NULL;
}

static void read_queue(struct archive *a, enum topic_id topic, int queue)
{
    struct request pull = begin_request(a, a->leader, topic, queue);
    for (int64_t start_ms = sim_now_ms(a->sim); await_leader(a, start_ms, "a pull");) {
        struct pull_header header;
        struct rpc_request r = describe_pull(&pull, &header);
        pull.host = a->leader;
        int32_t code = group_client_call(&a->world.admin, pull.host, &r);
        if (pull.at.offset >= pull.end) return;
        if (code == RESPONSE_PULL_NOT_FOUND && sim_now_ms(a->sim) - start_ms > PULL_TIMEOUT_MS)
            ledger_fail(a->ledger, "lost: %s queue %d ends at %" PRId64 ", not %" PRId64,
                        topic_rules[topic].name, queue, pull.at.offset, pull.end);
        if (pull.at.offset == header.queue_offset) sim_run_for(a->sim, CLIENT_RETRY_MS);
    }
}

void clients_read_all(struct archive *a)
{
    log_info("sim.read_all");
    for (enum topic_id topic = 0; topic < TOPICS; topic++)
        for (int queue = 0; queue < QUEUES && a->history.topics[topic].exists; queue++)
            read_queue(a, topic, queue);
}

/* --- the operator --- */

/* A request that timed out could take effect after the next one. */
static void insist(struct archive *a, int32_t code, const struct header_kind *kind, void *header)
{
    struct rpc_request r = {
        .code = code, .kind = kind, .header = header, .timeout_ms = WORLD_RECOVERY_MS};
    for (int64_t start_ms = sim_now_ms(a->sim); await_leader(a, start_ms, "an admin request");) {
        if (group_client_call(&a->world.admin, a->leader, &r) == RESPONSE_SUCCESS) return;
        sim_run_for(a->sim, CLIENT_RETRY_MS);
    }
}

void clients_edit_topic(struct archive *a, enum topic_id topic, const char *attributes)
{
    struct create_topic_header header = {.topic = slice_text(topic_rules[topic].name),
                                         .default_topic = SLICE("TBW102"),
                                         .read_queue_nums = QUEUES,
                                         .write_queue_nums = QUEUES,
                                         .perm = 6,
                                         .topic_filter_type = SLICE("SINGLE_TAG"),
                                         .attributes = slice_text(attributes)};
    insist(a, REQUEST_UPDATE_AND_CREATE_TOPIC, &create_topic_kind, &header);
}

void clients_create_topic(struct archive *a, enum topic_id topic)
{
    clients_edit_topic(a, topic, topic_rules[topic].attributes);
    log_info("sim.created topic=%s", topic_rules[topic].name);
    a->history.topics[topic].exists = true;
    a->history.topics[topic].created_ms = history_now_ms(&a->history);
}

void clients_delete_topic(struct archive *a, enum topic_id topic)
{
    struct delete_topic_header header = {.topic = slice_text(topic_rules[topic].name)};
    history_delete_topic(&a->history, topic);
    insist(a, REQUEST_DELETE_TOPIC_IN_BROKER, &delete_topic_kind, &header);
    log_info("sim.deleted topic=%s", topic_rules[topic].name);
}

void clients_repair_etcd(struct archive *a)
{
    insist(a, REQUEST_REPAIR_DEFINITIONS, NULL, NULL);
}

static void on_backup_status(void *ctx, err_t e, const struct rpc_reply *reply)
{
    struct archive *a = ctx;
    struct arena arena = ARENA_EMPTY;
    struct backup_report report = {0};
    if (group_client_code(&a->world.admin, e, reply) != RESPONSE_SUCCESS) return;
    e = bean_decode(&backup_report_bean, reply->frame->body, &arena, "the reply", &report);
    if (e) ledger_fail(a->ledger, "wrong: the backup's status: %s", err_text(e));
    if (report.restorable_ms > a->promised_ms) {
        a->promised_ms = report.restorable_ms;
        log_info("sim.promised age_ms=%" PRId64, history_now_ms(&a->history) - a->promised_ms);
    }
    err_free(e);
    arena_done(&arena);
}

void clients_ask_backup(struct archive *a)
{
    struct rpc_request r = {.code = REQUEST_GET_BACKUP_STATUS,
                            .timeout_ms = CLIENT_TIMEOUT_MS,
                            .done = on_backup_status,
                            .ctx = a};
    rpc_peer_request(a->world.admin.peers[archive_any_host(a)->index], &r);
}

static void act(void *ctx)
{
    struct archive *a = ctx;
    sim_after(a->sim, a->pause_ms ? archive_draw(a, 2 * a->pause_ms) : REST_MS, act, a);
    if (!a->pause_ms) return;
    for (int n = 1 + archive_draw(a, 4); n; n--) {
        enum topic_id topic = archive_draw(a, TOPICS);
        if (!(a->idle_topics >> topic & 1)) clients_send(a, topic);
    }
    pull_anywhere(a, archive_draw(a, TOPICS));
    if (a->bucket->has_backup) clients_ask_backup(a);
}

void archive_start_clients(struct archive *a)
{
    act(a);
}
