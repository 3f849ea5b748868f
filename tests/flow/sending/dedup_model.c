/* Producers repeat their sends through kills, power cuts, failed writes and failovers. The topic
 * must have each acknowledged message, and none twice. A reused message object is new each time. */
#include "broker/intake/dedup_mark.h"
#include "flow/replication/failover_kit.h"
#include "flow/sending/dedup_kit.h"
#include "os/random.h"

#include <inttypes.h>
#include <stdio.h>

enum { ROUNDS = 16, NEW_PER_ROUND = 6, RECENT = 18, MESSAGES = ROUNDS * NEW_PER_ROUND + RECENT };
enum { BURST = 12 };
enum kind { PLAIN, SENT_ON, OWN_ID, DELAYED, TRANSACTION, OWN_TRANSACTION, KINDS };
enum setup { SYNC_ALONE, ASYNC_ALONE, GROUP };

struct attempt {
    int32_t opaque;
    int first, count;
};

struct model {
    struct random random;
    enum setup setup;
    bool deletes;
    struct flow *flow;
    struct replicas *replicas;
    int round, attempts, repeats;
    bool is_acknowledged[MESSAGES];
    bool may_be_committed[MESSAGES];
    int reuses, owed_reuses; /* Sends of reused objects: all, and the acknowledged ones. */
    int toggles;
    struct buf consumed; /* The properties of a stored message with a DEDUP_ID. */
    char properties[100], body[16];
};

static int draw(struct model *m, int limit)
{
    return (int)random_below(&m->random, (uint32_t)limit);
}

/* Returns a recent message of that kind. */
static int choose(struct model *m, int kind)
{
    return m->round * NEW_PER_ROUND + draw(m, RECENT / KINDS) * KINDS + kind;
}

static void describe(struct model *m, int number)
{
    enum kind kind = number % KINDS;
    const char *more = kind >= TRANSACTION ? HALF : "";
    if (kind == DELAYED) more = "DELAY=1;";
    snprintf(m->body, sizeof m->body, "%d", number);
    if (kind == OWN_ID || kind == OWN_TRANSACTION) {
        snprintf(m->properties, sizeof m->properties, "%sDEDUP_ID=%d;UNIQ_KEY=try%d", more, number,
                 m->attempts++);
    } else {
        struct slice copied = kind == SENT_ON ? buf_slice(&m->consumed) : SLICE("");
        snprintf(m->properties, sizeof m->properties, "%s%.*sUNIQ_KEY=%d", more, SLICE_ARG(copied),
                 number);
    }
}

static void acknowledge(struct model *m, int number)
{
    m->repeats += m->is_acknowledged[number];
    m->is_acknowledged[number] = true;
}

static struct attempt begin_attempt(struct model *m)
{
    if (draw(m, 4)) {
        int number = choose(m, draw(m, TRANSACTION));
        describe(m, number);
        return (struct attempt){begin_send(m->flow, draw(m, 2), m->properties, m->body), number, 1};
    }
    struct attempt attempt = {.first = choose(m, PLAIN), .count = DELAYED};
    struct send_header h = flow_send_fields("T", draw(m, 2));
    struct buf batch = BUF_EMPTY;
    for (int i = 0; i < attempt.count; i++) {
        describe(m, attempt.first + i);
        flow_batch_add(&batch, flow_properties(m->properties), m->body);
    }
    attempt.opaque = caller_request(m->flow->caller, REQUEST_SEND_BATCH_MESSAGE, &send_v2_kind, &h,
                                    buf_slice(&batch));
    buf_done(&batch);
    return attempt;
}

/* Some sends are still in flight when it returns. */
static void send_burst(struct model *m)
{
    struct attempt attempts[BURST];
    for (int i = 0; i < BURST; i++) {
        attempts[i] = begin_attempt(m);
        sim_run_for(m->flow->sim, draw(m, 3));
    }
    if (!draw(m, 3)) sim_run_for(m->flow->sim, draw(m, 600));
    for (int i = 0; i < BURST; i++) {
        if (reply_code(m->flow, attempts[i].opaque, 0) != 0) continue;
        for (int k = 0; k < attempts[i].count; k++)
            acknowledge(m, attempts[i].first + k);
    }
}

/* Producers do not read the reply to a commit, so one that is refused loses its message. */
static void run_transactions(struct model *m)
{
    int number = choose(m, TRANSACTION + draw(m, 2));
    int count = number % KINDS == OWN_TRANSACTION ? 2 : 1;
    struct sent halves[2];
    if (count == 1 && m->may_be_committed[number]) return; /* It would be a new transaction. */
    for (int i = 0; i < count; i++) {
        describe(m, number);
        halves[i] = flow_send(m->flow, "T", 0, m->properties, m->body);
    }
    for (int i = 0; i < count; i++) {
        if (halves[i].code || !draw(m, 4)) continue;
        int32_t outcome = draw(m, 2) ? COMMIT : ROLLBACK;
        int32_t code = end_transaction(m->flow, halves[i], outcome);
        m->may_be_committed[number] |= outcome == COMMIT;
        if (outcome == COMMIT && code != RESPONSE_SERVICE_NOT_AVAILABLE) acknowledge(m, number);
    }
}

static void count_reuse(struct model *m, int32_t code)
{
    m->reuses++;
    m->owed_reuses += !code;
}

/* One object has two contents in turn, and retries. Another never changes, nor does a third, which
 * is sent in transactions. Their bodies are negative numbers. */
static void reuse_objects(struct model *m)
{
    struct flow *f = m->flow;
    for (int i = draw(m, 4); i > 0; i--) {
        const char *body = m->toggles++ % 2 ? "-1" : "-2";
        count_reuse(m, send_as_java(f, 0, "UNIQ_KEY=door", body).code);
        if (draw(m, 2)) continue;
        reconnect(f);
        send_as_java(f, 0, "UNIQ_KEY=door", body);
    }
    int64_t born_ms = sim_now_ms(f->sim);
    for (int i = 2 + draw(m, 2); i > 0; i--) {
        int64_t age_ms = m->toggles % 2 ? sim_now_ms(f->sim) - born_ms : 0;
        count_reuse(m, send_as_java(f, age_ms, "UNIQ_KEY=tick", "-3").code);
    }
    struct sent half = send_as_java(f, 0, HALF "UNIQ_KEY=payment", "-4");
    if (!half.code) count_reuse(m, end_transaction(f, half, COMMIT));
    reconnect(f);
}

static void forget_acknowledged(struct model *m)
{
    memset(m->is_acknowledged, 0, sizeof m->is_acknowledged);
    m->owed_reuses = 0;
}

static void verify(struct model *m, bool is_all_due)
{
    int copies[MESSAGES] = {0}, reuses = 0;
    for (int32_t queue = 0; queue < 2; queue++) {
        struct pulled pulled = {.max = 1};
        for (int pulls = 0; pulled.next < pulled.max; pulls++) { /* A power cut leaves holes. */
            EXPECT(pulls < MESSAGES);
            pulled = flow_pull(m->flow, "T", queue, pulled.next, "*");
            for (size_t i = 0; i < pulled.count; i++) {
                int32_t number;
                EXPECT(slice_to_i32(pulled.messages[i].body, &number));
                ++*(number < 0 ? &reuses : &copies[number]);
            }
        }
    }
    assert_in_range(reuses, m->owed_reuses, m->reuses);
    for (int i = 0; i < MESSAGES; i++) {
        bool is_owed = m->is_acknowledged[i] && (is_all_due || i % KINDS != DELAYED);
        if (copies[i] > 1 || (is_owed && !copies[i]))
            fail_msg("round %d: %d copies of %d", m->round, copies[i], i);
    }
}

static void disturb_alone(struct model *m)
{
    struct flow *f = m->flow;
    if (!draw(m, 4)) sim_fs_fail(f->disk, SIM_WRITE, 1 + draw(m, 4), false, ERR_DISK_FULL);
    send_burst(m);
    if (draw(m, 2)) {
        flow_crash(f);
        return;
    }
    flow_cut_power(f);
    if (m->setup == ASYNC_ALONE) forget_acknowledged(m);
}

static void disturb_group(struct model *m)
{
    if (!draw(m, 4)) replicas_cut_followers_power(m->replicas);
    if (draw(m, 2)) {
        replicas_cut(m->replicas);
        m->replicas->copy_limit += draw(m, 600); /* This may split a batch. */
    }
    send_burst(m);
    if (draw(m, 4)) {
        replicas_fail_over(m->replicas);
    } else {
        replicas_heal(m->replicas);
    }
}

static void run_round(struct model *m)
{
    run_transactions(m);
    if (m->deletes && !draw(m, 5)) {
        recreate_topic(m->flow);
        forget_acknowledged(m);
        m->reuses = 0;
    }
    if (m->setup == GROUP) {
        disturb_group(m);
    } else {
        disturb_alone(m);
    }
    if (draw(m, 2)) send_burst(m);
    run_transactions(m);
    reuse_objects(m);
    verify(m, false);
}

static void run_seeds(enum setup setup)
{
    struct seeds seeds = flow_seeds(4);
    for (uint64_t seed = seeds.first; seed < seeds.end; seed++) {
        struct model m = {.setup = setup, .deletes = seed % 2};
        /* A check in a kit or in the broker can fail too, and does not know the seed. */
        print_message("SEED=%" PRIu64 "\n", seed);
        random_init(&m.random, seed);
        buf_put_slice(&m.consumed, flow_properties("DEDUP_ID=2"));
        dedup_mark_put(&m.consumed);
        m.flow = start_with_window(setup == ASYNC_ALONE ? NULL : "flushDiskType=SYNC_FLUSH");
        if (setup == GROUP) m.replicas = replicas_found(m.flow);
        for (; m.round < ROUNDS; m.round++)
            run_round(&m);
        sim_run_for(m.flow->sim, 3000);
        verify(&m, true);
        EXPECT(m.repeats > ROUNDS);
        buf_done(&m.consumed);
        if (m.replicas) {
            replicas_stop(m.replicas);
        } else {
            flow_stop(m.flow);
        }
    }
}

TEST(dedup_model, with_sync_flush)
{
    run_seeds(SYNC_ALONE);
}

TEST(dedup_model, with_a_log_that_loses_its_end)
{
    run_seeds(ASYNC_ALONE);
}

TEST(dedup_model, with_failovers)
{
    run_seeds(GROUP);
}
