#include "fuzz/requests/script.h"

#include "base/log.h"
#include "broker/broker.h"
#include "broker/feature.h"
#include "fuzz/requests/client.h"
#include "fuzz/requests/machine.h"
#include "fuzz/requests/servers.h"
#include "kit/broker_watch.h"

#include <stdio.h>
#include <stdlib.h>

enum {
    CONNECTIONS = 4, /* To each server. A broker's last one goes to its VIP channel. */
    RESTARTS_MAX = 4,
    WAIT_MAX_MS = 100000,
    WAIT_TURNS_MAX = 6000, /* After so many iterations of all loops, `wait` does nothing. */
    SETTLE_STEP_MS = 1000,
    SETTLE_MAX_MS = 700000, /* Longer than any timeout that a request can configure. */
    RECOVERY_MS = 100,
};
#define CLOCK_STEP_MAX_MS (INT64_C(4) * 24 * 3600 * 1000)

struct script {
    struct servers servers;
    struct values values;
    struct script_client clients[SERVERS_MAX][CONNECTIONS];
    size_t server, connection; /* Where the next line goes. */
    int restarts;
};

static struct log_sink sink;

static void take_log_line(void *ctx, enum log_level level, const char *text)
{
    (void)ctx;
    if (sink.level == LOG_DEBUG) fprintf(stderr, "%c %s\n", "DIWE"[level], text);
}

/* Log lines are formatted even if nobody reads them, because they hold the input's texts. */
int LLVMFuzzerInitialize(const int *argc, char ***argv)
{
    (void)argc, (void)argv;
    sink = (struct log_sink){getenv("TEST_LOG") ? LOG_DEBUG : LOG_INFO, take_log_line};
    log_set_sink(&sink);
    broker_watch_warms_disks = true;
    catalog_init(script_target);
    return 0;
}

static void close_clients(struct script *script, size_t server)
{
    for (size_t i = 0; i < CONNECTIONS; i++)
        client_close(&script->clients[server][i]);
}

static void restart(struct script *script, enum server_end end)
{
    if (script->restarts++ >= RESTARTS_MAX) return;
    server_restart(&script->servers.list[script->server], end);
    close_clients(script, script->server);
    server_await(&script->servers.list[script->server]);
}

static bool is_out_of_turns(void *sim)
{
    return sim_turns(sim) > WAIT_TURNS_MAX;
}

static void run_step(struct script *script, struct slice name, struct slice rest)
{
    struct sim *sim = script->servers.sim;
    struct server *server = &script->servers.list[script->server];
    struct script_client *client = &script->clients[script->server][script->connection];
    uint64_t number = (uint64_t)value_number(rest);
    if (slice_eq(name, SLICE("server"))) script->server = number % script->servers.count;
    if (slice_eq(name, SLICE("connection"))) script->connection = number % CONNECTIONS;
    if (slice_eq(name, SLICE("user"))) client->user = rest;
    if (slice_eq(name, SLICE("answer"))) client->answer = rest;
    if (slice_eq(name, SLICE("close"))) client_close(client);
    if (slice_eq(name, SLICE("restart"))) restart(script, END_STOP);
    if (slice_eq(name, SLICE("kill"))) restart(script, END_KILL);
    if (slice_eq(name, SLICE("powercut"))) restart(script, END_POWER_CUT);
    if (slice_eq(name, SLICE("disk"))) sim_fs_set_used(server->disk, (int32_t)(number % 101));
    if (slice_eq(name, SLICE("wait")))
        sim_run_until(sim, is_out_of_turns, sim, (int64_t)(number % WAIT_MAX_MS));
    if (slice_eq(name, SLICE("clock"))) {
        server->clock_ms += value_number(rest) % CLOCK_STEP_MAX_MS;
        sim_process_set_clock(server->process, server->clock_ms);
    }
    if (slice_eq(name, SLICE("evict"))) {
        sim_fs_evict(server->disk, "/store/commitlog");
        sim_fs_evict(server->disk, "/store/consumequeue");
    }
}

static void run_line(struct script *script, struct slice line)
{
    struct server *server = &script->servers.list[script->server];
    int64_t now_ms = tasks_wall_ms(&server->loop->tasks);
    log_debug("fuzz.line %.*s", SLICE_ARG(line));
    sim_fs_set_time(server->disk, now_ms);
    values_set_number(&script->values, "now", now_ms);
    struct slice name = value_take(&line, ' ');
    struct request_type *type = catalog_find(name);
    if (type) {
        size_t to = type->server == CONFIG_NAMESRV ? NAMESRV : script->server;
        client_request(&script->clients[to][script->connection], type, line);
    } else {
        run_step(script, name, line);
    }
}

static void init_clients(struct script *script)
{
    struct servers *servers = &script->servers;
    struct loop *loop = sim_loop_new(sim_process_new(servers->sim, "10.0.3.1"));
    for (size_t server = 0; server < servers->count; server++) {
        for (size_t i = 0; i < CONNECTIONS; i++) {
            uint16_t broker_port = i == CONNECTIONS - 1 ? FAST_PORT : BROKER_PORT;
            script->clients[server][i] = (struct script_client){
                .sim = servers->sim,
                .loop = loop,
                .values = &script->values,
                .ip = servers->list[server].ip,
                .port = server == NAMESRV ? NAMESRV_PORT : broker_port,
                .user = slice_text(servers_have_option(servers, "secure") ? "root" : ""),
            };
        }
    }
}

/* Long polls are ended, since an input can ask them to wait for years. */
static void await_replies(struct script *script)
{
    const struct request_type *missing = NULL;
    for (int waited_ms = 0; !waited_ms || missing; waited_ms += SETTLE_STEP_MS) {
        if (waited_ms > SETTLE_MAX_MS) fail_input("%s gets no reply", missing->name);
        if (missing) servers_each_broker(&script->servers, broker_end_waits);
        missing = NULL;
        for (size_t i = 0; i < script->servers.count * CONNECTIONS; i++) {
            struct script_client *client = &script->clients[i / CONNECTIONS][i % CONNECTIONS];
            if (waited_ms) client_keep_alive(client);
            if (!missing) missing = client_await(client, SETTLE_STEP_MS);
        }
    }
}

void script_run(struct slice text)
{
    size_t target = script_target == CONFIG_BROKER ? FIRST_BROKER : NAMESRV;
    struct script script = {.server = target};
    struct slice options = slice_starts(text, SLICE("start")) ? value_take(&text, '\n') : SLICE("");
    machine_reset();
    servers_start(&script.servers, script_target, options);
    init_clients(&script);
    for (int i = 0; i < SCRIPT_LINES_MAX && text.n; i++)
        run_line(&script, value_take(&text, '\n'));
    await_replies(&script);
    servers_each_broker(&script.servers, broker_check_invariants);
    server_restart(&script.servers.list[target], END_STOP);
    server_await(&script.servers.list[target]);
    sim_run_for(script.servers.sim, RECOVERY_MS);
    servers_each_broker(&script.servers, broker_check_invariants);
    for (size_t i = 0; i < script.servers.count; i++)
        close_clients(&script, i);
    servers_done(&script.servers);
    values_done(&script.values);
}
