#include "flow/replication/pair_kit.h"

#include "flow/eviction.h"
#include "namesrv/namesrv.h"
#include "os/scrape.h"

#include <stdio.h>
#include <stdlib.h>

enum { NAMES_PORT = 9876, WORK_ENDS_MS = 50 };

static const char *const node_ips[PAIR_NODES] = {"10.0.0.1", "10.0.0.2", "10.0.0.3"};

static void start_name_server(void *ctx)
{
    struct pair_world *w = ctx;
    struct rpc_options options = rpc_options_default();
    EXPECT_OK(config_set(&w->names_config, SLICE("kvConfigPath"), SLICE("/kvConfig.json")));
    EXPECT_OK(
        namesrv_new(&w->names_config, sim_fs_disk(w->names_disk), w->names_loop, &w->namesrv));
    struct rpc_service service = namesrv_service(w->namesrv);
    EXPECT_OK(rpc_listen(w->names_loop, &(struct addr){.port = NAMES_PORT}, 0, &service, &options,
                         &w->names_port));
}

struct pair_world *pair_new(void)
{
    return pair_new_with("");
}

struct pair_world *pair_new_with(const char *settings)
{
    struct pair_world *w = must_zero(sizeof *w);
    struct sim_options options = flow_sim_options(1);
    w->sim = sim_new(&options);
    w->client_loop = sim_loop_new(sim_process_new(w->sim, PAIR_CLIENT_IP));
    w->names_loop = sim_loop_new(sim_process_new(w->sim, PAIR_NAMES_IP));
    w->names_disk = sim_fs_new(1);
    config_init(&w->names_config, CONFIG_NAMESRV);
    EXPECT_OK(config_load(&w->names_config, slice_text(settings), "settings"));
    sim_call(w->names_loop, start_name_server, w);
    for (int i = 0; i < PAIR_NODES; i++) {
        w->nodes[i] = (struct flow){
            .sim = w->sim,
            .client_loop = w->client_loop,
            .disk = sim_fs_new(1),
            .advertised = node_ips[i],
            .arena = ARENA_EMPTY,
        };
    }
    return w;
}

static void stop_name_server(void *ctx)
{
    struct pair_world *w = ctx;
    rpc_listener_close(w->names_port);
    EXPECT_OK(namesrv_free(w->namesrv));
}

void pair_free(struct pair_world *w)
{
    for (int i = PAIR_NODES - 1; i >= 0; i--) {
        if (w->nodes[i].broker) pair_stop(&w->nodes[i]);
    }
    sim_call(w->names_loop, stop_name_server, w);
    sim_run_for(w->sim, WORK_ENDS_MS);
    sim_free(w->sim);
    for (int i = 0; i < PAIR_NODES; i++) {
        sim_fs_free(w->nodes[i].disk);
        arena_done(&w->nodes[i].arena);
    }
    sim_fs_free(w->names_disk);
    config_done(&w->names_config);
    if (w->sink.line) log_set_sink(NULL);
    buf_done(&w->log);
    free(w);
}

static void keep_log_line(void *log, enum log_level level, const char *text)
{
    (void)level;
    buf_printf(log, "%s\n", text);
}

void pair_listen(struct pair_world *w)
{
    buf_clear(&w->log);
    w->sink = (struct log_sink){LOG_INFO, keep_log_line, &w->log};
    log_set_sink(&w->sink);
}

int pair_count_logged(const struct pair_world *w, const char *text)
{
    int count = 0;
    for (struct slice rest = buf_slice(&w->log); rest.n; count++) {
        const uint8_t *found = memmem(rest.p, rest.n, text, strlen(text));
        if (!found) break;
        rest = slice_skip(rest, (size_t)(found - rest.p) + 1);
    }
    return count;
}

static void start_node(void *ctx)
{
    struct flow *f = ctx;
    char address[ADDR_TEXT_MAX];
    struct broker_options options = {
        .loop = f->loop,
        .fs = sim_fs_disk(f->disk),
        .config = &f->config,
        .objects = flow_objects,
        .seed = 7,
    };
    snprintf(address, sizeof address, "%s:%d", f->advertised, FLOW_PORT);
    EXPECT_OK(addr_parse(slice_text(address), &options.listen));
    options.advertised = options.default_advertised = options.listen;
    options.advertised_host = f->config.broker.ip1;
    EXPECT_OK(broker_new(&options, &f->broker));
}

struct flow *pair_start(struct pair_world *w, int node, const char *settings)
{
    static const char usual[] = "brokerName=broker-a\nstorePathRootDir=/store\n"
                                "mappedFileSizeCommitLog=65536\nmappedFileSizeConsumeQueue=2000\n"
                                "namesrvAddr=" PAIR_NAMES_IP ":9876\n";
    struct flow *f = &w->nodes[node];
    config_init(&f->config, CONFIG_BROKER);
    EXPECT_OK(config_load(&f->config, slice_text(usual), "usual"));
    EXPECT_OK(config_load(&f->config, slice_text(settings), "settings"));
    f->process = sim_process_new(w->sim, f->advertised);
    f->loop = sim_loop_new(f->process);
    sim_call(f->loop, start_node, f);
    flow_start_evicting(f);
    f->caller = caller_open(w->sim, w->client_loop, f->advertised, FLOW_PORT);
    return f;
}

void pair_stop(struct flow *f)
{
    flow_free_broker(f);
    caller_close(f->caller);
    sim_run_for(f->sim, WORK_ENDS_MS);
    sim_process_kill(f->process);
    config_done(&f->config);
}

struct shutdown {
    struct broker *broker;
    bool is_over;
};

static void end_shutdown(void *ctx)
{
    ((struct shutdown *)ctx)->is_over = true;
}

static void begin_shutdown(void *ctx)
{
    broker_stop(((struct shutdown *)ctx)->broker, end_shutdown, ctx);
}

static bool is_shut_down(void *ctx)
{
    return ((struct shutdown *)ctx)->is_over;
}

int64_t pair_shut_down(struct flow *f)
{
    struct shutdown shutdown = {.broker = f->broker};
    int64_t begun_ms = sim_now_ms(f->sim);
    sim_call(f->loop, begin_shutdown, &shutdown);
    EXPECT(sim_run_until(f->sim, is_shut_down, &shutdown, PAIR_SETTLE_MS));
    int64_t took_ms = sim_now_ms(f->sim) - begun_ms;
    pair_stop(f);
    return took_ms;
}

void pair_cut_power(struct flow *f)
{
    sim_fs_cut_power(f->disk);
    sim_process_kill(f->process);
    err_free(broker_free(f->broker)); /* releases memory; the disk is already off */
    f->broker = NULL;
    caller_close(f->caller);
    sim_fs_restart(f->disk);
    config_done(&f->config);
    sim_run_for(f->sim, WORK_ENDS_MS);
}

void pair_wipe(struct flow *f)
{
    EXPECT_OK(fs_remove_tree(sim_fs_disk(f->disk), "/store"));
}

struct replication_status pair_status(struct flow *f)
{
    struct replication_status status;
    struct answer *a =
        caller_call(f->caller, REQUEST_GET_REPLICATION_STATUS, NULL, NULL, SLICE(""));
    EXPECT_EQ(a->frame.code, RESPONSE_SUCCESS);
    EXPECT_OK(bean_decode(&replication_status_bean, arena_copy(&f->arena, a->frame.body), &f->arena,
                          "status", &status));
    answer_free(a);
    return status;
}

struct health_query {
    struct broker *broker;
    struct health health;
};

static void read_health(void *ctx)
{
    struct health_query *query = ctx;
    broker_health(query->broker, &query->health);
}

bool pair_is_ready(struct flow *f)
{
    struct health_query query = {.broker = f->broker};
    sim_call(f->loop, read_health, &query);
    return query.health.ready;
}

struct slice pair_bodies(struct flow *f, const char *topic)
{
    static char text[1024];
    size_t length = 0;
    struct pulled pulled = flow_pull(f, topic, 0, 0, "*");
    for (size_t i = 0; i < pulled.count; i++) {
        length += (size_t)snprintf(text + length, sizeof text - length, "%s%.*s", i ? " " : "",
                                   SLICE_ARG(pulled.messages[i].body));
        EXPECT(length < sizeof text);
    }
    return slice_of(text, length);
}

void pair_commit(struct flow *f, const char *topic, int64_t queue_offset)
{
    struct update_offset_header header = {
        .consumer_group = SLICE("G"),
        .topic = slice_text(topic),
        .commit_offset = queue_offset,
    };
    flow_pull(f, topic, 0, 0, "*"); /* creates the group */
    EXPECT_EQ(
        flow_code(f, REQUEST_UPDATE_CONSUMER_OFFSET, &update_offset_kind, &header, NULL, NULL),
        RESPONSE_SUCCESS);
}

bool pair_has_topic(struct flow *f, const char *topic)
{
    struct get_topic_config_header header = {.topic = slice_text(topic)};
    return flow_code(f, REQUEST_GET_TOPIC_CONFIG, &get_topic_config_kind, &header, NULL, NULL) ==
           RESPONSE_SUCCESS;
}
