/* mirrors.c: a second site, with one broker, and a mirror of the topic Plain in each direction. The
 * readers of each site are owed the messages of both. */
#include "broker/broker.h"
#include "namesrv/namesrv.h"
#include "sim/model/consumers.h"
#include "sim/model/raw_client.h"

#define SITE_IP "10.0.3.1"
#define SITE_NAMESRV SITE_IP ":9876"
#define SITE_BROKER SITE_IP ":10911"
#define MIRROR_OPTIONS " --topics Plain --groups none"

enum { NAMESRV_PORT = 9876, PAUSE_MS = 4000, SENDS_PER_SITE_SEND = 2 };

static const char broker_settings[] = "brokerName=broker-z\n"
                                      "namesrvAddr=" SITE_NAMESRV "\n"
                                      "storePathRootDir=" GROUP_ROOT "\n"
                                      "flushDiskType=SYNC_FLUSH\n"
                                      "mappedFileSizeCommitLog=65536\n"
                                      "mappedFileSizeConsumeQueue=2000\n"
                                      "mappedFileSizeTimerLog=65536\n"
                                      "maxHashSlotNum=100\n"
                                      "maxIndexNum=1000\n";

struct second_site {
    struct model *model;
    struct sim_process *process;
    struct loop *loop;
    struct sim_fs *disk;
    struct config namesrv_config, broker_config;
    struct namesrv *namesrv;
    struct rpc_listener *namesrv_port;
    struct broker *broker;
    struct raw_client producer;
    int64_t copy_offsets[SENDS_MAX]; /* plus one, of its messages in the first site */
};

/* --- the servers --- */

static err_t start_namesrv(struct second_site *site)
{
    struct config *config = &site->namesrv_config;
    struct rpc_options options = rpc_options_default();
    err_t e = config_set(config, SLICE("kvConfigPath"), SLICE("/kvConfig.json"));
    if (!e) e = namesrv_new(config, sim_fs_disk(site->disk), site->loop, &site->namesrv);
    if (e) return e;
    struct rpc_service service = namesrv_service(site->namesrv);
    return rpc_listen(site->loop, &(struct addr){.port = NAMESRV_PORT}, 0, &service, &options,
                      &site->namesrv_port);
}

static void start_servers(void *ctx)
{
    struct second_site *site = ctx;
    struct broker_options options = {.loop = site->loop,
                                     .fs = sim_fs_disk(site->disk),
                                     .config = &site->broker_config,
                                     .listen = {.port = GROUP_PORT},
                                     .seed = random_u64(sim_random(site->model->sim))};
    config_init(&site->namesrv_config, CONFIG_NAMESRV);
    config_init(&site->broker_config, CONFIG_BROKER);
    err_t e = start_namesrv(site);
    if (!e) e = config_load(&site->broker_config, slice_text(broker_settings), "settings");
    if (!e) e = addr_parse(SLICE(SITE_BROKER), &options.advertised);
    if (!e) e = broker_new(&options, &site->broker);
    if (e) ledger_fail(site->model->ledger, "stuck: the second site: %s", err_text(e));
    err_free(e);
}

static void free_servers(struct model *m, void *state)
{
    struct second_site *site = state;
    struct log_sink silent = {.level = LOG_SILENT};
    (void)m;
    if (!site->process) return;
    log_set_sink(&silent);
    sim_process_kill(site->process);
    sim_fs_stop(site->disk);
    err_drop(broker_free(site->broker), "its disk has stopped");
    rpc_listener_close(site->namesrv_port);
    err_drop(namesrv_free(site->namesrv), "its disk has stopped");
    log_set_sink(NULL);
    config_done(&site->broker_config);
    config_done(&site->namesrv_config);
    sim_fs_free(site->disk);
}

/* --- the workload --- */

/* A mirror into the first group would block its drain. */
static void create_mirrors(struct model *m)
{
    command_run(m, "topic create Plain --queues 2 -n " SITE_NAMESRV);
    command_run(m, "mirror create inward --target-brokers broker-b --source-namesrv " SITE_NAMESRV
                       MIRROR_OPTIONS);
    m->file_text = USER_PASSWORD;
    command_run(m,
                "mirror create outward -n " SITE_NAMESRV
                " --source-namesrv " GROUP_NAMESRV MIRROR_OPTIONS "%s",
                m->signer ? " --source-access-key " ROOT_USER " --source-secret-key-file key" : "");
}

static void start(struct model *m, void *state)
{
    struct second_site *site = state;
    struct reader_group group = {"second-site", 1 << TOPIC_PLAIN};
    site->model = m;
    site->process = sim_process_new(m->sim, SITE_IP);
    site->loop = sim_loop_new(site->process);
    site->disk = sim_fs_new(random_u64(sim_random(m->sim)));
    sim_call(site->loop, start_servers, site);
    model_run_for(m, WARM_UP_MS);
    create_mirrors(m);
    raw_client_open(&site->producer, m);
    consumer_add(m, history_add_reader(&m->history, &group),
                 (struct consumer_kind){.namesrv = SITE_NAMESRV, .feature = "mirror"});
}

static void step(struct model *m, void *state)
{
    struct second_site *site = state;
    sim_process_set_clock(site->process, m->skipped_ms);
    if (site->producer.is_busy || !model_wants_send(m) || model_draw(m, SENDS_PER_SITE_SEND))
        return;
    struct send *s = history_add(&m->history, TOPIC_PLAIN, 0);
    if (s) raw_client_send(&site->producer, SITE_BROKER, s, SLICE(""), NULL);
}

/* A failover group makes no second copy, whatever its faults. */
static void on_receive(struct model *m, void *state, struct send *s, int reader,
                       const struct sky_message *message)
{
    int64_t *first = &((struct second_site *)state)->copy_offsets[s - m->history.sends];
    if (reader != PLAIN_PULL || !sky_message_property(message, "SKYLARK_MIRROR")) return;
    model_count(m, "messages from the second site", !*first);
    if (!*first) *first = sky_message_queue_offset(message) + 1;
    if (*first != sky_message_queue_offset(message) + 1)
        ledger_fail(m->ledger, "repeated: the mirror has copied message %s twice", s->id);
}

static void stop(struct model *m, void *state)
{
    (void)m;
    raw_client_close(&((struct second_site *)state)->producer);
}

static void pause_mirror(struct model *m, void *state)
{
    const char *mirror = model_draw(m, 2) ? "inward" : "outward -n " SITE_NAMESRV;
    (void)state;
    command_run(m, "mirror pause %s", mirror);
    model_run_for(m, model_draw(m, PAUSE_MS));
    command_run(m, "mirror resume %s", mirror);
}

static bool part_sites(struct model *m, struct replica_group *g)
{
    int64_t ms = 2 * faults_draw_ms(m);
    (void)g;
    log_info("sim.part_sites ms=%d", (int)ms);
    sim_isolate(m->sim, SITE_IP, ms);
    return true;
}

const struct workload mirrors_workload = {
    .name = "mirrors",
    .percent = 25,
    .state_bytes = sizeof(struct second_site),
    .start = start,
    .step = step,
    .stop = stop,
    .free = free_servers,
    .on_receive = on_receive,
    .operations = (const struct operation[]){{"pause-mirror", pause_mirror}, {0}},
    .faults = (const struct fault[]){{"part-sites", 12, part_sites}, {0}},
    .events = NAMES("messages from the second site"),
    .features = NAMES("mirror"),
};
