/* Consumers that keep their offsets while a topic is recreated or the log loses its end. */
#include "flow/consuming/pop_kit.h"

#include "broker/breaks/table.h"
#include "broker/state.h"
#include "codec/body/body_loss.h"
#include "codec/handle/message_id.h"
#include "flow/definitions/kinds_kit.h"
#include "flow/replication/failover_kit.h"
#include "flow/replication/pair_kit.h"
#include "flow/security/signed_caller.h"

enum { SAVED_MS = 12000, OLD = 5, PULLS_MAX = 20 };
enum style { PUSH, LITE, BROADCAST, STYLES };
enum interlude { NOTHING, RESTART, CRASH, FAILOVER, SECOND_DELETION, INTERLUDES };

/* Keeps its offsets in queue 0 of T as the Java client does. */
struct consumer {
    enum style style;
    const char *id;
    int64_t next;
    int64_t consumed;
    enum consume_from from;
    bool lite_broadcasts;
};

static void send_some(struct flow *f, int count, const char *properties, const char *body)
{
    for (int i = 0; i < count; i++)
        EXPECT_EQ(flow_send(f, "T", 0, properties, body).code, RESPONSE_SUCCESS);
}

static void delete_topic(struct flow *f)
{
    struct delete_topic_header h = {.topic = SLICE("T")};
    EXPECT_EQ(flow_code(f, REQUEST_DELETE_TOPIC_IN_BROKER, &delete_topic_kind, &h, "", NULL), 0);
}

static void recreate(struct flow *f)
{
    delete_topic(f);
    flow_make_topic(f, "T", 1);
}

static void send_heartbeat(struct flow *f, const struct consumer *c)
{
    struct subscription all;
    EXPECT_OK(subscription_parse(SLICE("T"), SLICE("*"), &f->arena, &all));
    struct heartbeat_consumer member = {
        .group = SLICE("G"),
        .type = c->style == LITE ? CONSUME_ACTIVELY : CONSUME_PASSIVELY,
        .model =
            c->style == BROADCAST || c->lite_broadcasts ? MODEL_BROADCASTING : MODEL_CLUSTERING,
        .from = c->from,
        .subscriptions = {&all, 1},
    };
    struct heartbeat beat = {.client_id = slice_text(c->id), .consumers = {&member, 1}};
    struct buf body = BUF_EMPTY;
    bean_encode(&heartbeat_bean, &beat, JSON_RAW, &body);
    answer_free(caller_call(f->caller, REQUEST_HEART_BEAT, NULL, NULL, buf_slice(&body)));
    buf_done(&body);
}

static void reconnect(struct flow *f)
{
    caller_close(f->caller);
    f->caller = caller_open(f->sim, f->client_loop, flow_host, FLOW_PORT);
}

static void join(struct flow *f, const struct consumer *c)
{
    reconnect(f);
    send_heartbeat(f, c);
}

static void commit(struct flow *f, const struct consumer *c)
{
    struct update_offset_header h = {
        .consumer_group = SLICE("G"), .topic = SLICE("T"), .commit_offset = c->consumed};
    if (c->style == BROADCAST) return;
    caller_oneway(f->caller, REQUEST_UPDATE_CONSUMER_OFFSET, &update_offset_kind, &h, SLICE(""));
}

static struct pulled pull_once(struct flow *f, const struct consumer *c)
{
    enum { COMMITS = 1, HAS_SUBSCRIPTION = 4 };
    struct pull_header h = {
        .consumer_group = SLICE("G"),
        .topic = SLICE("T"),
        .queue_offset = c->next,
        .max_msg_nums = 4,
        .sys_flag = HAS_SUBSCRIPTION | (c->style == PUSH && c->consumed ? COMMITS : 0),
        .commit_offset = c->consumed,
        .subscription = SLICE("*"),
    };
    int32_t code = c->style == LITE ? REQUEST_LITE_PULL_MESSAGE : REQUEST_PULL_MESSAGE;
    return flow_pulled(f, caller_request(f->caller, code, &pull_kind, &h, SLICE("")), 1000);
}

/* Reconnects, and returns how many messages it gets up to the queue's end. */
static size_t consume(struct flow *f, struct consumer *c)
{
    size_t count = 0;
    join(f, c);
    for (int pulls = 0;; pulls++) {
        EXPECT(pulls < PULLS_MAX);
        commit(f, c);
        struct pulled p = pull_once(f, c);
        if (p.code == RESPONSE_PULL_NOT_FOUND) return count;
        bool is_moved = p.code == RESPONSE_PULL_OFFSET_MOVED;
        count += p.count;
        if (!is_moved || c->style != BROADCAST) c->next = p.next;
        if (p.count || (is_moved && c->style == PUSH)) c->consumed = p.next;
    }
}

/* --- a recreated topic --- */

struct scene {
    struct flow *flow;
    struct replicas *replicas;
    enum interlude interlude;
};

static struct scene begin(enum interlude interlude)
{
    static const char *const settings[] = {"transactionCheckInterval=20000",
                                           "initPopOffsetByCheckMsgInMem=false", NULL};
    struct flow *f = flow_start(settings);
    flow_make_topic(f, "T", 1);
    return (struct scene){f, interlude == FAILOVER ? replicas_found(f) : NULL, interlude};
}

static void interrupt(const struct scene *s)
{
    if (s->interlude == RESTART) flow_restart(s->flow);
    if (s->interlude == CRASH) flow_crash(s->flow);
    if (s->interlude == FAILOVER) replicas_fail_over(s->replicas);
}

static void replace_topic(const struct scene *s, int count, const char *properties)
{
    recreate(s->flow);
    if (s->interlude == SECOND_DELETION) recreate(s->flow);
    send_some(s->flow, count, properties, "new");
    interrupt(s);
}

static void end(const struct scene *s)
{
    if (s->replicas) replicas_stop(s->replicas);
    if (!s->replicas) flow_stop(s->flow);
}

static void consume_across_deletion(enum style style, enum interlude interlude, int count)
{
    struct scene s = begin(interlude);
    struct consumer first = {style, "first"}, second = {style, "second"};
    send_some(s.flow, OLD, "", "old");
    EXPECT_EQ(consume(s.flow, &first), OLD);
    if (style == BROADCAST) EXPECT_EQ(consume(s.flow, &second), OLD);
    replace_topic(&s, count, "");
    commit(s.flow, &first);
    EXPECT_EQ(consume(s.flow, &first), count);
    EXPECT(flow_offset(s.flow, "G", "T", 0) <= count);
    sim_run_for(s.flow->sim, 500);
    interrupt(&s);
    if (style == BROADCAST) EXPECT_EQ(consume(s.flow, &second), count);
    send_some(s.flow, 1, "", "later");
    EXPECT_EQ(consume(s.flow, &first), 1);
    end(&s);
}

TEST(breaks, a_running_consumer_gets_all_messages_of_a_recreated_topic)
{
    for (enum style style = PUSH; style < STYLES; style++) {
        for (int count = 0; count <= OLD; count++)
            consume_across_deletion(style, NOTHING, count);
        for (enum interlude interlude = NOTHING; interlude < INTERLUDES; interlude++)
            consume_across_deletion(style, interlude, OLD + 3);
    }
}

TEST(breaks, a_group_that_was_down_during_the_recreation_sends_its_consumer_back)
{
    struct managed *m = managed_new(2, 1, NULL);
    kinds_put_topic(m, A, "T", 1, FOR_CLUSTER);
    for (int group = A; group <= B; group++) {
        send_some(managed_flow(m, group), OLD, "", "old");
        send_some(managed_flow(m, group), 1, "DELAY=5", "old");
        pair_commit(managed_flow(m, group), "T", OLD);
    }
    managed_settle(m);
    managed_kill(m, B);
    kinds_change(m, A, REQUEST_DELETE_TOPIC_IN_BROKER, "topic=T;" FOR_CLUSTER, NULL);
    kinds_put_topic(m, A, "T", 1, FOR_CLUSTER);
    managed_start(m, B);
    sim_run_for(m->sim, 61000);
    for (int group = A; group <= B; group++) {
        struct flow *f = managed_flow(m, group);
        send_some(f, 8, "", "new");
        struct pulled moved = pull_once(f, &(struct consumer){PUSH, "c", OLD, OLD});
        EXPECT(moved.code == RESPONSE_PULL_OFFSET_MOVED && moved.next == 0 && moved.max == 8);
    }
    EXPECT(managed_has_logged(m, "message.of_deleted_topic topic=\"T\" kind=delayed"));
    managed_free(m);
}

TEST(breaks, a_broadcaster_that_restarts_from_its_old_file_skips_nothing)
{
    struct scene s = begin(NOTHING);
    struct consumer c = {BROADCAST, "c"};
    send_some(s.flow, OLD, "", "old");
    consume(s.flow, &c);
    replace_topic(&s, 2, "");
    EXPECT_EQ(consume(s.flow, &c), 2);
    send_some(s.flow, 6, "", "new");
    c.next = OLD;
    EXPECT_EQ(consume(s.flow, &c), 6);
    end(&s);
}

TEST(breaks, an_offset_that_a_client_has_looked_up_is_kept)
{
    struct scene s = begin(CRASH);
    replace_topic(&s, 8, "");
    struct max_offset_header last = {.topic = SLICE("T")};
    EXPECT_EQ(flow_code(s.flow, REQUEST_GET_MAX_OFFSET, &max_offset_kind, &last, "", NULL), 0);
    EXPECT_EQ(consume(s.flow, &(struct consumer){BROADCAST, "new", .next = 8}), 0);
    struct consumer seeker = {LITE, "seeker", .next = 6};
    struct min_offset_header first = {.topic = SLICE("T")};
    join(s.flow, &seeker);
    EXPECT_EQ(flow_code(s.flow, REQUEST_GET_MIN_OFFSET, &min_offset_kind, &first, "", NULL), 0);
    EXPECT_EQ(pull_once(s.flow, &seeker).count, 2);
    end(&s);
}

static struct popped pop_from_end(struct flow *f, bool is_ordered)
{
    struct pop_header h = pop_fields(f);
    h.init_mode = 1;
    h.order = is_ordered;
    header_set(&h, pop, order);
    return pop_with(f, &h);
}

TEST(breaks, a_popping_group_gets_all_messages_of_a_recreated_topic)
{
    for (int i = 0; i < 2 * INTERLUDES; i++) {
        struct scene s = begin((enum interlude)(i / 2));
        pop_from_end(s.flow, i % 2);
        send_some(s.flow, OLD, "", "old");
        struct popped old = pop_from_end(s.flow, i % 2);
        EXPECT_EQ(old.count, OLD);
        replace_topic(&s, 8, "");
        if (i == 1) pair_commit(s.flow, "T", 0);
        pop_ack(s.flow, "G", &old.messages[0]);
        EXPECT_EQ(pop_from_end(s.flow, i % 2).count, 8);
        end(&s);
    }
}

static int64_t log_offset_of(struct sent sent)
{
    struct addr host;
    int64_t log_offset;
    EXPECT_OK(offset_id_parse(slice_text(sent.msg_id), &host, &log_offset));
    return log_offset;
}

TEST(breaks, delayed_messages_go_with_their_topic)
{
    for (int i = 0; i < 2 * INTERLUDES; i++) {
        const char *delay = i % 2 ? "DELAY=2" : "TIMER_DELAY_SEC=5";
        struct scene s = begin((enum interlude)(i / 2));
        send_some(s.flow, 2, delay, "old");
        replace_topic(&s, 1, delay);
        sim_run_for(s.flow->sim, SAVED_MS);
        EXPECT_TEXT(pair_bodies(s.flow, "T"), "new");
        end(&s);
    }
}

static void send_back(struct flow *f, int64_t log_offset)
{
    struct send_back_header h = {.offset = log_offset, .group = SLICE("G"), .delay_level = 1};
    EXPECT_EQ(flow_code(f, REQUEST_CONSUMER_SEND_MSG_BACK, &send_back_kind, &h, "", NULL), 0);
}

TEST(breaks, retries_stay_until_their_topic_is_created_again)
{
    struct scene s = begin(NOTHING);
    struct flow *f = s.flow;
    int64_t old = log_offset_of(flow_send(f, "T", 0, "", "old"));
    send_back(f, old);
    sim_run_for(f->sim, 2000);
    send_back(f, old);
    delete_topic(f);
    EXPECT_TEXT(pair_bodies(f, "%RETRY%G"), "old");
    flow_make_topic(f, "T", 1);
    send_back(f, old);
    send_back(f, log_offset_of(flow_send(f, "T", 0, "", "new")));
    sim_run_for(f->sim, 2000);
    EXPECT_TEXT(pair_bodies(f, "%RETRY%G"), "new");
    end(&s);
}

static int64_t preview_deletion_of_retries(struct flow *f)
{
    struct loss_report report;
    int64_t messages = 0;
    int32_t opaque = signed_begin(f->caller, NULL, REQUEST_PREVIEW_TOPIC_CHANGE, "topic=%RETRY%G",
                                  "{\"deletesTopic\":true}");
    struct answer *reply = caller_reply(f->caller, opaque, SAVED_MS);
    EXPECT_OK(bean_decode(&loss_report_bean, reply->frame.body, &f->arena, "report", &report));
    for (size_t i = 0; i < report.rows.count; i++)
        messages += report.rows.items[i].messages;
    answer_free(reply);
    return messages;
}

TEST(breaks, a_preview_counts_the_waiting_retries_that_would_arrive)
{
    struct scene s = begin(NOTHING);
    struct flow *f = s.flow;
    struct send_back_header later = {.offset = log_offset_of(flow_send(f, "T", 0, "", "old")),
                                     .group = SLICE("G"),
                                     .delay_level = 10};
    EXPECT_EQ(flow_code(f, REQUEST_CONSUMER_SEND_MSG_BACK, &send_back_kind, &later, "", NULL), 0);
    EXPECT_EQ(flow_send(f, "%RETRY%G", 0, "TIMER_DELAY_SEC=600", "timer").code, 0);
    sim_run_for(f->sim, 1000);
    struct delete_topic_header retries = {.topic = SLICE("%RETRY%G")};
    EXPECT_EQ(flow_code(f, REQUEST_DELETE_TOPIC_IN_BROKER, &delete_topic_kind, &retries, "", NULL),
              0);
    flow_make_topic(f, "%RETRY%G", 1);
    EXPECT_EQ(preview_deletion_of_retries(f), 2);
    recreate(f);
    EXPECT_EQ(preview_deletion_of_retries(f), 1);
    sim_run_for(f->sim, 610000);
    caller_close(f->caller); /* The broker has closed the idle connection. */
    f->caller = flow_caller(f);
    EXPECT_TEXT(pair_bodies(f, "%RETRY%G"), "timer");
    end(&s);
}

static struct end_transaction_header open_transaction(struct flow *f, const char *body)
{
    struct send_header h = flow_send_fields("T", 0);
    h.sys_flag = SYS_FLAG_TRANSACTION_PREPARED;
    h.properties = flow_properties("TRAN_MSG=true;PGROUP=P");
    struct sent sent = flow_send_header(f, REQUEST_SEND_MESSAGE_V2, &h, slice_text(body));
    return (struct end_transaction_header){
        .producer_group = SLICE("P"),
        .tran_state_table_offset = sent.queue_offset,
        .commit_log_offset = log_offset_of(sent),
        .commit_or_rollback = SYS_FLAG_TRANSACTION_COMMIT,
        .msg_id = SLICE("id"),
    };
}

TEST(breaks, open_transactions_go_with_their_topic)
{
    for (enum interlude interlude = NOTHING; interlude < INTERLUDES; interlude++) {
        struct scene s = begin(interlude);
        struct flow *f = s.flow;
        struct end_transaction_header h = open_transaction(f, "old");
        open_transaction(f, "undecided");
        replace_topic(&s, 0, "");
        EXPECT_EQ(flow_code(f, REQUEST_END_TRANSACTION, &end_transaction_kind, &h, "", NULL),
                  RESPONSE_TOPIC_NOT_EXIST);
        h = open_transaction(f, "new");
        EXPECT_EQ(flow_code(f, REQUEST_END_TRANSACTION, &end_transaction_kind, &h, "", NULL), 0);
        sim_run_for(f->sim, 25000);
        EXPECT_EQ(flow_metric(f, "rocketmq_half_messages"), 0);
        EXPECT_TEXT(pair_bodies(f, "T"), "new");
        end(&s);
    }
}

/* The follower gets `bytes` of what the deletion appends. Returns whether the topic survives. */
static bool die_during_deletion(int64_t bytes)
{
    struct scene s = begin(FAILOVER);
    struct flow *f = s.flow;
    struct delete_topic_header h = {.topic = SLICE("T")};
    pop_from_end(f, false);
    send_some(f, OLD, "", "old");
    EXPECT_EQ(pop_from_end(f, false).count, OLD);
    sim_run_for(f->sim, 500);
    replicas_cut(s.replicas);
    s.replicas->copy_limit += bytes;
    caller_request(f->caller, REQUEST_DELETE_TOPIC_IN_BROKER, &delete_topic_kind, &h, SLICE(""));
    sim_run_for(f->sim, 500);
    replicas_fail_over(s.replicas);
    bool survives = pair_has_topic(f, "T");
    if (!survives) {
        flow_make_topic(f, "T", 1);
        send_some(f, OLD, "", "new");
        struct popped popped = pop_from_end(f, false);
        EXPECT_EQ(popped.count, OLD);
        EXPECT_EQ(pop_ack_batch(f, "G", popped.messages, OLD), 0);
    }
    sim_run_for(f->sim, 65000);
    EXPECT_EQ(pop_from_end(f, false).count, survives ? OLD : 0);
    end(&s);
    return survives;
}

TEST(breaks, a_leader_that_dies_during_a_deletion_loses_no_popped_message)
{
    int64_t bytes = 0;
    while (die_during_deletion(bytes))
        bytes += 200;
    EXPECT(bytes > 0);
}

/* --- a lost end --- */

/* The slave is node 0, whose address is flow_host. */
static void consume_across_promotion(enum style style, int count, bool restarts)
{
    struct pair_world *w = pair_new();
    struct flow *master = pair_start(w, 1, "");
    flow_make_topic(master, "T", 1);
    struct flow *f = pair_start(w, 0, AS_SLAVE);
    send_some(master, OLD, "", "copied");
    if (style != BROADCAST) pair_commit(master, "T", 1);
    sim_run_for(w->sim, PAIR_SETTLE_MS);
    pair_stop(f);
    pair_cut_power(master);
    send_some(pair_start(w, 0, "slaveReadEnable=true\n"), count, "", "new");
    if (restarts) {
        pair_stop(f);
        pair_start(w, 0, "");
    }
    struct consumer c = {style, "c", .next = 15, .consumed = count ? 15 : 1};
    EXPECT_EQ(consume(f, &c), count + (style == BROADCAST ? 0 : OLD - 1));
    pair_free(w);
}

TEST(breaks, a_running_consumer_gets_all_that_a_promoted_slave_has)
{
    for (enum style style = PUSH; style < STYLES; style++) {
        consume_across_promotion(style, 0, false);
        consume_across_promotion(style, 25, false);
        consume_across_promotion(style, 25, true);
    }
}

TEST(breaks, a_promoted_slave_knows_of_a_deletion)
{
    struct pair_world *w = pair_new();
    struct flow *master = pair_start(w, 1, ""), *f = pair_start(w, 0, AS_SLAVE);
    flow_make_topic(master, "T", 1);
    send_some(master, OLD, "", "old");
    send_some(master, 1, "DELAY=4", "old");
    pair_commit(master, "T", OLD);
    recreate(master);
    send_some(master, 8, "", "new");
    sim_run_for(w->sim, PAIR_SETTLE_MS);
    pair_cut_power(master);
    pair_stop(f);
    pair_start(w, 0, "");
    sim_run_for(w->sim, 30000);
    EXPECT_EQ(consume(f, &(struct consumer){LITE, "c", OLD, OLD}), 8);
    pair_free(w);
}

/* A restored copy and a forcibly elected replica have no trace of the messages that they lack. */
static void consume_across_loss(enum style style, enum interlude interlude, int further_starts)
{
    struct scene s = begin(interlude);
    struct consumer c = {style, "c"};
    send_some(s.flow, OLD, "", "kept");
    consume(s.flow, &c);
    sim_run_for(s.flow->sim, SAVED_MS);
    interrupt(&s);
    send_some(s.flow, 25, "", "new");
    for (int i = 0; i < further_starts; i++) {
        send_some(s.flow, 1, "", "new");
        sim_run_for(s.flow->sim, 500);
        interrupt(&s);
    }
    c.next = c.consumed = 15;
    EXPECT_EQ(consume(s.flow, &c), 25 + further_starts);
    sim_run_for(s.flow->sim, 2000);
    interrupt(&s);
    EXPECT_EQ(consume(s.flow, &c), 0);
    end(&s);
}

TEST(breaks, a_loss_needs_no_proof_and_outlasts_further_starts)
{
    for (enum style style = PUSH; style < STYLES; style++) {
        for (enum interlude interlude = RESTART; interlude <= FAILOVER; interlude++) {
            consume_across_loss(style, interlude, 0);
            consume_across_loss(style, interlude, interlude == RESTART ? 10 : 1);
        }
    }
}

TEST(breaks, a_topic_that_is_created_soon_after_a_crash_may_be_one_that_was_lost)
{
    for (int is_soon = 0; is_soon < 2; is_soon++) {
        struct flow *f = flow_start((const char *[]){"serverChannelMaxIdleTimeSeconds=0", NULL});
        struct consumer returning = {PUSH, "c", .next = 10, .consumed = 10};
        flow_crash(f);
        sim_run_for(f->sim, is_soon ? 1000 : 11L * 60000);
        flow_make_topic(f, "T", 1);
        send_some(f, 20, "", "new");
        EXPECT_EQ(consume(f, &returning), is_soon ? 20 : 10);
        flow_stop(f);
    }
}

TEST(breaks, a_broadcaster_may_return_late)
{
    for (int is_recreated = 0; is_recreated < 2; is_recreated++) {
        struct scene s = begin(RESTART);
        struct consumer late = {BROADCAST, "late"}, prompt = {BROADCAST, "prompt"};
        send_some(s.flow, OLD, "", "old");
        consume(s.flow, &late);
        send_some(s.flow, 1, "", "old");
        consume(s.flow, &prompt);
        if (is_recreated) recreate(s.flow);
        interrupt(&s);
        send_some(s.flow, 20, "", "new");
        EXPECT_EQ(consume(s.flow, &prompt), 20);
        sim_run_for(s.flow->sim, 11L * 60000);
        if (!is_recreated) late.next = 15;
        EXPECT_EQ(consume(s.flow, &late), 20);
        EXPECT_EQ(consume(s.flow, &(struct consumer){BROADCAST, "renamed", prompt.next}), 0);
        end(&s);
    }
}

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp): the linker's name */
int64_t __wrap_machine_memory_bytes(void);

int64_t __wrap_machine_memory_bytes(void)
{
    return 256 << 20;
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */

/* A slave keeps only a consumer that is behind by a share of the memory, here 1 %. */
static void fill_log(struct flow *f)
{
    static char body[30000];
    memset(body, 'x', sizeof body - 1);
    flow_make_topic(f, "Filler", 1);
    for (int i = 0; i < 100; i++)
        EXPECT_EQ(flow_send(f, "Filler", 0, "", body).code, RESPONSE_SUCCESS);
}

static int64_t suggested_broker(struct flow *f, int64_t offset)
{
    struct pull_header h = {.consumer_group = SLICE("G"),
                            .topic = SLICE("T"),
                            .queue_offset = offset,
                            .max_msg_nums = 1};
    struct pull_reply_header header;
    flow_subscribe(f, f->caller, "c", "G", "T", "*", 1);
    struct answer *reply =
        caller_call(f->caller, REQUEST_LITE_PULL_MESSAGE, &pull_kind, &h, SLICE(""));
    EXPECT_OK(header_decode(&pull_reply_kind, &reply->frame, &header));
    answer_free(reply);
    return header.suggest_which_broker_id;
}

TEST(breaks, a_consumer_that_reads_from_a_slave_is_checked_by_the_master)
{
    struct pair_world *w = pair_new();
    struct flow *f = pair_start(w, 0, "slaveReadEnable=true\n"),
                *slave = pair_start(w, 1, AS_SLAVE "accessMessageInMemoryMaxRatio=1\n");
    flow_make_topic(f, "T", 1);
    flow_subscribe(f, f->caller, "c", "G", "T", "*", 1);
    send_some(f, OLD, "", "kept");
    pair_commit(f, "T", OLD);
    pair_stop(f);
    send_some(pair_start(w, 0, "slaveReadEnable=true\n"), 25, "", "new");
    fill_log(f);
    sim_run_for(w->sim, PAIR_SETTLE_MS);
    EXPECT_EQ(suggested_broker(slave, 15), 0);
    EXPECT_EQ(consume(f, &(struct consumer){PUSH, "c", 16, 16}), 25);
    sim_run_for(w->sim, PAIR_SETTLE_MS);
    EXPECT_EQ(suggested_broker(slave, 20), 1);
    pair_free(w);
}

/* The consumer reads up to offset 15 of the other master's log while its own master is down. */
TEST(breaks, an_offset_of_a_second_master_is_not_trusted)
{
    for (int i = 0; i < 2 * STYLES; i++) {
        struct pair_world *w = pair_new();
        struct flow *f = pair_start(w, 0, "");
        struct consumer c = {(enum style)(i / 2), "c"};
        bool meet_before = i % 2;
        flow_make_topic(f, "T", 1);
        send_some(f, OLD, "", "read");
        consume(f, &c);
        send_some(f, 25, "", "unread");
        if (!meet_before) pair_stop(f);
        struct flow *other = pair_start(w, 1, "");
        sim_run_for(w->sim, 3000);
        if (meet_before)
            pair_stop(f);
        else
            pair_start(w, 0, "");
        sim_run_for(w->sim, 31000);
        pair_stop(other);
        if (meet_before) pair_start(w, 0, "");
        sim_run_for(w->sim, 31000);
        c.next = c.consumed = 15;
        EXPECT_EQ(consume(f, &c), c.style == BROADCAST ? OLD + 25 : 25);
        pair_free(w);
    }
}

TEST(breaks, the_file_of_its_first_release_is_read)
{
    struct scene s = begin(NOTHING);
    send_some(s.flow, 8, "", "new");
    flow_free_broker(s.flow);
    EXPECT_OK(
        fs_replace_file(sim_fs_disk(s.flow->disk), "/store/config/topicBreaks",
                        SLICE("deletion 0 4000000000000 0 T\ngroup G\nreader 0 1 0 G done\n"
                              "loss 0 4000000000000 0 Other\nqueue 0 7\n"
                              "start 0 1 1 U\ncrash 0 1 1 U\nbroadcaster 1 1 01 U@G@c@1\nend\n")));
    flow_restart(s.flow);
    EXPECT_EQ(consume(s.flow, &(struct consumer){BROADCAST, "done", OLD}), 3);
    EXPECT_EQ(consume(s.flow, &(struct consumer){BROADCAST, "stale", OLD}), 8);
    end(&s);
}

TEST(breaks, the_file_keeps_10000_deletions_starts_and_broadcasters)
{
    enum { LIMIT = 10000 };
    struct break_table table;
    struct buf text = BUF_EMPTY;
    break_table_init(&table);
    for (int i = 0; i <= LIMIT; i++) {
        buf_clear(&text);
        buf_printf(&text, "T%d", i);
        break_table_add(&table, buf_slice(&text), BREAK_DELETION);
        break_table_add(&table, buf_slice(&text), BREAK_CRASH);
        buf_put_slice(&text, SLICE("@G@c"));
        EXPECT_EQ(!break_table_add_broadcaster(&table, buf_slice(&text), 1), i == LIMIT);
    }
    buf_clear(&text);
    break_table_encode(&table, &text);
    EXPECT_OK(break_table_decode(&table, buf_slice(&text)));
    EXPECT(table.saved_count == LIMIT && table.start_count == LIMIT &&
           table.broadcasters.count == LIMIT);
    break_table_done(&table);
    buf_done(&text);
}

TEST(breaks, a_new_group_that_starts_at_a_time_chooses_its_offset)
{
    struct scene s = begin(NOTHING);
    struct query_offset_header h = {.consumer_group = SLICE("G"), .topic = SLICE("T")};
    send_some(s.flow, OLD, "", "history");
    sim_run_for(s.flow->sim, 1000);
    join(s.flow, &(struct consumer){PUSH, "c", .from = FROM_TIMESTAMP});
    EXPECT_EQ(flow_code(s.flow, REQUEST_QUERY_CONSUMER_OFFSET, &query_offset_kind, &h, "", NULL),
              RESPONSE_QUERY_NOT_FOUND);
    join(s.flow, &(struct consumer){PUSH, "c", .from = FROM_LAST_OFFSET});
    EXPECT_EQ(flow_code(s.flow, REQUEST_QUERY_CONSUMER_OFFSET, &query_offset_kind, &h, "", NULL),
              0);
    end(&s);
}

TEST(breaks, a_topic_at_its_limit_forgets_a_start_first_and_never_its_deletion)
{
    struct break_table table;
    struct topic_break *points[BREAKS_PER_TOPIC_MAX];
    break_table_init(&table);
    points[0] = break_table_add(&table, SLICE("T"), BREAK_DELETION);
    for (int i = 1; i < BREAKS_PER_TOPIC_MAX; i++)
        points[i] = break_table_add(&table, SLICE("T"), i == 3 ? BREAK_CLEAN_START : BREAK_LOSS);
    struct topic_break *loss = break_table_add(&table, SLICE("T"), BREAK_LOSS);
    EXPECT(points[0]->newer == points[1] && points[2]->newer == points[4]);
    struct topic_break *newest = break_table_add(&table, SLICE("T"), BREAK_CRASH);
    EXPECT(map_get(&table.topics, SLICE("T")) == points[0] && points[0]->newer == points[2]);
    EXPECT(loss->newer == newest);
    EXPECT_EQ(table.saved_count + table.start_count, BREAKS_PER_TOPIC_MAX);
    break_table_done(&table);
}

/* --- what the table records --- */

enum { DAY_MS = 24 * 3600 * 1000, EXPIRY_MS = 75000 };

/* Returns the lines of the broker's table that begin with the prefix and end with the suffix. */
static int count_lines(struct flow *f, const char *prefix, const char *suffix)
{
    struct answer *reply = caller_call(f->caller, REQUEST_GET_TOPIC_BREAKS, NULL, NULL, SLICE(""));
    struct slice rest = reply->frame.body, line, tail = slice_text(suffix);
    int count = 0;
    while (rest.n && slice_split(&rest, '\n', &line)) {
        count += slice_starts(line, slice_text(prefix)) && line.n >= tail.n &&
                 slice_eq(slice_skip(line, line.n - tail.n), tail);
    }
    answer_free(reply);
    return count;
}

static void restart_with_table(struct flow *f, struct slice text)
{
    flow_free_broker(f);
    EXPECT_OK(fs_replace_file(sim_fs_disk(f->disk), "/store/config/topicBreaks", text));
    flow_restart(f);
}

/* Group G has committed the OLD messages of T. */
static struct flow *start_consumed(void)
{
    struct flow *f = begin(NOTHING).flow;
    send_some(f, OLD, "", "old");
    pair_commit(f, "T", OLD);
    return f;
}

/* The same topic has been deleted since, and has 8 new messages. */
static struct flow *start_recreated(void)
{
    struct flow *f = start_consumed();
    recreate(f);
    send_some(f, 8, "", "new");
    return f;
}

/* Asks for the group's offset as a consumer does, and not as a tool. */
static void query_offset(struct flow *f, const char *group, int32_t queue_id)
{
    struct query_offset_header h = {
        .consumer_group = slice_text(group), .topic = SLICE("T"), .queue_id = queue_id};
    flow_code(f, REQUEST_QUERY_CONSUMER_OFFSET, &query_offset_kind, &h, "", NULL);
}

/* Commits, waits for the reply, and returns the offset that the broker has then. */
static int64_t offset_after_commit(struct flow *f, int64_t offset)
{
    struct update_offset_header h = {
        .consumer_group = SLICE("G"), .topic = SLICE("T"), .commit_offset = offset};
    EXPECT_EQ(flow_code(f, REQUEST_UPDATE_CONSUMER_OFFSET, &update_offset_kind, &h, "", NULL), 0);
    return offsets_query(f->broker->offsets, SLICE("T"), SLICE("G"), 0);
}

TEST(break_table, keeps_the_highest_stale_offset_that_a_group_has_shown)
{
    struct flow *f = start_recreated();
    EXPECT_EQ(count_lines(f, "reader 5 0 0 G", ""), 1);
    for (int64_t offset = 7; offset >= 6; offset--) {
        struct consumer c = {PUSH, "c", offset, offset};
        join(f, &c);
        EXPECT_EQ(pull_once(f, &c).code, RESPONSE_PULL_OFFSET_MOVED);
        EXPECT_EQ(count_lines(f, "reader 7 0 0 G", ""), 1);
    }
    flow_stop(f);
}

TEST(break_table, a_clean_start_concerns_the_consumed_topics_and_a_crash_all)
{
    struct flow *f = start_consumed();
    EXPECT(!flow_is_there(f, "/store/config/topicBreaks")); /* The first start concerned none. */
    flow_make_topic(f, "Unread", 1);
    flow_restart(f);
    EXPECT_EQ(count_lines(f, "start", " T"), 1);
    EXPECT_EQ(count_lines(f, "", " Unread"), 0);
    flow_crash(f);
    EXPECT_EQ(count_lines(f, "crash", " Unread"), 1);
    flow_stop(f);
}

TEST(break_table,
     a_start_is_a_loss_if_a_break_lies_beyond_the_log_but_only_while_the_table_has_room)
{
    static const struct {
        int log_offset, deletions;
        const char *kind;
    } rows[] = {{0, 1, "start"}, {1000000, 1, "loss"}, {1000000, BREAKS_SAVED_MAX / 2, "crash"}};
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct flow *f = start_consumed();
        struct buf text = BUF_EMPTY;
        for (int k = 0; k < rows[i].deletions; k++)
            buf_printf(&text, "deletion %d 4000000000000 0 Gone%d\n", rows[i].log_offset, k);
        buf_put_text(&text, "end\n");
        restart_with_table(f, buf_slice(&text));
        EXPECT_EQ(count_lines(f, rows[i].kind, " T"), 1);
        buf_done(&text);
        flow_stop(f);
    }
}

TEST(break_table, an_earlier_start_stays_for_an_unverified_reader_of_a_queue_that_has_grown)
{
    enum { COMMITS, VERIFIED, BROADCASTS, JOINS_LATER, READERS };
    for (int reader = COMMITS; reader < READERS; reader++) {
        struct flow *f = begin(NOTHING).flow;
        struct buf text = BUF_EMPTY;
        send_some(f, OLD, "", "x");
        if (reader < BROADCASTS) pair_commit(f, "T", 1);
        if (reader >= BROADCASTS)
            buf_printf(&text, "broadcaster %d 4000000000000 1 T@G@c\n",
                       reader == JOINS_LATER ? 8 : 6);
        buf_printf(&text, "start 0 7 7 T\nqueue 0 2\n%send\n",
                   reader == VERIFIED ? "reader 0 1 0 G\n" : "");
        restart_with_table(f, buf_slice(&text));
        EXPECT_EQ(count_lines(f, "start 0 7 7 T", ""), reader == COMMITS || reader == BROADCASTS);
        buf_done(&text);
        flow_stop(f);
    }
}

TEST(break_table, a_recent_crash_stays_for_unknown_readers_of_a_queue_that_has_grown)
{
    static const struct {
        int age_minutes, end;
        bool stays;
    } rows[] = {{9, OLD - 1, true}, {11, OLD - 1, false}, {9, OLD, false}};
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct flow *f = begin(NOTHING).flow;
        struct buf text = BUF_EMPTY;
        send_some(f, OLD, "", "x");
        long long at_ms = tasks_wall_ms(rpc_tasks(f->loop)) - rows[i].age_minutes * 60000LL;
        buf_printf(&text, "crash 0 %lld 1 T\nqueue 0 %d\nend\n", at_ms, rows[i].end);
        restart_with_table(f, buf_slice(&text));
        EXPECT_EQ(count_lines(f, "crash", " T"), rows[i].stays);
        buf_done(&text);
        flow_stop(f);
    }
}

TEST(break_table, a_query_of_its_offset_verifies_a_reader_unless_a_stale_offset_may_be_around)
{
    struct flow *f = start_consumed();
    flow_restart(f);
    query_offset(f, "Unknown", 0);
    query_offset(f, "G", 1);
    EXPECT_EQ(count_lines(f, "reader", ""), 0);
    query_offset(f, "G", 0);
    EXPECT_EQ(count_lines(f, "reader 0 1 0 G", ""), 1);
    restart_with_table(f, SLICE("loss 0 4000000000000 0 T\nqueue 0 5\nreader 9 0 0 G\nend\n"));
    query_offset(f, "G", 0);
    EXPECT_EQ(count_lines(f, "reader 9 0 0 G", ""), 1);
    flow_stop(f);
}

TEST(break_table, breaks_expire_after_30_days_except_a_deletion_with_older_waiting_messages)
{
    struct flow *f = start_consumed();
    struct buf text = BUF_EMPTY;
    send_some(f, 1, "DELAY=18", "waits");
    long long later = log_offset_of(flow_send(f, "T", 0, "", "x"));
    buf_printf(&text, "deletion 0 1 1 Before\ndeletion %lld 1 1 After\nloss %lld 1 1 Lost\nend\n",
               later, later);
    restart_with_table(f, buf_slice(&text));
    sim_run_for(f->sim, EXPIRY_MS);
    EXPECT_EQ(count_lines(f, "deletion", " Before"), 0);
    EXPECT_EQ(count_lines(f, "deletion", " After"), 1);
    EXPECT_EQ(count_lines(f, "loss", " Lost"), 0);
    buf_done(&text);
    flow_stop(f);
}

static int count_broadcasters_on_day(struct flow *f, int64_t day)
{
    sim_process_set_clock(f->process, day * DAY_MS);
    sim_run_for(f->sim, EXPIRY_MS);
    reconnect(f);
    return count_lines(f, "broadcaster", "");
}

TEST(break_table, a_broadcaster_is_remembered_for_30_days_after_its_last_pull)
{
    struct flow *f = begin(NOTHING).flow;
    struct consumer c = {BROADCAST, "c"};
    consume(f, &c);
    EXPECT_EQ(count_broadcasters_on_day(f, 29), 1);
    consume(f, &c);
    EXPECT_EQ(count_broadcasters_on_day(f, 58), 1);
    EXPECT_EQ(count_broadcasters_on_day(f, 60), 0);
    flow_stop(f);
}

/* --- which offsets are trusted --- */

TEST(stale_offsets, a_commit_counts_after_a_deletion_only_up_to_what_was_delivered_since)
{
    struct flow *f = start_recreated();
    reconnect(f); /* A consumer that ends commits without a heartbeat. */
    EXPECT(offset_after_commit(f, 3) <= 0);
    struct consumer c = {PUSH, "c"};
    join(f, &c);
    c.consumed = OLD;
    EXPECT_EQ(pull_once(f, &c).next, 4);
    EXPECT(flow_offset(f, "G", "T", 0) <= 0);
    EXPECT_EQ(offset_after_commit(f, 4), 4);
    flow_stop(f);
}

TEST(stale_offsets, a_lite_pull_is_checked_before_its_first_heartbeat_and_a_plain_pull_is_not)
{
    struct flow *f = start_consumed();
    flow_restart(f);
    send_some(f, 8, "", "new");
    EXPECT_EQ(flow_pull(f, "T", 0, OLD + 2, "*").code, RESPONSE_SUCCESS);
    EXPECT_EQ(pull_once(f, &(struct consumer){LITE, "c", OLD + 2}).code,
              RESPONSE_PULL_OFFSET_MOVED);
    flow_stop(f);
}

TEST(stale_offsets, a_lite_pull_consumer_that_turns_out_to_broadcast_continues)
{
    struct flow *f = start_recreated();
    struct consumer c = {LITE, "c", .lite_broadcasts = true};
    c.next = pull_once(f, &c).next;
    send_heartbeat(f, &c);
    EXPECT_EQ(pull_once(f, &c).count, 4);
    flow_stop(f);
}

TEST(stale_offsets, a_lookup_counts_for_a_minute_whatever_is_looked_up_after_it)
{
    struct flow *f = start_recreated();
    struct max_offset_header last = {.topic = SLICE("T")};
    for (int i = 0; i < 3; i++) {
        EXPECT_EQ(flow_code(f, REQUEST_GET_MAX_OFFSET, &max_offset_kind, &last, "", NULL), 0);
        send_some(f, 1, "", "new");
    }
    sim_run_for(f->sim, 55000);
    EXPECT_EQ(consume(f, &(struct consumer){BROADCAST, "new", .next = 8}), 3);
    flow_stop(f);
}
