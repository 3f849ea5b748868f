#include "broker/members/silence.h"

#include "base/log.h"
#include "broker/members/members.h"
#include "codec/remoting/requests.h"
#include "rpc/conn_facts.h"

/* How often the connection of a silent client is checked for input. */
enum { RECHECK_MS = 200 };

static struct member *member_at(struct list_node *node)
{
    return LIST_OWNER(node, struct member, in_client);
}

static void rebalance_groups(struct client *client)
{
    LIST_EACH(&client->consumers, node)
        members_rebalance(member_at(node)->group);
}

static bool has_answered(const struct client *client)
{
    return rpc_conn_facts(client->conn).totals.bytes_in != client->silence.asked_bytes;
}

static void become_silent(struct client *client)
{
    client->silence.state = CLIENT_SILENT;
    log_warn("member.silent client=\"%s\" text=\"the consumer has not answered for %d s, so other "
             "consumers get its queues; check whether its process is frozen or cut off\"",
             client->id, SILENCE_ANSWER_MS / 1000);
    rebalance_groups(client);
}

static void check_client(void *ctx)
{
    struct client *client = ctx;
    struct silence *s = &client->silence;
    if (!rpc_conn_open(client->conn)) return;
    if (s->state == CLIENT_RETURNING) {
        s->state = CLIENT_ANSWERS;
        log_info("member.returned client=\"%s\"", client->id);
        rebalance_groups(client);
    } else if (!has_answered(client)) {
        timer_start(s->tasks, &s->check, RECHECK_MS);
        if (s->state == CLIENT_ANSWERS) become_silent(client);
    } else if (s->state == CLIENT_SILENT) {
        s->state = CLIENT_RETURNING;
        timer_start(s->tasks, &s->check, SILENCE_RETURN_MS);
    }
}

/* Broadcasting consumers share no queues. Returns NULL if the client has no other consumer. */
static const char *find_sharing_group(struct client *client)
{
    LIST_EACH(&client->consumers, node)
        if (member_at(node)->model != MODEL_BROADCASTING) return member_at(node)->group->name;
    return NULL;
}

static void ignore_reply(void *ctx, err_t e, const struct rpc_reply *reply)
{
    (void)ctx;
    (void)reply;
    err_drop(e, "any input from the client counts as its answer, however late");
}

static void send_probe(struct client *client, const char *group)
{
    struct consumer_status_header header = {.topic = SLICE(SILENCE_PROBE_TOPIC),
                                            .group = slice_text(group)};
    struct rpc_request probe = {.code = REQUEST_GET_CONSUMER_STATUS_FROM_CLIENT,
                                .kind = &consumer_status_kind,
                                .header = &header,
                                .timeout_ms = SILENCE_PROBE_MS,
                                .done = ignore_reply};
    rpc_conn_request(client->conn, &probe);
}

static void probe_client(void *ctx)
{
    struct client *client = ctx;
    struct silence *s = &client->silence;
    const char *group = find_sharing_group(client);
    if (!group || !rpc_conn_open(client->conn)) return;
    timer_start(s->tasks, &s->probe, SILENCE_PROBE_MS);
    if (s->state == CLIENT_ANSWERS && (!s->check.armed || has_answered(client))) {
        s->asked_ms = tasks_mono_ms(s->tasks);
        s->asked_bytes = rpc_conn_facts(client->conn).totals.bytes_in;
        timer_start(s->tasks, &s->check, SILENCE_ANSWER_MS);
    }
    send_probe(client, group);
}

void silence_init(struct client *client, struct tasks *tasks)
{
    client->silence = (struct silence){.state = CLIENT_ANSWERS, .tasks = tasks};
    timer_init(&client->silence.probe, probe_client, client);
    timer_init(&client->silence.check, check_client, client);
}

void silence_done(struct client *client)
{
    timer_stop(client->silence.tasks, &client->silence.probe);
    timer_stop(client->silence.tasks, &client->silence.check);
}

void silence_note_heartbeat(struct client *client)
{
    timer_start(client->silence.tasks, &client->silence.probe, SILENCE_PROBE_MS);
}
