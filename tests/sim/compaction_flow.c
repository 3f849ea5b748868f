/* Compacted topics when machines are replaced after the commit log was cleaned. These groups have
 * no monitor, which needs the whole log. */
#include "kit/test.h"
#include "sim/failover_world.h"

#include <stdio.h>
#include <stdlib.h>

/* Each message has a file of the compaction log, and one read takes 64 files at most. So the copy
 * of a queue has several parts. */
enum { KEYS = 70, BODY_BYTES = 200, FILLERS = 60, FILLER_BYTES = 4000, CLEANING_MS = 15000 };

static struct world *start(void)
{
    static const struct replica_group_options options = {
        .hosts = 3,
        .settings = {"compactionCqMappedFileSize=92", "compactionMappedFileSize=4600",
                     "fileReservedTime=1", "deleteWhen="},
    };
    struct world *w = must_zero(sizeof *w);
    struct sim_options network = sim_options_default(1);
    w->sim = sim_new(&network);
    w->ledger = ledger_new(w->sim);
    w->group = replica_group_new(w->ledger, &options);
    group_client_init(&w->admin, w->group, 1, NULL);
    EACH_HOST(w->group, h)
    {
        host_start(h);
        sim_fs_set_time(h->disk, 0); /* Every file that it writes has expired. */
    }
    EXPECT(world_wait_whole(w));
    return w;
}

static void stop(struct world *w)
{
    sim_run_for(w->sim, 1550); /* A store that is killed in a job is never freed. */
    EXPECT(!ledger_violation(w->ledger));
    group_client_done(&w->admin);
    replica_group_free(w->group);
    ledger_free(w->ledger);
    sim_free(w->sim);
    free(w);
}

static void ask_leader(struct world *w, struct rpc_request r)
{
    EXPECT_EQ(group_client_call(&w->admin, replica_group_leader(w->group), &r), RESPONSE_SUCCESS);
}

static void create_topic(struct world *w, const char *topic, const char *attributes)
{
    struct create_topic_header h = {.topic = slice_text(topic),
                                    .default_topic = SLICE("TBW102"),
                                    .read_queue_nums = 2,
                                    .write_queue_nums = 2,
                                    .perm = 6,
                                    .topic_filter_type = SLICE("SINGLE_TAG"),
                                    .attributes = slice_text(attributes)};
    ask_leader(w, (struct rpc_request){.code = REQUEST_UPDATE_AND_CREATE_TOPIC,
                                       .kind = &create_topic_kind,
                                       .header = &h});
}

/* The body starts with the key's number. */
static void send_key(struct world *w, const char *topic, int32_t queue_id, int key, size_t bytes)
{
    static uint8_t body[FILLER_BYTES];
    char properties[32];
    snprintf(properties, sizeof properties, "KEYS\001k%d\002", key);
    body[0] = (uint8_t)key;
    struct send_header h = {.producer_group = SLICE("P"),
                            .topic = slice_text(topic),
                            .default_topic = SLICE("TBW102"),
                            .queue_id = queue_id,
                            .properties = slice_text(properties)};
    ask_leader(w, (struct rpc_request){.code = REQUEST_SEND_MESSAGE_V2,
                                       .kind = &send_v2_kind,
                                       .header = &h,
                                       .body = slice_of(body, bytes)});
}

struct reader {
    struct world *world;
    int64_t next_offset, max_offset;
};

static void take_messages(void *ctx, err_t e, const struct rpc_reply *reply)
{
    struct reader *r = ctx;
    struct pull_reply_header header;
    struct message m;
    err_free(e);
    EXPECT(group_client_decode(&r->world->admin, &pull_reply_kind, reply->frame, &header));
    r->max_offset = header.max_offset;
    for (struct slice rest = reply->frame->body;
         group_client_next_record(&r->world->admin, &rest, &m); r->next_offset++) {
        EXPECT_EQ(m.queue_offset, r->next_offset);
        EXPECT_EQ(m.body.p[0], r->next_offset);
    }
}

/* Every key is its message's offset, so compaction removes none of them. */
static void expect_keys(struct world *w, int32_t queue_id, int count)
{
    struct reader r = {w, .max_offset = count};
    while (r.next_offset < r.max_offset) {
        struct pull_header h = {.consumer_group = SLICE("G"),
                                .topic = SLICE("States"),
                                .queue_id = queue_id,
                                .queue_offset = r.next_offset,
                                .max_msg_nums = 32,
                                .sys_flag = 4, /* It carries its subscription. */
                                .subscription = SLICE("*"),
                                .expression_type = SLICE("TAG")};
        ask_leader(w, (struct rpc_request){.code = REQUEST_PULL_MESSAGE,
                                           .kind = &pull_kind,
                                           .header = &h,
                                           .done = take_messages,
                                           .ctx = &r});
    }
    EXPECT_EQ(r.max_offset, count);
}

/* Afterwards queue 0 has no message in the commit log, and queue 1 only its last one. */
static struct world *start_with_cleaned_log(void)
{
    struct world *w = start();
    create_topic(w, "States", "+cleanup.policy=COMPACTION");
    create_topic(w, "Filler", "");
    for (int i = 0; i < 2 * KEYS; i++)
        send_key(w, "States", i % 2, i / 2, BODY_BYTES);
    for (int i = 0; i < FILLERS; i++)
        send_key(w, "Filler", 0, i, FILLER_BYTES);
    send_key(w, "States", 1, KEYS, BODY_BYTES);
    sim_run_for(w->sim, CLEANING_MS);
    ask_leader(w, (struct rpc_request){.code = REQUEST_DELETE_EXPIRED_COMMITLOG});
    sim_run_for(w->sim, CLEANING_MS);
    EXPECT(!host_log_bytes(replica_group_leader(w->group), GROUP_LOG_FILE_BYTES).n);
    return w;
}

static struct host *replace_follower(struct world *w)
{
    struct host *h = &w->group->hosts[(replica_group_leader(w->group)->index + 1) % 3];
    sim_fs_evict(replica_group_leader(w->group)->disk, GROUP_ROOT "/compaction");
    host_kill(h, STAY_DOWN);
    host_wipe(h);
    host_start(h);
    return h;
}

static void transfer_and_read(struct world *w, struct host *h)
{
    struct host *leader = world_wait_whole(w);
    EXPECT(leader);
    if (leader)
        sim_fs_warm(leader->disk); /* It will reopen its store, which may wait for the disk. */
    EXPECT_EQ(world_command(w, leader, "transfer", host_status(h).id), RESPONSE_SUCCESS);
    EXPECT(world_wait_whole(w) == h);
    expect_keys(w, 0, KEYS);
    expect_keys(w, 1, KEYS + 1);
}

/* Each new replica leads as soon as it is in sync, and is the source of the next one. */
TEST(compaction, old_keys_outlive_the_replacement_of_every_machine)
{
    struct world *w = start_with_cleaned_log();
    for (int i = 0; i < 3; i++)
        transfer_and_read(w, replace_follower(w));
    send_key(w, "States", 0, KEYS, BODY_BYTES);
    expect_keys(w, 0, KEYS + 1);
    stop(w);
}

static bool has_begun_to_copy(void *host)
{
    return host_has_logged(host, "store.copying_compacted");
}

TEST(compaction, the_copy_goes_on_after_a_power_cut)
{
    for (int64_t delay_ms = 0; delay_ms <= 400; delay_ms += 200) {
        struct world *w = start_with_cleaned_log();
        struct host *h = replace_follower(w);
        EXPECT(world_wait(w, has_begun_to_copy, h, WORLD_RECOVERY_MS));
        sim_run_for(w->sim, delay_ms);
        host_cut_power(h, STAY_DOWN);
        host_start(h);
        transfer_and_read(w, h);
        stop(w);
    }
}
