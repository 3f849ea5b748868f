#include "proxy/checks.h"
#include "proxy/produce/message_in.h"
#include "proxy/consume/message_out.h"

#include "base/log.h"
#include "codec/body/body_heartbeat.h"
#include "codec/stored/properties.h"
#include "codec/stored/record.h"
#include "codec/transaction_owner.h"
#include "codec/remoting/requests.h"

#include <stdio.h>
#include <stdlib.h>

enum { HEARTBEAT_MS = 3000, GROUPS_AT_ONCE = 100, OUTCOMES_MAX = 65536 };

struct open_end {
    struct transaction_end end;
    int64_t expires_ms;              /* mono */
};

/* Of one transaction, the oldest first. */
struct open_ends {
    struct open_end *items;
    size_t count;
    bool busy;                       /* an end is at the broker */
    struct list waiting;             /* struct waiting_end */
    int32_t outcome;                 /* kept because the Java broker stores each repeated commit */
    int64_t outcome_expires_ms;      /* mono */
    size_t key_bytes;
    uint8_t key[];
};

struct waiting_end {
    struct list_node node;
    struct request *request;
    void (*again)(struct request *r);
};

struct watched_topic {
    struct broker_peer **brokers;
    size_t count;
};

void transactions_init(struct transactions *t, struct proxy *p)
{
    *t = (struct transactions){.proxy = p, .ends = MAP_EMPTY, .watched = MAP_EMPTY};
}

static void ends_free(void *value)
{
    struct open_ends *o = value;
    free(o->items);
    free(o);
}

static void watched_free(void *value)
{
    struct watched_topic *w = value;
    free(w->brokers);
    free(w);
}

void transactions_done(struct transactions *t)
{
    map_done_with(&t->ends, ends_free);
    map_done_with(&t->watched, watched_free);
}

/* --- where prepared messages are --- */

static struct buf end_key(struct slice topic, struct slice id)
{
    struct buf key = BUF_EMPTY;
    buf_put_slice(&key, topic);
    buf_put_u8(&key, '@');
    buf_put_slice(&key, id);
    return key;
}

static void drop_first(struct open_ends *o)
{
    memmove(o->items, o->items + 1, --o->count * sizeof *o->items);
}

void transactions_add(struct transactions *t, struct slice topic, struct slice id, const struct transaction_end *end)
{
    const struct config_proxy *cfg = t->proxy->cfg;
    struct buf key = end_key(topic, id);
    struct open_ends *o = map_get(&t->ends, buf_slice(&key));
    if (!o) {
        o = must_zero(sizeof *o + key.n);
        o->key_bytes = key.n;
        memcpy(o->key, key.p, key.n);
        list_init(&o->waiting);
        map_put(&t->ends, buf_slice(&key), o);
    }
    while (o->count && o->count >= (size_t)cfg->transaction_max) drop_first(o);
    o->items = realloc(o->items, (o->count + 1) * sizeof *o->items);
    if (!o->items) abort();
    o->items[o->count++] = (struct open_end){*end, tasks_mono_ms(t->proxy->tasks) + cfg->transaction_expire_ms};
    buf_done(&key);
}

/* Forgets what has expired. False: nothing is left, and `o` is freed. */
static bool expire(struct transactions *t, struct open_ends *o)
{
    int64_t now = tasks_mono_ms(t->proxy->tasks);
    if (o->busy) return true;
    while (o->count && o->items[0].expires_ms <= now) drop_first(o);
    if (o->outcome && o->outcome_expires_ms <= now) {
        o->outcome = 0;
        t->outcome_count--;
    }
    if (o->count || o->outcome) return true;
    ends_free(map_remove(&t->ends, slice_of(o->key, o->key_bytes)));
    return false;
}

struct open_ends *transactions_find(struct transactions *t, struct slice topic, struct slice id)
{
    struct buf key = end_key(topic, id);
    struct open_ends *o = map_get(&t->ends, buf_slice(&key));
    buf_done(&key);
    return o && expire(t, o) ? o : NULL;
}

bool transactions_wait(struct open_ends *o, struct request *r, void (*again)(struct request *r))
{
    if (!o->busy) return false;
    struct waiting_end *w = request_take(r, sizeof *w);
    w->request = r;
    w->again = again;
    list_add(&o->waiting, &w->node);
    return true;
}

int32_t transactions_outcome(const struct open_ends *o) { return o->count ? 0 : o->outcome; }

struct transaction_end transactions_begin_end(struct open_ends *o, uint64_t user_id)
{
    o->busy = true;
    for (size_t i = o->count; i--;)
        if (o->items[i].end.user_id == user_id) return o->items[i].end;
    return o->items[o->count - 1].end;
}

static void remove_end(struct open_ends *o, const struct transaction_end *end)
{
    size_t kept = 0;
    for (size_t i = 0; i < o->count; i++) {
        const struct transaction_end *other = &o->items[i].end;
        if (other->broker == end->broker && other->log_offset == end->log_offset) continue;
        o->items[kept++] = o->items[i];
    }
    o->count = kept;
}

static void keep_outcome(struct transactions *t, struct open_ends *o, int32_t resolution)
{
    if (!o->outcome && t->outcome_count == OUTCOMES_MAX) return;
    if (!o->outcome) t->outcome_count++;
    o->outcome = resolution;
    o->outcome_expires_ms = tasks_mono_ms(t->proxy->tasks) + t->proxy->cfg->transaction_expire_ms;
}

void transactions_finish_end(struct transactions *t, struct open_ends *o,
                             const struct transaction_end *end, int32_t resolution)
{
    struct list waiting;
    o->busy = false;
    if (resolution) {
        remove_end(o, end);
        keep_outcome(t, o, resolution);
    }
    list_move(&o->waiting, &waiting);
    expire(t, o);
    while (!list_empty(&waiting)) {
        struct waiting_end *w = LIST_OWNER(list_first(&waiting), struct waiting_end, node);
        list_remove(&w->node);
        w->again(w->request);
    }
}

static void forget_old_ends(struct transactions *t)
{
    struct map_entry *e;
    for (size_t at = 0; (e = map_next(&t->ends, &at));) expire(t, e->value);
}

/* --- who can be asked --- */

static void send_heartbeat(struct transactions *t, struct broker_peer *b, struct heartbeat_producer *groups, size_t count)
{
    char id[64];
    snprintf(id, sizeof id, PROXY_PRODUCER_ID "@%016llx", (unsigned long long)t->proxy->options.seed);
    struct heartbeat body = {.client_id = slice_text(id)};
    body.producers.items = groups;
    body.producers.count = count;
    struct buf text = BUF_EMPTY;
    struct heartbeat_header h = {0};
    bean_encode(&heartbeat_bean, &body, JSON_STRICT, &text);
    struct rpc_request q = {.code = REQUEST_HEART_BEAT, .kind = &heartbeat_kind, .header = &h, .body = buf_slice(&text), .timeout_ms = HEARTBEAT_MS};
    broker_request(b, &q);
    buf_done(&text);
}

static bool has_broker(const struct watched_topic *w, const struct broker_peer *b)
{
    for (size_t i = 0; i < w->count; i++)
        if (w->brokers[i] == b) return true;
    return false;
}

static void heartbeat_to(struct transactions *t, struct broker_peer *b)
{
    struct heartbeat_producer groups[GROUPS_AT_ONCE];
    size_t count = 0;
    struct map_entry *e;
    for (size_t at = 0; (e = map_next(&t->watched, &at));) {
        if (!has_broker(e->value, b)) continue;
        groups[count++] = (struct heartbeat_producer){e->key};
        if (count < GROUPS_AT_ONCE) continue;
        send_heartbeat(t, b, groups, count);
        count = 0;
    }
    if (count) send_heartbeat(t, b, groups, count);
}

static void keep_brokers(struct watched_topic *w, const struct route *route)
{
    free(w->brokers);
    w->brokers = must_zero((route->part_count + 1) * sizeof *w->brokers);
    w->count = 0;
    for (size_t i = 0; i < route->part_count; i++)
        if (route->parts[i].broker && !has_broker(w, route->parts[i].broker)) w->brokers[w->count++] = route->parts[i].broker;
}

static void watch(struct request *r)
{
    struct transactions *t = &r->proxy->transactions;
    struct slice topic = *(struct slice *)r->state;
    struct watched_topic *w = map_get(&t->watched, topic);
    if (r->wanted.type == TOPIC_TRANSACTION && r->wanted.route && clients_produce(&t->proxy->clients, topic)) {
        bool is_new = !w;
        if (is_new) {
            w = must_zero(sizeof *w);
            map_put(&t->watched, topic, w);
        }
        keep_brokers(w, r->wanted.route);
        for (size_t i = 0; is_new && i < w->count; i++) heartbeat_to(t, w->brokers[i]);
    }
    request_free(r);
}

void transactions_watch(struct transactions *t, struct slice topic)
{
    struct request *r = request_new(t->proxy, NULL, NULL, (struct slice){NULL, 0});
    struct slice *name = request_take(r, sizeof *name);
    *name = arena_copy(&r->arena, topic);
    r->state = name;
    request_want(r, WANT_ROUTE | WANT_TYPE, *name, (struct slice){NULL, 0}, watch);
}

static void heartbeats(struct transactions *t)
{
    struct map_entry *e;
    for (size_t at = 0; (e = map_next(&t->watched, &at));)
        if (!clients_produce(&t->proxy->clients, e->key)) watched_free(map_remove(&t->watched, e->key));
    for (size_t at = 0; (e = map_next(&t->watched, &at));) transactions_watch(t, e->key);   /* brokers may have come */
    for (size_t at = 0; (e = map_next(&t->proxy->brokers.by_name, &at));) heartbeat_to(t, e->value);
}

void transactions_scan(struct transactions *t)
{
    int64_t now = tasks_mono_ms(t->proxy->tasks);
    forget_old_ends(t);
    if (now < t->heartbeat_ms) return;
    t->heartbeat_ms = now + t->proxy->cfg->transaction_heartbeat_s * 1000;
    heartbeats(t);
}

/* --- a broker asks --- */

static void ask_client(struct proxy *p, struct client *c, const struct message *m, struct slice id)
{
    struct arena arena = ARENA_EMPTY;
    struct popped place = {.topic = m->topic, .reconsume_times = m->reconsume_times};
    struct v2_message *message = message_out(&arena, m, &place, now_ms(p));
    struct v2_recover_orphaned_transaction_command recover = {.message = message, .transaction_id = id};
    struct v2_telemetry_command command = {
        .command_case = V2_TELEMETRY_COMMAND_RECOVER_ORPHANED_TRANSACTION_COMMAND, .recover_orphaned_transaction_command = &recover,
    };
    if (message) telemetry_send(p, c, &command);
    arena_done(&arena);
}

/* Texts of headers, which clients are told. */
static bool is_question(const struct message *m, struct slice id, struct slice topic)
{
    return id.n && utf8_valid(id) && topic.n && utf8_valid(topic) && m->body.n;
}

static void check(struct broker_peer *from, const struct check_transaction_header *h, const struct message *m)
{
    struct proxy *p = from->proxy;
    struct slice topic = properties_get(m->properties, PROPERTY_GROUP);   /* gRPC producers have their topic for a group */
    struct slice id = h->transaction_id.n ? h->transaction_id : properties_get(m->properties, PROPERTY_UNIQUE_KEY);
    /* A remoting producer can give its group the name of a topic. Its message is not for the producers of that topic. */
    bool is_foreign = p->access.is_enforced && !slice_eq(m->topic, topic);
    struct slice owner = p->access.is_enforced ? properties_get(m->properties, PROPERTY_TRANSACTION_OWNER) : SLICE("");
    struct client *c = is_foreign ? NULL : clients_producer(&p->clients, topic, owner);
    if (!c || !is_question(m, id, topic)) {
        log_debug("transaction.nobody_to_ask topic=\"%.*s\" broker=\"%s\"", SLICE_ARG(topic), from->name);
        return;
    }
    struct transaction_end end = {from, h->tran_state_table_offset, h->commit_log_offset, c->principal.user_id};
    transactions_add(&p->transactions, topic, id, &end);
    ask_client(p, c, m, id);
}

void transactions_check(struct broker_peer *from, struct call *call)
{
    struct check_transaction_header h;
    struct message m;
    err_t e = header_decode(&check_transaction_kind, call->frame, &h);
    if (!e && record_read(call->body, &m) != RECORD_WHOLE)
        e = err_new(ERR_BODY, "the CHECK_TRANSACTION_STATE request contains no valid half message");
    if (!e) check(from, &h, &m);
    else log_warn("transaction.check_broken broker=\"%s\" why=\"%s\"", from->name, err_text(e));
    err_free(e);
    call_drop(call);   /* it is asked one way */
}
