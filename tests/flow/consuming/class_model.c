/* A model test of subscription classes (subscriptionConsistency=isolate).
 *
 * Members of one group join, leave, change their subscriptions and fail messages, while the broker
 * is stopped, killed or loses power. class_ledger.h has the rules that each delivery must obey.
 * Odd seeds pop, even seeds pull. Every fourth pair of seeds has no faults, and forbids duplicates.
 * SEEDS=n runs n seeds of each test; SEED=n runs that one and prints each step.
 */
#include "flow/consuming/class_member.h"

#include <stdio.h>
#include <stdlib.h>

enum { MEMBERS = CLASSES + 1, RANDOM_MEMBERS = 5, STEPS = 100, DEFAULT_SEEDS = 16 };
enum { HEARTBEAT_MS = 30000, DISCONNECT_MS = 50, DRAIN_ROUNDS_MIN = 2, DRAIN_ROUNDS_MAX = 30 };

struct run {
    struct class_world world;
    struct class_member members[MEMBERS];
    bool cuts_power;
    int64_t next_heartbeat_ms;
};

static uint32_t draw(struct run *r, uint32_t below)
{
    return random_below(&r->world.random, below);
}

static void for_each_member(struct run *r, void (*action)(struct class_member *))
{
    for (int i = 0; i < MEMBERS; i++) {
        if (r->members[i].caller) {
            action(&r->members[i]);
        }
    }
}

/* --- membership --- */

/* Members are notified of a change; in a run with faults some react late. */
static void rebalance(struct run *r)
{
    sim_run_for(r->world.flow->sim, DISCONNECT_MS);
    for (int i = 0; i < MEMBERS; i++) {
        if (r->members[i].caller && (r->world.prompt || draw(r, 4))) {
            class_member_rebalance(&r->members[i]);
        }
    }
}

static void start_member(struct run *r, struct class_member *m, int class_id)
{
    class_member_start(m, &r->world, class_id);
    rebalance(r);
}

static void stop_member(struct run *r, struct class_member *m)
{
    class_member_stop(m, r->world.prompt || draw(r, 2));
    rebalance(r);
}

/* A running member brings its offsets into the new class, which can repeat messages there. */
static void change_subscription(struct run *r, struct class_member *m, int class_id)
{
    if (r->world.prompt || draw(r, 2)) {
        stop_member(r, m);
        start_member(r, m, class_id);
    } else {
        class_member_resubscribe(m, class_id);
        rebalance(r);
    }
}

/* --- traffic and faults --- */

static void send_message(struct run *r)
{
    int topic = draw(r, 3) == 0, queue = (int)draw(r, QUEUES), tag = (int)draw(r, TAGS);
    int number = r->world.ledger.message_count;
    char body[16], properties[64];
    snprintf(body, sizeof body, "%d", number);
    snprintf(properties, sizeof properties, "TAGS=%c;n=%d;UNIQ_KEY=K%d", 'x' + tag, tag, number);
    struct sent s = flow_send(r->world.flow, stream_names[topic], queue, properties, body);
    EXPECT_EQ(s.code, RESPONSE_SUCCESS);
    class_trace(&r->world, "message %d, tag %c, is at %s %d@%lld", number, 'x' + tag,
                stream_names[topic], queue, (long long)s.queue_offset);
    ledger_add_message(&r->world.ledger, topic, queue, tag, s.queue_offset);
}

static void pass_time(struct run *r, int64_t duration_ms)
{
    struct sim *sim = r->world.flow->sim;
    int64_t end_ms = sim_now_ms(sim) + duration_ms;
    while (r->next_heartbeat_ms <= end_ms) {
        if (r->next_heartbeat_ms > sim_now_ms(sim)) {
            sim_run_for(sim, r->next_heartbeat_ms - sim_now_ms(sim));
        }
        for_each_member(r, class_member_heartbeat);
        for_each_member(r, class_member_rebalance);
        r->next_heartbeat_ms += HEARTBEAT_MS;
    }
    if (end_ms > sim_now_ms(sim)) {
        sim_run_for(sim, end_ms - sim_now_ms(sim));
    }
}

/* Members go on over new connections; their heartbeats follow at any later time. */
static void interrupt_broker(struct run *r)
{
    bool clean = draw(r, 4) == 0;
    class_trace(&r->world, "the broker %s", clean ? "restarts" : "is killed");
    if (clean) {
        flow_restart(r->world.flow);
    } else if (r->cuts_power) {
        flow_cut_power(r->world.flow);
    } else {
        flow_crash(r->world.flow);
    }
    for_each_member(r, class_member_reconnect);
}

static void step_member(struct run *r, struct class_member *m)
{
    uint32_t dice = draw(r, 100);
    if (dice < 55) {
        class_member_consume(m, 1 + (int32_t)draw(r, 6));
    } else if (dice < 80) {
        class_member_settle(m);
    } else if (dice < 88) {
        class_member_rebalance(m);
    } else if (dice < 98 || r->world.prompt) {
        class_member_heartbeat(m);
    } else {
        class_member_reconnect(m);
        class_member_consume(m, 4);
        class_member_settle(m);
        class_member_heartbeat(m);
    }
}

/* Does anything but change the membership. */
static void step_traffic(struct run *r)
{
    uint32_t dice = draw(r, 100);
    if (dice < 22) {
        for (uint32_t left = 1 + draw(r, 4); left > 0; left--) {
            send_message(r);
        }
    } else if (dice < 84) {
        for (int i = 0; i < MEMBERS; i++) {
            if (r->members[i].caller && draw(r, 2)) {
                step_member(r, &r->members[i]);
            }
        }
    } else if (dice < 97 || r->world.prompt) {
        pass_time(r, draw(r, draw(r, 8) ? 3000 : 40000));
    } else {
        interrupt_broker(r);
    }
}

/* --- a run --- */

static struct run *start_run(uint64_t seed)
{
    struct run *r = must_zero(sizeof *r);
    print_message("seed %llu\n", (unsigned long long)seed);
    random_init(&r->world.random, seed);
    r->world.pops = seed % 2;
    r->world.prompt = r->world.ledger.forbids_duplicates = seed / 2 % 4 == 0;
    r->world.fail_chance = 10 + draw(r, 40);
    r->cuts_power = draw(r, 3) == 0;
    const char *const settings[] = {
        "subscriptionConsistency=isolate",
        r->cuts_power ? "flushDiskType=SYNC_FLUSH" : "flushDiskType=ASYNC_FLUSH",
        draw(r, 3) ? "enableRetryTopicV2=false" : "enableRetryTopicV2=true",
        NULL,
    };
    r->world.flow = flow_start(settings);
    for (int topic = 0; topic < TOPICS; topic++) {
        flow_make_topic(r->world.flow, stream_names[topic], QUEUES);
    }
    return r;
}

static void consume_all(struct class_member *m)
{
    do {
        class_member_settle(m);
    } while (class_member_consume(m, 32));
}

/* The running members consume without failures until nothing is owed, or for 15 minutes. Returns
 * the number of messages and retries that passed from one class to another. */
static int finish_run(struct run *r)
{
    const struct ledger *ledger = &r->world.ledger;
    class_trace(&r->world, "the members drain the queues");
    r->world.fail_chance = 0;
    for (int round = 0; round < DRAIN_ROUNDS_MAX; round++) {
        pass_time(r, HEARTBEAT_MS);
        for_each_member(r, consume_all);
        if (round + 1 >= DRAIN_ROUNDS_MIN && ledger_count_owed(ledger, false) == 0) {
            break;
        }
    }
    EXPECT_EQ(ledger_count_owed(ledger, true), 0);
    for (int i = 0; i < MEMBERS; i++) {
        if (r->members[i].caller) {
            class_member_stop(&r->members[i], true);
        }
    }
    int inherited = ledger->inherited_retries + ledger->inherited_messages;
    flow_stop(r->world.flow);
    free(r);
    return inherited;
}

/* --- members come and go at random --- */

static void change_membership(struct run *r, const int *classes, uint32_t class_count)
{
    struct class_member *m = &r->members[draw(r, RANDOM_MEMBERS)];
    int class_id = classes[draw(r, class_count)];
    if (!m->caller) {
        start_member(r, m, class_id);
    } else if (draw(r, 2)) {
        stop_member(r, m);
    } else {
        change_subscription(r, m, class_id);
    }
}

/* Gives each class that ever had a member exactly one, so that it can take what it is owed. */
static void revive_all_classes(struct run *r)
{
    for (int i = 0; i < MEMBERS; i++) {
        if (r->members[i].caller) {
            stop_member(r, &r->members[i]);
        }
    }
    for (int c = 0; c < CLASSES; c++) {
        if (r->world.ledger.known & 1U << c) {
            start_member(r, &r->members[c], c);
        }
    }
}

static void run_random_membership(uint64_t seed)
{
    struct run *r = start_run(seed);
    int classes[CLASSES];
    uint32_t class_count = 2 + draw(r, CLASSES - 1);
    for (uint32_t i = 0; i < class_count; i++) {
        classes[i] = (int)draw(r, CLASSES);
    }
    for (int i = 0; i < STEPS; i++) {
        if (i < 2 || draw(r, 7) == 0) {
            change_membership(r, classes, class_count);
        } else {
            step_traffic(r);
        }
    }
    revive_all_classes(r);
    finish_run(r);
}

TEST(class_model, each_class_receives_its_messages_and_retries_and_no_others)
{
    struct seeds seeds = flow_seeds(DEFAULT_SEEDS);
    for (uint64_t seed = seeds.first; seed < seeds.end; seed++) {
        run_random_membership(seed);
    }
}

/* --- deployments: a class is replaced and does not return --- */

enum { REPLICAS = 2, SPARE = REPLICAS, BYSTANDER };

static void run_traffic(struct run *r, uint32_t steps_max)
{
    for (uint32_t left = draw(r, steps_max); left > 0; left--) {
        step_traffic(r);
    }
}

static void deploy_after_stopping_all(struct run *r, int class_id)
{
    for (int i = 0; i < REPLICAS; i++) {
        stop_member(r, &r->members[i]);
    }
    run_traffic(r, 6);
    for (int i = 0; i < REPLICAS; i++) {
        start_member(r, &r->members[i], class_id);
    }
}

static void deploy_one_by_one(struct run *r, int class_id)
{
    bool surges = draw(r, 2);
    if (surges) {
        start_member(r, &r->members[SPARE], class_id);
    }
    for (int i = 0; i < REPLICAS; i++) {
        run_traffic(r, 10);
        change_subscription(r, &r->members[i], class_id);
    }
    if (surges) {
        stop_member(r, &r->members[SPARE]);
    }
}

static int run_deployments(uint64_t seed)
{
    struct run *r = start_run(seed);
    if (draw(r, 2)) {
        int class_id = DEPLOYABLE + (int)draw(r, CLASSES - DEPLOYABLE);
        r->world.ledger.bystanders = 1U << class_id;
        start_member(r, &r->members[BYSTANDER], class_id);
    }
    int current = (int)draw(r, DEPLOYABLE);
    for (int i = 0; i < REPLICAS; i++) {
        start_member(r, &r->members[i], current);
    }
    for (uint32_t left = 1 + draw(r, 3); left > 0; left--) {
        int next = (current + 1 + (int)draw(r, DEPLOYABLE - 1)) % DEPLOYABLE;
        run_traffic(r, 50);
        class_trace(&r->world, "class %d is deployed in place of class %d", next, current);
        if (draw(r, 3)) {
            deploy_one_by_one(r, next);
        } else {
            deploy_after_stopping_all(r, next);
        }
        ledger_retire(&r->world.ledger, current, next);
        current = next;
    }
    run_traffic(r, 20);
    return finish_run(r);
}

TEST(class_model, a_deployment_passes_backlog_and_retries_to_the_new_class)
{
    struct seeds seeds = flow_seeds(DEFAULT_SEEDS);
    int inherited_retries = 0;
    for (uint64_t seed = seeds.first; seed < seeds.end; seed++) {
        inherited_retries += run_deployments(seed);
    }
    print_message("%d retries passed to a successor\n", inherited_retries);
    EXPECT(inherited_retries > 0 || seeds.end - seeds.first < DEFAULT_SEEDS);
}

/* --- canaries: classes come and go, and one is left to inherit everything --- */

static int run_canaries(uint64_t seed)
{
    static const int classes[] = {SQL_CLASS, 0, 1, 4}; /* They read only the first topic. */
    struct run *r = start_run(seed);
    r->world.ledger.has_heirs = true;
    EXPECT_EQ(flow_code(r->world.flow, REQUEST_UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, NULL, NULL,
                        "{'groupName':'G','attributes':{'+subscription.heir':'oldest'}}", NULL),
              0);
    start_member(r, &r->members[0], SQL_CLASS);
    for (int step = 0; step < 10; step++) {
        /* Where duplicates are forbidden, there is one canary and the stable class stays. */
        uint32_t i = r->world.prompt ? 1 : draw(r, 4);
        if (r->members[i].caller) {
            stop_member(r, &r->members[i]);
        } else {
            start_member(r, &r->members[i], classes[i]);
        }
        run_traffic(r, 20);
        send_message(r);
        pass_time(r, draw(r, 30000));
        send_message(r);
    }
    for (int i = 1; i < MEMBERS; i++) {
        if (r->members[i].caller) stop_member(r, &r->members[i]);
    }
    if (!r->members[0].caller) start_member(r, &r->members[0], SQL_CLASS);
    run_traffic(r, 30);
    /* Leaving isolate may repeat messages, but loses none. */
    if (!r->world.prompt && draw(r, 2)) {
        const char *body = "{'groupName':'G','attributes':{'+subscription.consistency':'warn'}}";
        int32_t code = REQUEST_UPDATE_AND_CREATE_SUBSCRIPTIONGROUP;
        EXPECT_EQ(flow_code(r->world.flow, code, NULL, NULL, body, NULL), 0);
    }
    return finish_run(r);
}

TEST(class_model, an_heir_receives_what_the_classes_that_have_left_are_owed)
{
    struct seeds seeds = flow_seeds(DEFAULT_SEEDS);
    int inherited = 0;
    for (uint64_t seed = seeds.first; seed < seeds.end; seed++) {
        inherited += run_canaries(seed);
    }
    print_message("%d messages and retries passed to an heir\n", inherited);
    EXPECT(inherited > 0 || seeds.end - seeds.first < DEFAULT_SEEDS);
}
