#include "console/survey.h"

#include "auth/signer.h"
#include "base/map.h"
#include "codec/body/body_route.h"
#include "codec/remoting/requests.h"
#include "rpc/rpc.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

/* Brokers change their addresses over time. With more peers, all are dropped between surveys. */
enum { PEERS_KEPT = 1024, FAILURE_TEXT = 256 };

struct surveyor {
    struct loop *loop;
    const struct console_cluster *cluster;
    struct map peers; /* Address to struct rpc_peer. */
    size_t survey_count;
    struct timer trim;
    bool is_closing;
};

struct survey {
    struct surveyor *surveyor;
    struct signer *signer; /* NULL: requests are unsigned. */
    struct survey_request first;
    survey_ended *ended;
    void *ctx;
    struct arena arena;
    size_t pending_names, pending_brokers;
    size_t references; /* A slow name server may answer after the end. */
    bool has_brokers;
    char failure[FAILURE_TEXT];
};

struct question {
    struct survey *survey;
    const struct survey_broker *broker; /* NULL: it goes to a name server. */
    struct survey_request request;
};

/* --- connections --- */

static void free_peer(void *peer)
{
    rpc_peer_free(peer);
}

static void trim_peers(void *ctx)
{
    struct surveyor *s = ctx;
    if (s->survey_count) return;
    map_done_with(&s->peers, free_peer);
    s->peers = MAP_EMPTY;
}

static void sign(void *ctx, const struct rpc_request *r, struct frame_writer *out)
{
    (void)ctx;
    const struct question *q = r->ctx;
    struct signer_request request = {.extra = q->request.fields,
                                     .extra_count = q->request.field_count};
    signer_sign(q->broker ? q->survey->signer : NULL, &request, out);
}

static struct rpc_peer *find_peer(struct surveyor *s, struct slice address)
{
    struct rpc_peer *peer = map_get(&s->peers, address);
    if (peer) return peer;
    struct rpc_options options = rpc_options_default();
    options.tls = s->cluster->tls;
    options.strict_timeouts = true;
    options.amend = sign;
    peer = rpc_peer_new(s->loop, address, NULL, &options);
    map_put(&s->peers, address, peer);
    return peer;
}

/* Takes `question`, which `done` frees. */
static void send_question(struct question *question, struct slice address, rpc_done *done)
{
    struct surveyor *s = question->survey->surveyor;
    struct rpc_request request = {.code = question->request.code,
                                  .timeout_ms = SURVEY_TIMEOUT_MS,
                                  .done = done,
                                  .ctx = question};
    question->survey->references++;
    assert(!s->is_closing);
    rpc_peer_request(find_peer(s, address), &request);
}

static void release(struct survey *survey)
{
    struct surveyor *s = survey->surveyor;
    if (--survey->references) return;
    signer_free(survey->signer);
    arena_done(&survey->arena);
    free(survey);
    if (!--s->survey_count && s->peers.count > PEERS_KEPT)
        timer_start(rpc_tasks(s->loop), &s->trim, 0);
}

/* --- brokers --- */

static void count_broker_done(struct survey *survey)
{
    if (!--survey->pending_brokers) survey->ended(survey->ctx, NULL);
}

static void on_broker_reply(void *ctx, err_t e, const struct rpc_reply *reply)
{
    struct question *q = ctx;
    q->request.answered(q->survey->ctx, q->broker, e ? NULL : reply->frame);
    err_drop(e, "a silent broker has no say in a login");
    count_broker_done(q->survey);
    release(q->survey);
    free(q);
}

void survey_ask(const struct survey_broker *broker, const struct survey_request *request)
{
    struct question *q = must_alloc(sizeof *q);
    *q = (struct question){broker->survey, broker, *request};
    broker->survey->pending_brokers++;
    send_question(q, broker->address, on_broker_reply);
}

static void ask_group(struct survey *survey, const struct route_broker *group)
{
    struct survey_broker *broker = arena_take(&survey->arena, sizeof *broker);
    if (!broker || !group->addresses.count) return;
    *broker = (struct survey_broker){survey, group->name, group->addresses.items[0].text};
    for (size_t i = 0; i < group->addresses.count; i++) {
        if (group->addresses.items[i].id == 0) broker->address = group->addresses.items[i].text;
    }
    survey_ask(broker, &survey->first);
}

/* --- name servers --- */

static err_t ask_brokers(struct survey *survey, const struct frame *reply)
{
    struct cluster_info info;
    if (reply->code) return err_new(ERR_REFUSED, "the name server refuses (code %d)", reply->code);
    err_t e = bean_decode(&cluster_info_bean, arena_copy(&survey->arena, reply->body),
                          &survey->arena, "cluster info", &info);
    if (e) return e;
    if (!info.brokers.count) return err_new(ERR_NOT_FOUND, "no broker is registered");
    survey->has_brokers = true;
    survey->pending_brokers++;
    for (size_t i = 0; i < info.brokers.count; i++) {
        ask_group(survey, &info.brokers.items[i]);
    }
    count_broker_done(survey);
    return NULL;
}

static void count_name_server_done(struct survey *survey)
{
    if (!--survey->pending_names && !survey->has_brokers)
        survey->ended(survey->ctx, survey->failure);
    release(survey);
}

static void on_name_server_reply(void *ctx, err_t e, const struct rpc_reply *reply)
{
    struct question *q = ctx;
    struct survey *survey = q->survey;
    if (!e && !survey->has_brokers) e = ask_brokers(survey, reply->frame);
    if (admin_is_silence(e)) e = err_in(e, "no name server answers");
    if (e) snprintf(survey->failure, sizeof survey->failure, "%s", err_text(e));
    err_free(e);
    count_name_server_done(survey);
    free(q);
}

void surveyor_start(struct surveyor *surveyor, const struct admin_credentials *credentials,
                    const struct survey_request *request, survey_ended *ended, void *ctx)
{
    if (surveyor->is_closing) {
        ended(ctx, "the console is stopping");
        return;
    }
    struct survey *survey = must_alloc(sizeof *survey);
    *survey = (struct survey){.surveyor = surveyor,
                              .first = *request,
                              .ended = ended,
                              .ctx = ctx,
                              .arena = ARENA_EMPTY,
                              .pending_names = 1,
                              .references = 1,
                              .failure = "no name server is configured"};
    surveyor->survey_count++;
    if (credentials->access_key[0])
        survey->signer = signer_new_with_keys(slice_text(credentials->access_key),
                                              slice_text(credentials->secret_key));
    struct slice rest = slice_text(surveyor->cluster->namesrv), address;
    while (slice_split(&rest, ';', &address)) {
        if (!slice_trim(address).n) continue;
        struct question *q = must_alloc(sizeof *q);
        *q = (struct question){.survey = survey, .request.code = REQUEST_GET_BROKER_CLUSTER_INFO};
        survey->pending_names++;
        send_question(q, slice_trim(address), on_name_server_reply);
    }
    count_name_server_done(survey);
}

struct surveyor *surveyor_new(struct loop *loop, const struct console_cluster *cluster)
{
    struct surveyor *s = must_alloc(sizeof *s);
    *s = (struct surveyor){.loop = loop, .cluster = cluster, .peers = MAP_EMPTY};
    timer_init(&s->trim, trim_peers, s);
    return s;
}

void surveyor_free(struct surveyor *s)
{
    s->is_closing = true;
    map_done_with(&s->peers, free_peer);
    timer_stop(rpc_tasks(s->loop), &s->trim);
    free(s);
}
