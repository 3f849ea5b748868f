/* What an operator sees of bad input and trouble in a failover group: the log line, the value on
 * the metrics page, and readiness. The world's ledger fails a test at a false acknowledgement. */
#include "failover/failover.h"
#include "os/scrape.h"
#include "replication/challenge.h"
#include "sim/scenario.h"

#include <inttypes.h>
#include <stdio.h>

enum {
    EXCHANGE_MS = 100,
    RECORD_READ_MS = 1500, /* A follower learns from etcd that it is in sync. */
    LABEL_TEXT = 64,
    NO_SAMPLE = -1,
};

/* --- what an operator sees --- */

struct probe {
    struct host *host;
    struct scrape scrape;
    bool is_done;
};

static void on_scraped(struct scrape *scrape)
{
    LIST_OWNER(scrape, struct probe, scrape)->is_done = true;
}

static bool is_scraped(void *probe)
{
    return ((struct probe *)probe)->is_done;
}

static void begin_scrape(void *ctx)
{
    struct probe *probe = ctx;
    failover_scrape(probe->host->failover, &probe->scrape);
}

/* Scrapes the host, and returns the sample whose labels contain `label`, or NO_SAMPLE. */
static int64_t metric(struct host *h, enum metric which, const char *label)
{
    struct probe probe = {h, {.asker = &h->loop->tasks, .done = on_scraped}, false};
    sim_call(h->loop, begin_scrape, &probe);
    EXPECT(sim_run_until(h->group->sim, is_scraped, &probe, ELECTION_MS));
    struct metric_walk walk = METRIC_WALK_BEGIN;
    struct metric_sample one;
    int64_t value = NO_SAMPLE;
    while (metric_page_next(&probe.scrape.page, which, &walk, &one)) {
        if (memmem(one.labels.p, one.labels.n, label, strlen(label))) value = one.value;
    }
    metric_page_done(&probe.scrape.page);
    return value;
}

static int64_t faults(struct host *h, const char *kind)
{
    char label[LABEL_TEXT];
    snprintf(label, sizeof label, "kind=\"%s\"", kind);
    return metric(h, METRIC_REPLICATION_FAULTS, label);
}

static int64_t lag_bytes(struct host *leader, struct host *follower)
{
    char label[LABEL_TEXT];
    snprintf(label, sizeof label, "replica=\"%" PRId64 "\"", host_status(follower).id);
    return metric(leader, METRIC_REPLICATION_LAG, label);
}

static void expect_log(struct host *h, const char *text)
{
    if (!host_has_logged(h, text)) fail_msg("no \"%s\" in:\n%.*s", text, (int)h->log.n, h->log.p);
}

static void expect_slow_replica(struct host *leader, struct host *slow)
{
    char line[LABEL_TEXT];
    snprintf(line, sizeof line, "failover.slow_replica id=%" PRId64, host_status(slow).id);
    expect_log(leader, line);
    EXPECT_EQ(faults(leader, "slow_replica"), 1);
}

static void expect_ready(struct host *h)
{
    struct health health = {0};
    failover_health(h->failover, &health);
    if (!health.ready) fail_msg("%s is not ready: %s", h->ip, health.why);
}

static void expect_not_ready(struct host *h, const char *why)
{
    struct health health = {0};
    failover_health(h->failover, &health);
    EXPECT(!health.ready);
    if (!strstr(health.why, why)) fail_msg("no \"%s\" in \"%s\"", why, health.why);
}

/* --- a scripted peer on the leader's replication port --- */

struct script {
    struct scenario *scenario;
    struct loop *loop;
    struct stream *stream;
    struct buf received, unsent;
    bool closed;
};

static void on_data(void *script, uint8_t *p, size_t n)
{
    buf_put(&((struct script *)script)->received, p, n);
}

static void on_end(void *script, err_t e)
{
    ((struct script *)script)->closed = true;
    err_free(e);
}

static void on_written(void *script)
{
    (void)script;
}

static void on_connected(void *ctx, err_t e, struct stream *stream)
{
    static const struct stream_events events = {on_data, on_end, on_written};
    struct script *script = ctx;
    EXPECT_OK(e);
    script->stream = stream;
    stream_start(stream, &events, script);
}

static void open_connection(void *ctx)
{
    struct script *script = ctx;
    struct connect *connect;
    EXPECT_OK(loop_connect(script->loop, slice_text(script->scenario->leader->ip),
                           GROUP_STREAM_PORT, ELECTION_MS, on_connected, script, &connect));
}

static void script_connect(struct script *script, struct scenario *s)
{
    *script = (struct script){s, sim_loop_new(sim_process_new(s->sim, "10.0.2.1"))};
    sim_call(script->loop, open_connection, script);
    sim_run_for(s->sim, EXCHANGE_MS);
    EXPECT(script->stream);
}

static void write_unsent(void *ctx)
{
    struct script *script = ctx;
    stream_write(script->stream, &(struct iovec){script->unsent.p, script->unsent.n}, 1);
}

static void script_flush(struct script *script)
{
    sim_call(script->loop, write_unsent, script);
    sim_run_for(script->scenario->sim, EXCHANGE_MS);
    buf_clear(&script->unsent);
}

static void script_send(struct script *script, struct epoch_frame frame)
{
    epoch_frame_encode_header(&frame, &script->unsent);
    script_flush(script);
}

/* Connects as replica `id`, which expects `epoch`. */
static void script_log_in(struct script *script, struct scenario *s, int64_t id, int32_t epoch,
                          const char *secret)
{
    struct epoch_frame reply, proof = {FRAME_PROOF};
    script_connect(script, s);
    script_send(script, (struct epoch_frame){FRAME_HELLO, .epoch = epoch, .id = id});
    EXPECT(script->received.n);
    EXPECT_OK(epoch_frame_decode(FROM_LEADER, script->received.p, &reply));
    struct challenge challenge = {id, {epoch, reply.epoch}};
    memcpy(challenge.nonce[FROM_LEADER], reply.nonce, NONCE_BYTES);
    challenge_prove(&challenge, slice_text(secret), FROM_FOLLOWER, proof.proof);
    script_send(script, proof);
}

static void script_expect_closed(struct script *script)
{
    EXPECT(script->closed);
    buf_done(&script->received);
    buf_done(&script->unsent);
}

/* --- bad input --- */

TEST(trouble, a_healthy_group_counts_no_fault)
{
    struct scenario s = scenario_start(3, 2);
    scenario_send(&s, 150);
    sim_run_for(s.sim, ELECTION_MS);
    static const char *const kinds[] = {"stranger",      "impossible_report", "diverged",
                                        "corrupt_frame", "store_failure",     "slow_replica"};
    EACH_HOST(s.group, h)
    {
        for (size_t i = 0; i < sizeof kinds / sizeof *kinds; i++)
            EXPECT_EQ(faults(h, kinds[i]), 0);
        expect_ready(h);
    }
    scenario_free(&s);
}

TEST(trouble, a_stranger_is_logged_and_counted)
{
    struct scenario s = scenario_start(2, 2);
    struct script browser, guesser;
    script_connect(&browser, &s);
    buf_printf(&browser.unsent, "GET / HTTP/1.1\r\nHost: broker\r\nAccept: */*\r\n\r\n");
    script_flush(&browser);
    EXPECT_EQ(browser.received.n, 0);
    script_expect_closed(&browser);
    expect_log(s.leader, "replication.stranger peer=10.0.2.1:");
    script_log_in(&guesser, &s, host_status(s.follower).id, scenario_record(&s).epoch, "a guess");
    script_expect_closed(&guesser);
    expect_log(s.leader, "does not know this group's secret");
    EXPECT_EQ(faults(s.leader, "stranger"), 2);
    EXPECT(!host_has_logged(s.follower, "failover.stream_ended"));
    scenario_send(&s, 1);
    scenario_free(&s);
}

TEST(trouble, an_impossible_report_is_logged_and_counted_and_confirms_nothing)
{
    struct scenario s = scenario_start(2, 2);
    struct group_record record = scenario_record(&s);
    int64_t id = host_status(s.follower).id;
    struct script member;
    host_freeze(s.follower, true);
    int32_t message = group_producer_send(s.producer, MESSAGE_PLAIN);
    script_log_in(&member, &s, id, record.epoch, record.secret);
    script_send(&member, (struct epoch_frame){FRAME_REPORT, .offset = INT64_C(1) << 40});
    script_expect_closed(&member);
    expect_log(s.leader, "replication.impossible_report peer=10.0.2.1:");
    EXPECT_EQ(faults(s.leader, "impossible_report"), 1);
    sim_run_for(s.sim, ELECTION_MS);
    EXPECT(!s.world->ledger->messages[message].acknowledged);
    EXPECT(metric(s.leader, METRIC_REPLICATION_UNCONFIRMED, "") > 0);
    scenario_free(&s);
}

TEST(trouble, a_stale_epoch_is_logged_and_counted)
{
    struct scenario s = scenario_start(2, 2);
    struct group_record record = scenario_record(&s);
    int64_t before = faults(s.leader, "stale_epoch");
    struct script member;
    script_log_in(&member, &s, host_status(s.follower).id, record.epoch + 1, record.secret);
    script_expect_closed(&member);
    expect_log(s.leader, "replication.stale_epoch peer=10.0.2.1:");
    EXPECT_EQ(faults(s.leader, "stale_epoch"), before + 1);
    scenario_send(&s, 1);
    scenario_free(&s);
}

TEST(trouble, a_corrupt_frame_is_logged_and_counted)
{
    struct scenario s = scenario_start(2, 2);
    sim_flip_next_write(s.sim, GROUP_STREAM_PORT);
    sim_run_for(s.sim, 1000);
    bool leader_saw_it = host_has_logged(s.leader, "replication.corrupt_frame");
    expect_log(leader_saw_it ? s.leader : s.follower, "replication.corrupt_frame");
    EXPECT_EQ(faults(s.leader, "corrupt_frame"), leader_saw_it);
    EXPECT_EQ(faults(s.follower, "corrupt_frame"), !leader_saw_it);
    scenario_send(&s, 1);
    scenario_free(&s);
}

TEST(trouble, a_follower_that_is_ahead_logs_and_counts_its_truncation)
{
    struct scenario s = scenario_start(3, 2);
    scenario_cut_off(&s, s.leader);
    group_producer_send(s.producer, MESSAGE_PLAIN);
    scenario_await_leader(&s, s.leader);
    sim_heal(s.sim);
    scenario_await_whole(&s);
    expect_log(s.leader, "failover.truncating");
    EXPECT_EQ(metric(s.leader, METRIC_REPLICATION_TRUNCATIONS, ""), 1);
    scenario_free(&s);
}

/* --- disks --- */

TEST(trouble, a_full_disk_of_a_follower_is_logged_and_counted)
{
    struct scenario s = scenario_start(3, 2);
    sim_fs_set_space(s.follower->disk, 0);
    scenario_send(&s, 250);
    expect_log(s.follower, "replication.store_failed");
    EXPECT(faults(s.follower, "store_failure") > 0);
    EXPECT_EQ(metric(s.leader, METRIC_REPLICATION_IN_SYNC, ""), 2);
    expect_not_ready(s.follower, "");
    expect_ready(s.leader);
    scenario_free(&s);
}

static bool has_stopped_writing(void *host)
{
    return host_has_logged(host, "store.writing_stopped");
}

TEST(trouble, a_full_disk_of_the_leader_is_logged_and_shown_before_it_hands_over)
{
    struct scenario s = scenario_start(3, 2);
    sim_fs_set_space(s.leader->disk, 0);
    group_producer_run(s.producer, 5);
    EXPECT(world_wait(s.world, has_stopped_writing, s.leader, WORLD_RECOVERY_MS));
    group_producer_run(s.producer, 0);
    EXPECT_EQ(metric(s.leader, METRIC_WRITABLE, ""), 0);
    expect_not_ready(s.leader, "not writable");
    scenario_await_leader(&s, s.leader);
    scenario_await_send(&s);
    scenario_free(&s);
}

TEST(trouble, a_slow_disk_of_a_follower_is_logged_and_counted)
{
    for (int hosts = 2; hosts <= 3; hosts++) {
        struct scenario s = scenario_start(hosts, 2);
        sim_process_delay_work(s.follower->process, 10000);
        EXPECT_EQ(world_send(s.world, MESSAGE_PLAIN) == RESPONSE_SUCCESS, hosts == 3);
        expect_slow_replica(s.leader, s.follower);
        EXPECT(lag_bytes(s.leader, s.follower) > 0);
        scenario_finish(&s);
    }
}

TEST(trouble, a_leader_with_a_slow_disk_logs_and_counts_that_and_hands_over)
{
    struct scenario s = scenario_start(3, 2);
    int64_t began_ms = sim_now_ms(s.sim);
    sim_process_delay_work(s.leader->process, 20000);
    EXPECT(world_send(s.world, MESSAGE_PLAIN) != RESPONSE_SUCCESS);
    expect_slow_replica(s.leader, s.leader);
    scenario_await_leader(&s, s.leader);
    scenario_await_send(&s);
    EXPECT(sim_now_ms(s.sim) - began_ms < 10000);
    scenario_finish(&s);
}

TEST(trouble, a_metric_names_a_slow_follower_until_it_has_recovered)
{
    struct scenario s = scenario_start(2, 2);
    char label[LABEL_TEXT];
    snprintf(label, sizeof label, "replica=\"%" PRId64 "\"", host_status(s.follower).id);
    sim_process_delay_work(s.follower->process, 300);
    scenario_send(&s, 25);
    expect_slow_replica(s.leader, s.follower);
    EXPECT_EQ(metric(s.leader, METRIC_REPLICATION_SLOW, label), 1);
    sim_process_delay_work(s.follower->process, 0);
    sim_run_for(s.sim, 35000);
    EXPECT_EQ(metric(s.leader, METRIC_REPLICATION_SLOW, label), 0);
    scenario_finish(&s);
}

TEST(trouble, the_leader_stays_when_all_disks_are_slow)
{
    struct scenario s = scenario_start(3, 2);
    EACH_HOST(s.group, h)
    {
        sim_process_delay_work(h->process, 20000);
    }
    EXPECT(world_send(s.world, MESSAGE_PLAIN) != RESPONSE_SUCCESS);
    sim_run_for(s.sim, 2 * ELECTION_MS);
    expect_slow_replica(s.leader, s.leader);
    EXPECT(replica_group_leader(s.group) == s.leader);
    scenario_finish(&s);
}

/* --- etcd --- */

TEST(trouble, an_outage_of_etcd_is_logged_and_shown_and_leaves_the_group_ready)
{
    struct scenario s = scenario_start(2, 2);
    sim_run_for(s.sim, RECORD_READ_MS);
    fake_etcd_stop(s.etcd);
    sim_run_for(s.sim, ELECTION_MS);
    EACH_HOST(s.group, h)
    {
        expect_log(h, "failover.etcd_unreachable");
        EXPECT_EQ(metric(h, METRIC_REPLICATION_ETCD_UP, ""), 0);
        expect_ready(h);
    }
    fake_etcd_start(s.etcd);
    sim_run_for(s.sim, ELECTION_MS);
    EACH_HOST(s.group, h)
    {
        expect_log(h, "failover.etcd_reachable");
        EXPECT_EQ(metric(h, METRIC_REPLICATION_ETCD_UP, ""), 1);
    }
    scenario_free(&s);
}

TEST(trouble, a_scrape_surveys_etcds_members_at_most_every_10_s)
{
    struct scenario s = scenario_start(1, 1);
    EXPECT_EQ(metric(s.leader, METRIC_ETCD_MEMBER_UP, GROUP_ETCD_IP), NO_SAMPLE);
    sim_run_for(s.sim, EXCHANGE_MS);
    fake_etcd_stop(s.etcd);
    for (int i = 0; i < 3; i++) {
        EXPECT_EQ(metric(s.leader, METRIC_ETCD_MEMBER_UP, GROUP_ETCD_IP), 1);
        sim_run_for(s.sim, ELECTION_MS);
    }
    EXPECT_EQ(metric(s.leader, METRIC_ETCD_MEMBER_UP, GROUP_ETCD_IP), 0);
    scenario_free(&s);
}

TEST(trouble, an_old_backup_of_etcd_is_logged_and_shown_until_the_repair)
{
    struct scenario s = scenario_start(2, 2);
    struct fake_etcd_snapshot *backup = fake_etcd_snapshot(s.etcd);
    EXPECT_EQ(world_command(s.world, s.leader, "transfer", -1), RESPONSE_SUCCESS);
    struct host *leader = scenario_await_whole(&s);
    fake_etcd_restore(s.etcd, backup);
    sim_run_for(s.sim, ELECTION_MS);
    EACH_HOST(s.group, h)
    {
        expect_log(h, "failover.etcd_stale");
        EXPECT_EQ(metric(h, METRIC_REPLICATION_ETCD_STALE, ""), 1);
    }
    EXPECT_EQ(world_command(s.world, leader, "elect", host_status(leader).id), RESPONSE_SUCCESS);
    sim_run_for(s.sim, ELECTION_MS);
    EACH_HOST(s.group, h)
    {
        EXPECT_EQ(metric(h, METRIC_REPLICATION_ETCD_STALE, ""), 0);
    }
    EXPECT_EQ(metric(leader, METRIC_REPLICATION_ELECTIONS, "kind=\"unclean\""), 1);
    scenario_free(&s);
}

/* --- catching up, and readiness --- */

TEST(trouble, a_wiped_follower_catches_up_at_the_limited_rate_and_is_ready_only_then)
{
    enum { RATE = 30000 };
    struct replica_group_options options = {.hosts = 3,
                                            .settings = {"maxHaTransferByteInSecond=30000"}};
    struct world *w = world_new(SCENARIO_SEED, &options, 2);
    world_start(w);
    struct scenario s = scenario_of(w);
    scenario_send(&s, 150);
    host_stop(s.third, STAY_DOWN);
    sim_run_for(s.sim, ELECTION_MS);
    int64_t backlog_bytes = host_status(s.leader).max_offset;
    EXPECT(backlog_bytes > 5 * RATE);
    host_wipe(s.third);
    host_start(s.third);
    int64_t began_ms = sim_now_ms(s.sim);
    sim_run_for(s.sim, 2000);
    expect_not_ready(s.third, "catching up");
    /* What is written meanwhile is sent on top of the rate. */
    int64_t new_bytes = host_status(s.leader).max_offset - backlog_bytes;
    int64_t gained_bytes = metric(s.third, METRIC_REPLICATION_BYTES, "received") - new_bytes;
    EXPECT(gained_bytes > RATE && gained_bytes < 3 * RATE);
    EXPECT(lag_bytes(s.leader, s.third) > backlog_bytes - 3 * RATE);
    EXPECT(lag_bytes(s.third, s.third) > backlog_bytes - 3 * RATE);
    EXPECT(scenario_await_send(&s) < EXCHANGE_MS);
    scenario_await_whole(&s);
    int64_t took_ms = sim_now_ms(s.sim) - began_ms, expected_ms = backlog_bytes * 1000 / RATE;
    EXPECT(took_ms > expected_ms - 1000 && took_ms < expected_ms + 2000);
    sim_run_for(s.sim, RECORD_READ_MS);
    expect_ready(s.third);
    scenario_finish(&s);
}

TEST(trouble, readiness_follows_the_role)
{
    struct scenario s = scenario_start(3, 2);
    EXPECT_EQ(world_command(s.world, s.leader, "remove", host_status(s.third).id),
              RESPONSE_SUCCESS);
    sim_run_for(s.sim, ELECTION_MS);
    expect_not_ready(s.third, "removed");
    expect_ready(s.follower);
    expect_ready(s.leader);

    host_kill(s.follower, STAY_DOWN);
    sim_run_for(s.sim, EXCHANGE_MS);
    expect_not_ready(s.leader, "in-sync replicas not enough");
    host_start(s.follower);
    expect_not_ready(s.follower, "has not joined");
    sim_run_for(s.sim, ELECTION_MS);
    expect_ready(s.follower);
    expect_ready(s.leader);

    fake_etcd_stop(s.etcd);
    host_kill(s.leader, STAY_DOWN);
    sim_run_for(s.sim, ELECTION_MS);
    expect_not_ready(s.follower, "etcd does not answer");
    EXPECT_EQ(metric(s.follower, METRIC_REPLICATION_HAS_LEADER, ""), 0);
    scenario_free(&s);
}

static void note_code(void *code, err_t e, const struct rpc_reply *reply)
{
    *(int32_t *)code = e ? NO_REPLY : reply->frame->code;
    err_free(e);
}

/* It registers as a follower and as the leader within milliseconds, on two connections. */
TEST(trouble, a_replica_that_leads_right_after_its_start_stays_in_the_route)
{
    struct scenario s = scenario_start(2, 1);
    struct route_header header = {.topic = SLICE(LEDGER_TOPIC)};
    int32_t code = NO_REPLY;
    struct rpc_request request = {REQUEST_GET_ROUTEINFO_BY_TOPIC,
                                  &route_kind,
                                  &header,
                                  .timeout_ms = 300,
                                  .done = note_code,
                                  .ctx = &code};
    host_kill(s.follower, STAY_DOWN);
    scenario_await_send(&s);
    sim_tune(s.sim)->delay_max_us = 20000;
    for (int i = 0; i < 20; i++) {
        host_kill(s.leader, 0);
        sim_partition(s.sim, s.leader->ip, GROUP_NAMESRV_IP, 500);
        sim_run_for(s.sim, 2500);
        rpc_peer_request(s.world->admin.namesrv, &request);
        sim_run_for(s.sim, 500);
        EXPECT_EQ(code, RESPONSE_SUCCESS);
    }
    scenario_free(&s);
}
