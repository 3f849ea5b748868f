/* A producer and a group of consumers of the library at the real servers, in a simulated world full of trouble: brokers and name
 * server crash, connections break, members come, go, die and lose their locks, member lists are stale, answers are errors.
 * SEEDS=n runs so many seeds for each kind of consumer, SEED=n that one. What must hold:
 *   1  every message that a broker acknowledged is consumed
 *   2  no offset is committed past a message that was not dealt with (C9, C14, C15)
 *   3  in order: no message before its predecessor succeeded; one callback a queue at a time, unless its broker lost the locks
 * (C10) 4  when the trouble is over each queue has one owner, and new messages come exactly once */
#include "client/world.h"

#include "base/log.h"

#include <stdio.h>
#include <stdlib.h>

enum kind { CONCURRENT, ORDERED, POPPING, PULL, SIMPLE };

enum {
    QUEUES = CLUSTER_BROKERS * CLUSTER_QUEUES,
    MEMBERS = 40,
    MESSAGES = 256,
    PROBES = 16,
    STEPS = 30,
    FOR_EVER_MS = 100000000,
    LOCK_TRUSTED_MS = 32000, /* by a client, with the longest callback */
    SETTLE_MS = 600000,
};

struct taker {
    struct run *run;
    char ip[24];
    struct sky_client *client;
    struct sky_push_consumer *push;
    struct sky_pull_consumer *pull;
    struct sky_simple_consumer *simple;
    unsigned owned; /* a bit for each queue */
    bool gone, dead;
};

struct message_fate {
    bool acknowledged, failed;
    int consumed;
};

struct run {
    uint64_t seed;
    enum kind kind;
    struct world *w;
    struct taker takers[MEMBERS];
    struct message_fate fates[MESSAGES];
    int joined, sent;
    bool dealt_with[QUEUES][MESSAGES * 3];
    int64_t busy_until_ms[QUEUES], locks_sure_ms[CLUSTER_BROKERS], healed_ms;
    bool troubled;
};

#define HOLDS(r, condition) holds(r, condition, #condition)

static void holds(const struct run *r, bool condition, const char *what)
{
    if (condition) return;
    printf("seed %llu at %lld ms: not %s\n", (unsigned long long)r->seed, (long long)sim_now_ms(r->w->sim), what);
    fail();
}

static int draw(struct run *r, int below) { return (int)(random_u64(sim_random(r->w->sim)) % (uint64_t)below); }
static int place_of(struct slice broker, int32_t id) { return (broker.p[broker.n - 1] - 'a') * CLUSTER_QUEUES + id; }

/* --- consuming --- */

static void check_order(struct run *r, int queue, int64_t offset, int64_t takes_ms)
{
    int64_t now = sim_now_ms(r->w->sim);
    HOLDS(r, offset == 0 || r->dealt_with[queue][offset - 1]);
    HOLDS(r, now >= r->busy_until_ms[queue] || now < r->locks_sure_ms[queue / CLUSTER_QUEUES]);
    r->busy_until_ms[queue] = now + takes_ms;
}

/* Whether it succeeded. What a dead member does counts for nothing. */
static bool work_on(struct taker *t, const struct sky_message *m)
{
    struct run *r = t->run;
    struct message_fate *fate = &r->fates[sky_message_flag(m)];
    int queue = place_of(slice_text(sky_message_broker(m)), sky_message_queue_id(m));
    int64_t offset = sky_message_queue_offset(m), takes_ms = r->troubled && !draw(r, 3) ? draw(r, 1500) : 0;
    bool fine = !r->troubled || r->kind == PULL || fate->failed || draw(r, 10);
    sim_work_takes(r->w->sim, takes_ms);
    if (r->kind == ORDERED) check_order(r, queue, offset, takes_ms);
    if (!sky_message_property(m, "RETRY_TOPIC") && (fine || r->kind == CONCURRENT)) r->dealt_with[queue][offset] = true;
    fate->consumed += fine && !t->dead;
    fate->failed |= !fine;
    return fine;
}

static enum sky_consumed on_message(void *user, struct sky_consume_context *x, const struct sky_message *const *messages,
                                    size_t count)
{
    (void)x, (void)count;
    return work_on(user, messages[0]) ? SKY_CONSUMED : SKY_CONSUME_LATER;
}

static void on_received(void *user, const struct sky_error *e, struct sky_messages *messages)
{
    struct taker *t = user;
    for (size_t i = 0; i < sky_messages_count(messages); i++) {
        const struct sky_message *m = sky_messages_at(messages, i);
        if (work_on(t, m) && t->simple) sky_error_free(sky_simple_consumer_ack_async(t->simple, m, NULL, NULL));
    }
    sky_messages_free(messages);
    HOLDS(t->run, sky_error_code(e) != SKY_CLOSED || t->gone);
    if (t->gone) return;
    if (t->pull) SKY_OKAY(sky_pull_consumer_poll_async(t->pull, 3, 10000, on_received, t));
    else SKY_OKAY(sky_simple_consumer_receive_async(t->simple, 3, 15000, 10000, on_received, t));
}

static void on_assignment(void *user, const char *topic, const struct sky_queue *queues, size_t count)
{
    struct taker *t = user;
    (void)topic;
    t->owned = 0;
    for (size_t i = 0; i < count; i++) t->owned |= 1u << place_of(slice_text(queues[i].broker), queues[i].id);
}

/* --- members --- */

/* Those with offsets begin at the end: one that took an error for "no offset" would skip messages. */
static void open_push(struct taker *t)
{
    struct run *r = t->run;
    struct sky_push_consumer_options *o = r->w->options;
    sky_push_consumer_options_set_ordered(o, r->kind == ORDERED);
    sky_push_consumer_options_set_server_assignment(o, r->kind == POPPING);
    SKY_OKAY(sky_push_consumer_options_set_pop_limits(o, 15000, 96));
    if (r->kind != POPPING) {
        SKY_OKAY(sky_push_consumer_options_set_start(o, SKY_START_LAST, 0));
        SKY_OKAY(sky_push_consumer_options_set_allocation(o, (enum sky_allocation)(r->seed % 3)));
        sky_push_consumer_options_set_assignment_listener(o, on_assignment, t);
    }
    SKY_OKAY(sky_push_consumer_open(t->client, o, on_message, t, &t->push));
    SKY_OKAY(sky_push_consumer_subscribe(t->push, "Orders", NULL));
}

static void open_pull(struct taker *t)
{
    struct sky_pull_consumer_options *o = sky_pull_consumer_options_new("takers");
    sky_pull_consumer_options_set_assignment_listener(o, on_assignment, t);
    SKY_OKAY(sky_pull_consumer_open(t->client, o, &t->pull));
    sky_pull_consumer_options_free(o);
    SKY_OKAY(sky_pull_consumer_subscribe(t->pull, "Orders", NULL));
}

static void open_simple(struct taker *t)
{
    struct sky_simple_consumer_options *o = sky_simple_consumer_options_new("takers");
    SKY_OKAY(sky_simple_consumer_options_set_start(o, SKY_START_FIRST));
    SKY_OKAY(sky_simple_consumer_open(t->client, o, &t->simple));
    sky_simple_consumer_options_free(o);
    SKY_OKAY(sky_simple_consumer_subscribe(t->simple, "Orders", NULL));
}

static void join(struct run *r)
{
    struct taker *t = &r->takers[r->joined++];
    t->run = r;
    snprintf(t->ip, sizeof t->ip, "10.0.9.%d", r->joined);
    t->client = world_client(r->w, t->ip, r->joined);
    (r->kind == PULL ? open_pull : r->kind == SIMPLE ? open_simple : open_push)(t);
    if (!t->push) on_received(t, NULL, NULL);
}

static void cut_off(struct taker *t, int64_t ms)
{
    for (int i = 0; i < CLUSTER_BROKERS; i++) sim_partition(t->run->w->sim, t->ip, cluster_broker_ips[i], ms);
}

/* One that dies is never heard of again, as when its machine loses power. */
static void leave(struct taker *t, bool dies)
{
    if (t->gone) return;
    t->gone = true;
    t->dead = dies;
    if (dies) cut_off(t, FOR_EVER_MS);
    client_shutdown_begin(t->client, NULL, NULL);
}

/* --- trouble --- */

static void check_commit(struct run *r, struct slice topic, struct slice broker, int32_t id, int64_t offset)
{
    if (!slice_eq(topic, SLICE("Orders"))) return;
    for (int64_t i = 0; i < offset; i++) HOLDS(r, r->dealt_with[place_of(broker, id)][i]);
}

/* Any of those that ever were members. */
static void stale_members(struct run *r, struct buf *body)
{
    int listed = 0;
    buf_put_text(body, "{\"consumerIdList\":[");
    for (int i = 0; i < r->joined; i++)
        if (draw(r, 2)) buf_printf(body, "%s\"%s\"", listed++ ? "," : "", sky_client_id(r->takers[i].client));
    buf_put_text(body, "]}");
}

static bool interfere(void *ctx, const struct rpc_request *q, int32_t *code, struct buf *body)
{
    static const int32_t errors[] = {RESPONSE_SYSTEM_ERROR, RESPONSE_SYSTEM_BUSY, RESPONSE_NO_PERMISSION,
                                     RESPONSE_TOPIC_NOT_EXIST};
    struct run *r = ctx;
    const struct update_offset_header *u = q->header;
    const struct pull_header *p = q->header;
    if (q->code == REQUEST_UPDATE_CONSUMER_OFFSET) check_commit(r, u->topic, u->bname, u->queue_id, u->commit_offset);
    if (q->code == REQUEST_PULL_MESSAGE) check_commit(r, p->topic, p->bname, p->queue_id, p->commit_offset);
    if (!r->troubled || q->code == REQUEST_REGISTER_BROKER || draw(r, 8)) return false;
    bool stale = q->code == REQUEST_GET_CONSUMER_LIST_BY_GROUP && draw(r, 3);
    if (stale) stale_members(r, body);
    *code = stale ? RESPONSE_SUCCESS : errors[draw(r, 4)];
    return true;
}

static int64_t lasting(struct run *r, int most_ms)
{
    int64_t ms = 1 + draw(r, most_ms), until = sim_now_ms(r->w->sim) + ms;
    if (until > r->healed_ms) r->healed_ms = until;
    return ms;
}

static void make_trouble(struct run *r)
{
    struct taker *t = &r->takers[draw(r, r->joined)];
    int broker = draw(r, CLUSTER_BROKERS);
    switch (draw(r, 16)) {
    case 0:
    case 1: join(r); break;
    case 2:
    case 3: leave(t, !draw(r, 3)); break;
    case 4: cluster_restart_namesrv(r->w->cluster, lasting(r, 8000)); break;
    case 5: sim_cut_one(r->w->sim); break;
    case 6: sim_hang_one(r->w->sim, lasting(r, 10000)); break;
    case 7:
        if (!t->dead) cut_off(t, lasting(r, 75000)); /* may outlast its locks */
        break;
    case 8:
        r->locks_sure_ms[broker] = sim_now_ms(r->w->sim) + LOCK_TRUSTED_MS;
        cluster_restart_broker(r->w->cluster, broker, lasting(r, 8000));
        break;
    default: break;
    }
}

/* --- a run --- */

static void on_sent(void *fate, const struct sky_error *e, const struct sky_receipt *receipt)
{
    ((struct message_fate *)fate)->acknowledged = !e && sky_receipt_stored(receipt) == SKY_STORED;
}

static void send_some(struct run *r, int count)
{
    struct sky_message *m = sky_message_new("Orders", "x", 1);
    for (; count--; r->sent++) {
        sky_message_set_flag(m, r->sent);
        SKY_OKAY(sky_producer_send_async(r->w->producer, m, NULL, on_sent, &r->fates[r->sent]));
    }
    sky_message_free(m);
}

static bool all_consumed(const struct run *r)
{
    for (int i = 0; i < r->sent; i++)
        if (r->fates[i].acknowledged && !r->fates[i].consumed) return false;
    return true;
}

static bool one_owner_each(const struct run *r)
{
    unsigned owned = 0;
    for (const struct taker *t = r->takers; t < r->takers + r->joined; t++) {
        if (t->gone) continue;
        if (owned & t->owned) return false;
        owned |= t->owned;
    }
    return r->kind == POPPING || r->kind == SIMPLE || owned == (1u << QUEUES) - 1;
}

static void settle(struct run *r)
{
    for (int ms = 0; ms < SETTLE_MS && !(all_consumed(r) && one_owner_each(r)); ms += 1000) sim_run_for(r->w->sim, 1000);
    HOLDS(r, all_consumed(r));
    HOLDS(r, one_owner_each(r));
}

static void probe(struct run *r)
{
    send_some(r, PROBES);
    sim_run_for(r->w->sim, 1000);
    settle(r);
    for (int i = r->sent - PROBES; i < r->sent; i++) HOLDS(r, r->fates[i].acknowledged && r->fates[i].consumed == 1);
}

static void end(struct run *r)
{
    for (int i = 0; i < r->joined; i++) leave(&r->takers[i], false);
    for (struct taker *t = r->takers; t < r->takers + r->joined; t++) {
        world_end_client(r->w, t->client);
        sky_push_consumer_free(t->push);
        sky_pull_consumer_free(t->pull);
        sky_simple_consumer_free(t->simple);
        sky_client_free(t->client);
    }
    world_stop(r->w);
}

static void run_seed(enum kind kind, uint64_t seed)
{
    struct run r = {.seed = seed, .kind = kind, .w = world_start(seed * 8 + kind)};
    if (kind == POPPING) world_set_mode(r.w, "POP");
    meddle(interfere, &r);
    join(&r);
    join(&r);
    sim_run_for(r.w->sim, 20000); /* the group's first offsets are on the brokers' disks */
    r.troubled = true;
    for (int i = 0; i < STEPS; i++) {
        send_some(&r, draw(&r, 8));
        sim_run_for(r.w->sim, draw(&r, 30));
        make_trouble(&r);
        sim_run_for(r.w->sim, draw(&r, 4000));
    }
    r.troubled = false;
    join(&r);
    lasting(&r, 1);
    sim_run_for(r.w->sim, r.healed_ms - sim_now_ms(r.w->sim) + 45000); /* brokers register, and routes are asked for again */
    settle(&r);
    probe(&r);
    end(&r);
}

static void run_seeds(enum kind kind)
{
    const char *one = getenv("SEED"), *many = getenv("SEEDS");
    uint64_t first = one ? strtoull(one, NULL, 10) : 1, count = many ? strtoull(many, NULL, 10) : one ? 1 : 3;
    const char *start = getenv("FIRST_SEED");
    if (start && !one) first = strtoull(start, NULL, 10);
    if (!getenv("TEST_LOG")) log_set_level(LOG_SILENT);
    for (uint64_t seed = first; seed < first + count; seed++) run_seed(kind, seed);
}

TEST(client_sim, concurrent_consumers_lose_nothing) { run_seeds(CONCURRENT); }
TEST(client_sim, ordered_consumers_lose_nothing_and_keep_the_order) { run_seeds(ORDERED); }
TEST(client_sim, popping_consumers_lose_nothing) { run_seeds(POPPING); }
TEST(client_sim, pull_consumers_lose_nothing) { run_seeds(PULL); }
TEST(client_sim, simple_consumers_lose_nothing) { run_seeds(SIMPLE); }
