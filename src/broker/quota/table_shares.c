#include "broker/quota/table_shares.h"

#include "broker/quota/holdings.h"
#include "broker/quota/tenant.h"
#include "codec/lmq.h"
#include "meta/names.h"

#include <stdlib.h>

enum {
    QUEUE_BYTES = 1024, /* About what a queue and its claim take, without the name. */
    NAME_COPIES = 6,
    SWEEP_QUEUES = 16384,
};

struct queue_claim {
    struct pool_claim memory, light_queue;
};

/* One send. */
struct queue_demand {
    struct broker *broker;
    struct slice user;
    int64_t added_light_queues;
};

static struct slice find_counted_user(const struct broker *b, const struct call *call)
{
    if (!call->principal.user_id) return SLICE("");
    struct tenant tenant = tenant_of_call(b, call);
    return tenant.is_super ? SLICE("") : tenant.user;
}

/* --- queues --- */

static void free_queue_claim(void *value)
{
    struct queue_claim *claim = value;
    if (!claim) return;
    pool_claim_release(&claim->memory);
    pool_claim_release(&claim->light_queue);
    free(claim);
}

static err_t check_light_queue(const struct queue_demand *demand)
{
    struct broker *b = demand->broker;
    if (!b->cfg->store.lmq_quota) return NULL;
    int64_t used = (int64_t)store_counts(b->store).light_queues + demand->added_light_queues;
    if (pool_admits(&holdings_table_shares(b)->light_queues, demand->user, 1,
                    b->cfg->store.lmq_max - used))
        return NULL;
    return err_new(ERR_LMQ_QUOTA,
                   "[LMQ_CONSUME_QUEUE_NUM_EXCEEDED]user %.*s has reached its share of "
                   "maxLmqConsumeQueueNum",
                   SLICE_ARG(demand->user));
}

static err_t claim_queue(struct queue_demand *demand, struct slice topic, int32_t queue_id)
{
    if (usually(store_next_offset(demand->broker->store, topic, queue_id) > 0)) return NULL;
    struct table_shares *shares = holdings_table_shares(demand->broker);
    size_t bytes = QUEUE_BYTES + NAME_COPIES * topic.n;
    bool is_light = name_is_lmq(topic);
    struct buf key = BUF_EMPTY;
    buf_put(&key, &queue_id, sizeof queue_id);
    buf_put_slice(&key, topic);
    /* An earlier send may have failed, or may be delayed. */
    free_queue_claim(map_remove(&shares->queues, buf_slice(&key)));
    err_t e = is_light ? check_light_queue(demand) : NULL;
    if (!e && !pool_admits_memory(&shares->memory, demand->user, MEMORY_TABLES, bytes))
        e = memory_refuse(MEMORY_TABLES, "a new queue beyond its user's share is refused");
    if (!e) {
        struct queue_claim *claim = must_zero(sizeof *claim);
        pool_claim_set(&claim->memory, &shares->memory, demand->user, (int64_t)bytes);
        pool_claim_set(&claim->light_queue, &shares->light_queues, demand->user, is_light);
        map_put(&shares->queues, buf_slice(&key), claim);
        demand->added_light_queues += is_light;
    }
    buf_done(&key);
    return e;
}

err_t table_shares_claim_queues(struct broker *b, const struct call *call,
                                const struct send_header *h, struct slice light_queues)
{
    /* Sends pay for no lookup while there is nothing to run short of. */
    if (usually(!b->cfg->store.lmq_quota && memory_level(MEMORY_TABLES, 0) == MEMORY_LOW))
        return NULL;
    struct queue_demand demand = {b, find_counted_user(b, call)};
    if (!demand.user.n) return NULL;
    bool is_sent_back = topic_name_is_retry(h->topic) || topic_name_is_dead_letter(h->topic);
    err_t e = is_sent_back ? NULL : claim_queue(&demand, h->topic, h->queue_id);
    if (!b->cfg->store.lmq) return e;
    for (struct slice name; !e && light_queues.n && slice_split(&light_queues, ',', &name);) {
        if (name_is_lmq(name)) e = claim_queue(&demand, name, 0);
    }
    return e;
}

void table_shares_sweep(struct broker *b)
{
    struct table_shares *shares = holdings_table_shares(b);
    for (int i = 0; i < SWEEP_QUEUES; i++) {
        const struct map_entry *entry = map_next(&shares->queues, &shares->sweep_at);
        if (!entry) {
            shares->sweep_at = 0;
            return;
        }
        int32_t queue_id;
        memcpy(&queue_id, entry->key.p, sizeof queue_id);
        if (!store_next_offset(b->store, slice_skip(entry->key, sizeof queue_id), queue_id))
            free_queue_claim(map_remove(&shares->queues, entry->key));
    }
}

/* --- heartbeats --- */

static void free_client_claim(void *claim)
{
    if (claim) pool_claim_release(claim);
    free(claim);
}

void table_shares_count_client(struct broker *b, const struct call *call)
{
    struct slice user = find_counted_user(b, call);
    if (!user.n || !rpc_conn_open(call->conn)) return;
    struct table_shares *shares = holdings_table_shares(b);
    uint64_t id = rpc_conn_id(call->conn);
    const struct client *client = members_client_of(&b->members, id);
    struct slice key = slice_of(&id, sizeof id);
    struct pool_claim *claim = map_get(&shares->clients, key);
    if (!claim) map_put(&shares->clients, key, claim = must_zero(sizeof *claim));
    pool_claim_set(claim, &shares->memory, user, client ? (int64_t)client->counted_bytes : 0);
}

err_t table_shares_check_client(struct broker *b, const struct call *call, size_t more_bytes)
{
    struct slice user = more_bytes ? find_counted_user(b, call) : SLICE("");
    if (!user.n) return NULL;
    struct pool *pool = &holdings_table_shares(b)->memory;
    table_shares_count_client(b, call);
    if (pool_admits_memory(pool, user, MEMORY_TABLES, more_bytes)) return NULL;
    return memory_refuse(MEMORY_TABLES,
                         "groups or subscriptions beyond their user's share are refused");
}

void table_shares_forget_client(struct table_shares *shares, uint64_t connection_id)
{
    free_client_claim(map_remove(&shares->clients, slice_of(&connection_id, sizeof connection_id)));
}

void table_shares_done(struct table_shares *shares)
{
    map_done_with(&shares->queues, free_queue_claim);
    map_done_with(&shares->clients, free_client_claim);
    pool_done(&shares->memory);
    pool_done(&shares->light_queues);
}
