#include "broker/transaction/half_message.h"

#include "broker/intake/half.h"
#include "codec/stored/property_marks.h"
#include "codec/stored/record.h"
#include "codec/transaction_owner.h"
#include "meta/topics.h"

static int64_t number(struct slice text, int64_t otherwise)
{
    int64_t value;
    return text.n && slice_to_i64(text, &value) ? value : otherwise;
}

struct half_properties {
    struct slice topic, queue, group, unique_key, owner, immunity, checks, first_offset, first_store_ms;
};

static inline void take_property(void *ctx, struct slice name, struct slice value)
{
    struct half_properties *p = ctx;
    if (slice_eq(name, HALF_REAL_TOPIC)) p->topic = value;
    if (slice_eq(name, HALF_REAL_QUEUE)) p->queue = value;
    if (slice_eq(name, HALF_PRODUCER_GROUP)) p->group = value;
    if (slice_eq(name, SLICE("UNIQ_KEY"))) p->unique_key = value;
    if (slice_eq(name, PROPERTY_TRANSACTION_OWNER)) p->owner = value;
    if (slice_eq(name, HALF_IMMUNITY)) p->immunity = value;
    if (slice_eq(name, HALF_CHECKS)) p->checks = value;
    if (slice_eq(name, HALF_FIRST_OFFSET)) p->first_offset = value;
    if (slice_eq(name, HALF_FIRST_STORE_MS)) p->first_store_ms = value;
}

static struct half_properties read_properties(const struct message *m)
{
    struct half_properties p = {0};
    properties_each(m->properties, take_property, &p);
    return p;
}

/* A copy that the Java broker or an earlier release put back does not say when the first one was
 * stored; the producer's clock is the only hint then. */
static int64_t first_store_ms(const struct message *m, const struct half_properties *p)
{
    bool is_copy = number(p->checks, 0) > 0 || p->first_offset.n;
    if (!is_copy) return m->store_ms;
    int64_t ms = number(p->first_store_ms, m->born_ms);
    return ms < m->store_ms ? ms : m->store_ms;
}

bool half_facts_read(const struct message *m, struct half_facts *out)
{
    struct half_properties p = read_properties(m);
    int64_t queue_id = number(p.queue, -1);
    int64_t first = number(p.first_offset, -1);
    int64_t checks = number(p.checks, 0);
    *out = (struct half_facts){
        .topic = p.topic, .queue_id = (int32_t)queue_id,
        .group = p.group, .unique_key = p.unique_key, .owner = p.owner,
        .first_offset = first >= 0 && first < m->queue_offset ? first : m->queue_offset,
        .immunity = p.immunity, .checks = checks < 0 || checks > INT32_MAX ? 0 : (int32_t)checks,
        .first_store_ms = first_store_ms(m, &p),
    };
    return slice_eq(m->topic, HALF_TOPIC) && out->topic.n && queue_id >= 0 && queue_id < TOPIC_QUEUES_MAX;
}

static int64_t seconds_ms(int64_t seconds)
{
    enum { SECOND_MS = 1000 };
    return seconds > INT64_MAX / SECOND_MS ? INT64_MAX : seconds * SECOND_MS;
}

int64_t half_immunity_ms(const struct half_facts *facts)
{
    int64_t seconds = number(facts->immunity, -1);
    return seconds < 0 ? -1 : seconds_ms(seconds);
}

bool half_is_late(const struct half_facts *facts, int64_t age_ms, int64_t timeout_ms)
{
    if (!facts->immunity.n) return false;
    int64_t asked_ms = half_immunity_ms(facts);
    return age_ms > (asked_ms > timeout_ms ? asked_ms : timeout_ms);
}

static void take_over(const struct message *half, struct message *out)
{
    *out = (struct message){
        .flag = half->flag, .sys_flag = half->sys_flag & ~SYS_FLAG_TRANSACTION_MASK, .born_ms = half->born_ms, .born_host = half->born_host,
        .reconsume_times = half->reconsume_times, .body = half->body, .properties = half->properties,
    };
}

static bool is_dropped_by_commit(struct slice name)
{
    return slice_eq(name, HALF_FIRST_STORE_MS) || slice_eq(name, HALF_REAL_TOPIC) ||
           slice_eq(name, HALF_REAL_QUEUE);
}

void half_commit(const struct message *half, const struct half_facts *facts, int64_t prepared_offset, struct buf *text, struct message *out)
{
    properties_put_except(text, half->properties, is_dropped_by_commit);
    take_over(half, out);
    out->properties = buf_slice(text);
    out->topic = facts->topic;
    out->queue_id = facts->queue_id;
    out->sys_flag |= SYS_FLAG_TRANSACTION_COMMIT;
    out->prepared_offset = prepared_offset;
}

static bool is_replaced_by_check(struct slice name)
{
    return slice_eq(name, HALF_FIRST_STORE_MS) || slice_eq(name, HALF_CHECKS) ||
           slice_eq(name, HALF_FIRST_OFFSET);
}

void half_put_back(const struct message *half, int64_t first_offset, int32_t checks, struct buf *text, struct message *out)
{
    struct half_properties p = read_properties(half);
    properties_put_except(text, half->properties, is_replaced_by_check);
    properties_put_number(text, HALF_CHECKS, checks);
    if (first_offset >= 0) properties_put_number(text, HALF_FIRST_OFFSET, first_offset);
    if (first_offset >= 0) properties_put_number(text, HALF_FIRST_STORE_MS, first_store_ms(half, &p));
    take_over(half, out);
    out->topic = half->topic;
    out->queue_id = half->queue_id;
    out->properties = buf_slice(text);
}

void half_give_up(const struct message *half, struct message *out)
{
    take_over(half, out);
    out->topic = GIVEN_UP_TOPIC;
}

void half_ask(const struct message *half, const struct half_facts *facts, struct buf *record)
{
    struct message m = *half;
    struct record_place place = {half->log_offset, half->queue_offset, half->store_ms, &half->store_host};
    m.topic = facts->topic;
    m.queue_id = facts->queue_id;
    size_t size = record_size(&m, &half->store_host);
    record_encode(&m, &place, size, buf_take(record, size));
}
