#include "broker/intake/intake.h"
#include "broker/accounts/access.h"
#include "broker/master_slave/master_slave.h"

#include "broker/classes/classes.h"
#include "broker/intake/dedup_mark.h"
#include "broker/intake/intake_state.h"
#include "broker/quota/creation.h"
#include "codec/bytes/java_hash.h"
#include "codec/lmq.h"
#include "codec/handle/message_id.h"
#include "codec/stored/properties.h"
#include "meta/names.h"
#include "meta/topics_creation.h"
#include "os/process.h"

#include <stdio.h>
#include <stdlib.h>

static err_t check_retry_group(struct broker *b, const struct call *call, struct slice topic)
{
    struct slice name = topic_name_group(topic);
    const struct group *group;
    err_t e = classes_check_name(b, name);
    if (!e) e = creation_find_group(b, call, name, &group);
    if (e || group) return e;
    return err_new(ERR_GROUP_NOT_FOUND, "subscription group not exist, %.*s" SEE_FAQ, SLICE_ARG(name));
}

static err_t create_topic(struct broker *b, const struct call *call, const struct send_header *h, const struct topic **out)
{
    err_t e = topic_name_check(h->topic);
    if (e) return e;
    if (!topic_name_is_retry(h->topic)) return creation_add_topic(b, call, h, out);
    e = check_retry_group(b, call, h->topic);
    if (e) return e;
    *out = topics_ensure(b->topics, h->topic, 1, PERM_READ | PERM_WRITE, false, h->unit_mode ? TOPIC_SYS_UNIT_SUB : 0);
    return NULL;
}

/* After a restart, only the store knows of such a queue, and only if it was used. So while producers can
 * have a route from before the start, any queue that a topic can have counts. */
static bool was_removed(struct broker *b, const struct topic *topic, int32_t queue_id)
{
    enum { OLD_ROUTES_MS = 60000 };
    struct slice name = topic->config.name;
    if (mappings_find(&b->mappings, name)) return false;
    if (!topic->made && !name_is_lmq(name) &&
        !topics_is_system(b->topics, name) && queue_id < TOPIC_QUEUES_MAX &&
        tasks_wall_ms(b->tasks) - b->start_ms < OLD_ROUTES_MS)
        return true;
    return queue_id < topic->most_write_queues || store_next_offset(b->store, name, queue_id) > 0;
}

/* Producers use a removed queue until their next route poll, and do not retry after "illegal". */
static err_t replace_removed_queue(const struct topic_config *t, struct send_header *h)
{
    int32_t queues = t->read_queues < t->write_queues ? t->read_queues : t->write_queues;
    if (queues <= 0)
        return err_new(ERR_NOT_AVAILABLE, "topic %.*s has no queue left on this broker; fetch its route again", SLICE_ARG(t->name));
    h->queue_id %= queues;
    return NULL;
}

static err_t check_queue(struct broker *b, const struct call *call, struct send_header *h, const struct topic *target)
{
    const struct topic_config *t = &target->config;
    int32_t queues = t->read_queues > t->write_queues ? t->read_queues : t->write_queues;
    if (h->queue_id < queues) return NULL;
    if (was_removed(b, target, h->queue_id)) return replace_removed_queue(t, h);
    char remote[ADDR_TEXT_MAX];
    struct buf topic = BUF_EMPTY;
    topic_config_describe(t, &topic);
    err_t e = err_new(ERR_INVALID, "request queueId[%d] is illegal, %.*s Producer: %s", h->queue_id, (int)topic.n, (const char *)topic.p,
                      addr_format(rpc_conn_remote(call->conn), remote));
    buf_done(&topic);
    return e;
}

static err_t check_open(const struct topic *t, struct slice name)
{
    if (t ? !t->closed : !topic_name_is_closed(name)) return NULL;
    if (!topic_name_is_closed(name))
        return err_new(ERR_NO_PERMISSION, "topic %.*s takes no messages until its restore is complete", SLICE_ARG(name));
    return err_new(ERR_NO_PERMISSION, "Sending message to topic[%.*s] is forbidden.", SLICE_ARG(name));
}

err_t intake_check_permission(const struct broker *b)
{
    if (usually(b->cfg->broker.permission & PERM_WRITE)) return NULL;
    char text[ADDR_TEXT_MAX];
    return err_new(ERR_NO_PERMISSION, "the broker[%s] sending message is forbidden", addr_format_ip(&b->advertised, text));
}

err_t intake_probe_topic(const struct broker *b, const struct send_header *h, const struct topic **out)
{
    const struct topic *t = topics_find(b->topics, h->topic);
    err_t e = check_open(t, h->topic);
    if (!e && !t) e = topic_name_check(h->topic);
    if (!e && !t && !topic_name_is_retry(h->topic)) e = topics_probe_creation(b->topics, h->topic, h->default_topic);
    if (!e) *out = t;
    return e;
}

err_t intake_topic(struct broker *b, const struct call *call, struct send_header *h, const struct topic **out)
{
    const struct topic *t = topics_find(b->topics, h->topic);
    err_t e = check_open(t, h->topic);
    if (!e && rarely(b->guard)) e = access_check_append(b, call, h->topic);
    if (!e && !t) e = create_topic(b, call, h, &t);
    if (!e && t->config.order) e = intake_check_permission(b);
    if (!e) e = check_queue(b, call, h, t);
    if (!e && topic_name_is_retry(h->topic)) e = check_retry_group(b, call, h->topic);
    if (e) return e;
    if (h->queue_id < 0) h->queue_id = (int32_t)random_below(&b->random, t->config.write_queues > 0 ? (uint32_t)t->config.write_queues : 1);
    *out = t;
    return NULL;
}

err_t intake_check(const struct send_header *h, const struct known_properties *p, struct slice body)
{
    if (!body.n) return err_new(ERR_BODY, "the message body is empty");
    if (h->sys_flag & SYS_FLAG_INNER_BATCH || p->inner_count.n)
        return err_new(ERR_MESSAGE_ILLEGAL,
                       "the message is illegal: only the broker may set the inner batch flag or "
                       "the property INNER_NUM");
    if (h->sys_flag & SYS_FLAG_TRANSACTION_COMMIT)   /* a bit of both outcomes */
        return err_new(ERR_MESSAGE_ILLEGAL,
                       "the message is illegal: a send cannot set the transaction commit or "
                       "rollback flag; use END_TRANSACTION");
    return NULL;
}

err_t intake_check_in_batch(const struct known_properties *p)
{
    if (p->further_offsets.n)
        return err_new(ERR_MESSAGE_ILLEGAL,
                       "the message is illegal: only the broker may set light message queue "
                       "offsets (INNER_MULTI_QUEUE_OFFSET)");
    if ((!p->delay_level.n || slice_eq(p->delay_level, SLICE("0"))) && !known_has_timer(p)) return NULL;
    return err_new(ERR_MESSAGE_ILLEGAL,
                   "the message is illegal: a batch cannot contain delayed messages; send them one "
                   "at a time");
}

err_t intake_check_key(const struct topic *topic, const struct known_properties *p)
{
    if (!topic->compacted || slice_trim(p->key_words).n) return NULL;
    return err_new(ERR_MESSAGE_ILLEGAL, "Required message key is missing");
}

static struct slice trace_on(const struct broker *b)
{
    return b->cfg->broker.trace_on ? SLICE("true") : SLICE("false");
}

HOT_PATH void intake_trace_fields(void *ctx, struct frame_writer *w)
{
    const struct broker *b = ctx;
    frame_put(w, SLICE("MSG_REGION"), slice_text(b->cfg->broker.region_id));
    frame_put(w, SLICE("TRACE_ON"), trace_on(b));
}

enum store_wait intake_wait(const struct broker *b, const struct known_properties *p)
{
    if (b->options.role) return STORE_WAIT_REPLICAS; /* Failover mode ignores WAIT=false. */
    if (slice_eq(p->wait, SLICE("false"))) return STORE_WAIT_WRITE;
    bool is_synchronous = b->cfg->store.role == SYNC_MASTER && pair_send_waits(b);
    return is_synchronous ? STORE_WAIT_REPLICAS : STORE_WAIT_DISK;
}

bool intake_timed_out(err_t e)
{
    return err_code(e) == ERR_FLUSH_DISK_TIMEOUT || err_code(e) == ERR_FLUSH_SLAVE_TIMEOUT;
}

void intake_common(const struct call *call, const struct send_header *h, const struct topic *topic, struct message *out)
{
    *out = (struct message){
        .topic = topic->config.name, .queue_id = h->queue_id, .flag = h->flag, .born_ms = h->born_timestamp,
        .born_host = *rpc_conn_remote(call->conn), .reconsume_times = h->reconsume_times,
        .sys_flag = h->sys_flag | (topic->config.filter == TOPIC_FILTER_MULTI_TAG ? SYS_FLAG_MULTI_TAGS : 0),
        .batch_topic = topic->batches,
    };
}

void intake_keys(const struct known_properties *p, struct message *out)
{
    out->tag_hash = p->tags.n ? tags_hash(p->tags) : 0;
    out->keys_known = true;
    out->unique_key = p->unique_key;
    out->key_words = p->key_words;
    out->tags = p->tags;
    out->further_queues = p->further_queues;
}

struct slice intake_unique_key(struct broker *b, char text[static MESSAGE_ID_TEXT])
{
    int64_t now = tasks_wall_ms(b->tasks);
    struct unique_id id = {
        .client = b->advertised,
        .process = feature_intake(b)->process,
        .loader = (uint32_t)(b->options.seed),
        .month_ms = (uint32_t)(now - month_start_ms(now)),
        .counter = feature_intake(b)->unique_counter++,
    };
    return slice_of(text, unique_id_format(&id, text));
}

/* For clients that send no unique key of their own. */
static void put_unique_key(struct broker *b, struct buf *properties)
{
    char text[MESSAGE_ID_TEXT];
    properties_put(properties, SLICE("UNIQ_KEY"), intake_unique_key(b, text));
}

static void put_own_properties(struct broker *b, struct buf *text)
{
    properties_put(text, SLICE("MSG_REGION"), slice_text(b->cfg->broker.region_id));
    properties_put(text, SLICE("TRACE_ON"), trace_on(b));
    properties_put(text, SLICE("CLUSTER"), b->cluster);
}

/* False: it has none that can be. */
static bool has_priority(const struct known_properties *p, int32_t *out)
{
    int32_t n;
    if (!p->priority.n || !slice_to_i32(p->priority, &n) || n < 0) return false;
    *out = n;
    return true;
}

/* A message is of one kind: one of a transaction, delayed, or in order has no priority. */
static bool is_of_other_kind(const struct known_properties *p)
{
    bool transaction = p->transaction.n == 4 && strncasecmp((const char *)p->transaction.p, "true", 4) == 0;
    return transaction || p->delay_level.n || known_has_timer(p) || p->sharding_key.n;
}

int32_t intake_priority_queue(const struct known_properties *p, const struct topic *topic, int32_t queue_id)
{
    int32_t n, last = topic->config.write_queues > 0 ? topic->config.write_queues - 1 : 0;
    if (!has_priority(p, &n) || is_of_other_kind(p)) return queue_id;
    return n < last ? n : last;
}

static bool loses_priority(const struct known_properties *p)
{
    int32_t n;
    return has_priority(p, &n) && is_of_other_kind(p);
}

/* What only the broker says of a message. */
static bool is_reserved(struct slice name)
{
    return slice_eq(name, SLICE("POP_CK")) || slice_eq(name, SLICE("INNER_NUM")) || slice_eq(name, SLICE("INNER_BASE")) ||
           slice_eq(name, LMQ_OFFSETS);
}

static void put_unreserved(struct slice properties, const struct known_properties *p, struct buf *text)
{
    struct slice name, value;
    bool without_priority = loses_priority(p);
    while (properties_next(&properties, &name, &value)) {
        if (is_reserved(name) || (without_priority && slice_eq(name, SLICE("_SYS_MSG_PRIORITY_")))) continue;
        if (!p->lite_topic.n || !slice_eq(name, LMQ_NAMES)) properties_put(text, name, value);
    }
}

/* A message for a lite topic is in the light queue of that name, and in no other one. */
static void put_lite_queue(struct slice topic, struct slice lite_topic, struct buf *text)
{
    struct buf queue = BUF_EMPTY;
    buf_printf(&queue, "%%LMQ%%$%.*s$%.*s", SLICE_ARG(topic), SLICE_ARG(lite_topic));
    properties_put(text, LMQ_NAMES, buf_slice(&queue));
    buf_done(&queue);
}

void intake_batch(struct broker *b, const struct call *call, const struct send_header *h, const struct topic *topic,
                  const struct known_properties *p, size_t count, struct message *out)
{
    struct buf *text = &b->scratch;
    char number[24];
    buf_clear(text);
    snprintf(number, sizeof number, "%zu", count);
    properties_put(text, SLICE("INNER_NUM"), slice_text(number));   /* the store puts INNER_BASE before it: the original's order */
    put_unreserved(h->properties, p, text);
    put_own_properties(b, text);
    intake_common(call, h, topic, out);
    out->sys_flag |= SYS_FLAG_INNER_BATCH | SYS_FLAG_NEED_UNWRAP;
    out->inner_count = count <= INT32_MAX ? (int32_t)count : 0;
    out->body = call->body;
    out->properties = buf_slice(text);
    intake_keys(p, out);
}

HOT_PATH void intake_message(struct broker *b, const struct call *call, const struct send_header *h, const struct topic *topic,
                    const struct known_properties *p, struct message *out, struct slice *unique_key)
{
    struct buf *text = &b->scratch;
    buf_clear(text);
    if (p->pop_check_point.n || p->further_offsets.n || p->lite_topic.n || loses_priority(p)) put_unreserved(h->properties, p, text);
    else buf_put_slice(text, h->properties);
    if (rarely(p->dedup_id.n)) dedup_mark_put(text);
    size_t made_at = text->n;
    if (p->lite_topic.n) put_lite_queue(topic->config.name, p->lite_topic, text);
    if (!p->unique_key.n) put_unique_key(b, text);
    put_own_properties(b, text);
    intake_common(call, h, topic, out);
    out->body = call->body;
    out->properties = buf_slice(text);
    intake_keys(p, out);
    if (p->lite_topic.n) out->further_queues = properties_get(slice_skip(out->properties, made_at), LMQ_NAMES);
    if (!p->unique_key.n) out->unique_key = properties_get(slice_skip(out->properties, made_at), SLICE("UNIQ_KEY"));
    *unique_key = out->unique_key;
}

static err_t open_intake(struct broker *b)
{
    feature_intake(b)->process = (uint16_t)process_id();
    return NULL;
}

static err_t close_intake(struct broker *b, bool offsets_saved)
{
    (void)offsets_saved;
    map_done(&feature_intake(b)->settlements);
    free(feature_intake(b)->awaited);
    return NULL;
}

const struct feature intake_feature = {
    .state_bytes = sizeof(struct intake),
    .open = open_intake,
    .close = close_intake,
};
