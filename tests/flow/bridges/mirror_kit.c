#include "flow/bridges/mirror_kit.h"

#include "base/json.h"
#include "flow/eviction.h"
#include "flow/security/access_kit.h"
#include "namesrv/namesrv.h"

#include <stdio.h>
#include <stdlib.h>

enum { NAMESRV_PORT = 9876, WORK_ENDS_MS = 50, POLL_MS = 200, PATIENCE_MS = 120000 };

static void start_namesrv(void *ctx)
{
    struct world_site *site = ctx;
    struct rpc_options options = rpc_options_default();
    config_init(&site->config, CONFIG_NAMESRV);
    EXPECT_OK(config_set(&site->config, SLICE("kvConfigPath"), SLICE("/kvConfig.json")));
    EXPECT_OK(namesrv_new(&site->config, sim_fs_disk(site->disk), site->loop, &site->namesrv));
    struct rpc_service service = namesrv_service(site->namesrv);
    EXPECT_OK(rpc_listen(site->loop, &(struct addr){.port = NAMESRV_PORT}, 0, &service, &options,
                         &site->port));
}

static void stop_namesrv(void *ctx)
{
    struct world_site *site = ctx;
    rpc_listener_close(site->port);
    EXPECT_OK(namesrv_free(site->namesrv));
}

struct world *world_join(struct sim *sim)
{
    struct world *world = must_zero(sizeof *world);
    world->sim = sim;
    world->client_loop = sim_loop_new(sim_process_new(sim, "10.0.0.9"));
    for (int i = 0; i < SITES; i++) {
        char ip[32];
        snprintf(ip, sizeof ip, "10.0.%d.100", i + 1);
        world->sites[i].loop = sim_loop_new(sim_process_new(sim, ip));
        world->sites[i].disk = sim_fs_new(1);
        sim_call(world->sites[i].loop, start_namesrv, &world->sites[i]);
    }
    return world;
}

struct world *world_new(uint64_t seed)
{
    struct sim_options options = flow_sim_options(seed);
    struct world *world = world_join(sim_new(&options));
    world->owns_sim = true;
    return world;
}

void world_free(struct world *world)
{
    for (size_t i = 0; i < world->node_count; i++) {
        if (world->nodes[i].flow.broker) node_end(&world->nodes[i].flow, NODE_STOP);
    }
    for (int i = 0; i < SITES; i++)
        sim_call(world->sites[i].loop, stop_namesrv, &world->sites[i]);
    sim_run_for(world->sim, WORK_ENDS_MS);
    if (world->owns_sim) sim_free(world->sim);
    for (size_t i = 0; i < world->node_count; i++) {
        sim_fs_free(world->nodes[i].flow.disk);
        arena_done(&world->nodes[i].flow.arena);
    }
    for (int i = 0; i < SITES; i++) {
        sim_fs_free(world->sites[i].disk);
        config_done(&world->sites[i].config);
    }
    free(world);
}

/* --- brokers --- */

static void start_broker(void *ctx)
{
    struct flow *flow = ctx;
    char address[ADDR_TEXT_MAX];
    struct broker_options options = {
        .loop = flow->loop,
        .fs = sim_fs_disk(flow->disk),
        .config = &flow->config,
        .seed = 7,
        .objects = flow_objects,
    };
    snprintf(address, sizeof address, "%s:%d", flow->advertised, FLOW_PORT);
    EXPECT_OK(addr_parse(slice_text(address), &options.listen));
    options.advertised = options.default_advertised = options.listen;
    EXPECT_OK(broker_new(&options, &flow->broker));
}

void node_start(struct flow *flow, const char *settings)
{
    const struct world_node *node = LIST_OWNER(flow, struct world_node, flow);
    config_init(&flow->config, CONFIG_BROKER);
    EXPECT_OK(config_load(&flow->config, slice_text(node->settings), "settings"));
    EXPECT_OK(config_load(&flow->config, slice_text(settings), "more settings"));
    flow->process = sim_process_new(flow->sim, flow->advertised);
    flow->loop = sim_loop_new(flow->process);
    sim_fs_warm(flow->disk);
    sim_call(flow->loop, start_broker, flow);
    flow_start_evicting(flow);
    flow->caller = caller_open(flow->sim, flow->client_loop, flow->advertised, FLOW_PORT);
}

struct flow *world_start(struct world *world, enum site site, const char *name,
                         const char *settings)
{
    struct world_node *node = &world->nodes[world->node_count++];
    snprintf(node->ip, sizeof node->ip, "10.0.%u.%u", (site + 1) % 10,
             (unsigned)world->node_count % 10);
    snprintf(node->settings, sizeof node->settings,
             "brokerName=%s\nnamesrvAddr=10.0.%u.100:9876\nstorePathRootDir=/store\n"
             "mappedFileSizeCommitLog=131072\nmappedFileSizeConsumeQueue=2000\n%s",
             name, site + 1, settings);
    node->flow = (struct flow){
        .sim = world->sim,
        .client_loop = world->client_loop,
        .disk = sim_fs_new(random_u64(sim_random(world->sim))),
        .advertised = node->ip,
        .arena = ARENA_EMPTY,
    };
    node_start(&node->flow, "");
    return &node->flow;
}

void node_end(struct flow *flow, enum node_end how)
{
    if (how == NODE_STOP) {
        flow_free_broker(flow);
        sim_run_for(flow->sim, WORK_ENDS_MS);
    } else if (how == NODE_KILL) {
        sim_fs_stop(flow->disk);
    } else {
        sim_fs_cut_power(flow->disk);
    }
    sim_process_kill(flow->process);
    err_free(broker_free(flow->broker)); /* It only releases memory, because the disk is off. */
    flow->broker = NULL;
    caller_close(flow->caller);
    if (how != NODE_STOP) sim_fs_restart(flow->disk);
    config_done(&flow->config);
    sim_run_for(flow->sim, WORK_ENDS_MS);
}

/* --- the mirror --- */

int32_t mirror_put(struct flow *flow, const char *action, const char *spec, char *remark)
{
    struct put_bridge_header header = {
        .action = slice_text(action),
        .kind = SLICE("mirror"),
        .name = SLICE("m"),
    };
    return flow_code(flow, REQUEST_PUT_BRIDGE, &put_bridge_kind, &header, spec, remark);
}

void mirror_create(struct flow *flow, const char *namesrv, const char *more)
{
    char spec[512], targets[128] = "", remark[512];
    if (!strstr(more, "targetBrokers")) {
        snprintf(targets, sizeof targets, ",\"targetBrokers\":[\"%s\"]", flow->config.broker.name);
    }
    snprintf(spec, sizeof spec, "{\"namesrv\":\"%s\",\"topics\":[\"T*\"]%s%s}", namesrv, targets,
             more);
    if (mirror_put(flow, "create", spec, remark) != RESPONSE_SUCCESS) fail_msg("%s", remark);
}

static struct slice json_at(struct slice text, struct slice path, struct arena *arena)
{
    struct slice step;
    while (text.n && path.n && slice_split(&path, '.', &step)) {
        struct json j;
        int32_t index = 0;
        json_begin(&j, text, arena);
        bool is_list = slice_to_i32(step, &index);
        text = SLICE("");
        for (bool is_open = is_list ? json_array(&j) : json_object(&j); is_open && json_next(&j);) {
            bool is_wanted = is_list ? index-- == 0 : slice_eq(json_key(&j), step);
            struct slice value = json_skip(&j);
            if (is_wanted) text = value;
        }
    }
    return text;
}

const char *mirror_status(struct flow *flow, const char *path)
{
    struct get_bridges_header header = {.kind = SLICE("mirror"), .with_status = true};
    header_set(&header, get_bridges, with_status);
    struct answer *answer =
        caller_call(flow->caller, REQUEST_GET_BRIDGES, &get_bridges_kind, &header, SLICE(""));
    EXPECT_EQ(answer->frame.code, RESPONSE_SUCCESS);
    struct slice status = json_at(answer->frame.body, SLICE("bridges.0.status"), &flow->arena);
    struct slice value = json_at(status, slice_text(path), &flow->arena);
    char *text = arena_take(&flow->arena, value.n + 1);
    slice_move((uint8_t *)text, value);
    answer_free(answer);
    return text;
}

void mirror_await(struct flow *flow, const char *path, const char *wanted)
{
    for (int64_t ms = 0; !strstr(mirror_status(flow, path), wanted); ms += POLL_MS) {
        if (ms > PATIENCE_MS) fail_msg("no %s in %s of %s", wanted, path, mirror_status(flow, ""));
        sim_run_for(flow->sim, POLL_MS);
    }
}

void mirror_await_caught_up(struct flow *flow)
{
    int64_t since_ms = tasks_wall_ms(rpc_tasks(flow->client_loop));
    for (int64_t ms = 0;; ms += POLL_MS) {
        sim_run_for(flow->sim, POLL_MS);
        if (strtoll(mirror_status(flow, "measuredMs"), NULL, 10) > since_ms + POLL_MS &&
            !strcmp(mirror_status(flow, "state"), "\"running\"") &&
            !strcmp(mirror_status(flow, "lag"), "0")) {
            return;
        }
        if (ms > PATIENCE_MS) fail_msg("not caught up: %s", mirror_status(flow, ""));
    }
}

/* --- messages --- */

void send_numbered(struct flow *flow, const char *topic, int32_t queue_id, const char *prefix,
                   int first, int end)
{
    for (int i = first; i < end; i++) {
        char body[64];
        snprintf(body, sizeof body, "%s%d", prefix, i);
        EXPECT_EQ(flow_send(flow, topic, queue_id, "", body).code, RESPONSE_SUCCESS);
    }
}

int64_t read_queue(struct flow *flow, const char *topic, int32_t queue_id,
                   void (*each)(void *ctx, const struct message *record), void *ctx)
{
    struct pull_header header = {
        .topic = slice_text(topic),
        .consumer_group = SLICE("TOOLS_CONSUMER"),
        .queue_id = queue_id,
        .max_msg_nums = 32,
        .sys_flag = 4,
        .subscription = SLICE("*"),
    };
    for (;;) {
        struct pulled pulled = flow_pull_header(flow, &header);
        for (size_t i = 0; i < pulled.count; i++)
            each(ctx, &pulled.messages[i]);
        if (pulled.next <= header.queue_offset) return header.queue_offset;
        header.queue_offset = pulled.next;
    }
}

static void add_body(void *ctx, const struct message *record)
{
    struct buf *text = ctx;
    if (text->n) buf_put_u8(text, ' ');
    buf_put_slice(text, record->body);
}

struct slice queue_bodies(struct flow *flow, const char *topic, int32_t queue_id)
{
    struct buf text = BUF_EMPTY;
    read_queue(flow, topic, queue_id, add_body, &text);
    struct slice kept = text.n ? arena_copy(&flow->arena, buf_slice(&text)) : SLICE("");
    buf_done(&text);
    return kept;
}

void commit_offset(struct flow *flow, const char *group, const char *topic, int32_t queue_id,
                   int64_t offset)
{
    struct update_offset_header header = {
        .consumer_group = slice_text(group),
        .topic = slice_text(topic),
        .queue_id = queue_id,
        .commit_offset = offset,
    };
    EXPECT_EQ(
        flow_code(flow, REQUEST_UPDATE_CONSUMER_OFFSET, &update_offset_kind, &header, NULL, NULL),
        RESPONSE_SUCCESS);
}

/* --- two clusters --- */

struct two two_with(const char *east_settings, const char *west_settings)
{
    struct two two = {.world = world_new(1)};
    two.east = world_start(two.world, EAST, "east-a", east_settings);
    two.west = world_start(two.world, WEST, "west-a", west_settings);
    flow_make_topic(two.east, "T", 2);
    return two;
}

void start_mirror(const struct two *two, const char *more)
{
    mirror_create(two->west, EAST_NAMESRV, more);
    mirror_await_caught_up(two->west);
}

void delete_topic(struct flow *flow, const char *topic)
{
    struct delete_topic_header header = {.topic = slice_text(topic)};
    EXPECT_EQ(
        flow_code(flow, REQUEST_DELETE_TOPIC_IN_BROKER, &delete_topic_kind, &header, NULL, NULL),
        RESPONSE_SUCCESS);
}

void switch_mirror(struct flow *flow, const char *action)
{
    EXPECT_EQ(mirror_put(flow, action, "", NULL), RESPONSE_SUCCESS);
    sim_run_for(flow->sim, 300);
}

void set_queues(struct flow *flow, const char *topic, int32_t reads, int32_t writes, int32_t perm)
{
    const struct frame *reply =
        access_ask(flow, NULL, REQUEST_UPDATE_AND_CREATE_TOPIC, "",
                   "topic=%s&defaultTopic=TBW102&readQueueNums=%d&writeQueueNums=%d&perm=%d&"
                   "topicFilterType=SINGLE_TAG&order=false",
                   topic, reads, writes, perm);
    EXPECT_EQ(reply->code, RESPONSE_SUCCESS);
}
