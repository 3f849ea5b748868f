#include "proxy/merge_replies.h"

#include "codec/body/body_stats.h"
#include "codec/remoting/requests.h"

static err_t merge_topic_stats(struct slice earlier, struct slice next, struct arena *arena,
                               struct buf *out)
{
    struct topic_stats all, more;
    err_t e = bean_decode(&topic_stats_bean, earlier, arena, "topic statistics", &all);
    if (!e) e = bean_decode(&topic_stats_bean, next, arena, "topic statistics", &more);
    if (e) return e;
    struct buf queues = BUF_EMPTY;
    buf_put(&queues, all.queues.items, all.queues.count * sizeof *all.queues.items);
    buf_put(&queues, more.queues.items, more.queues.count * sizeof *more.queues.items);
    struct topic_stats sum = {all.put_tps + more.put_tps,
                              {(void *)queues.p, all.queues.count + more.queues.count}};
    bean_encode(&topic_stats_bean, &sum, JSON_RAW, out);
    buf_done(&queues);
    return NULL;
}

static err_t merge_consume_stats(struct slice earlier, struct slice next, struct arena *arena,
                                 struct buf *out)
{
    struct consume_stats all, more;
    err_t e = bean_decode(&consume_stats_bean, earlier, arena, "consumer offsets", &all);
    if (!e) e = bean_decode(&consume_stats_bean, next, arena, "consumer offsets", &more);
    if (e) return e;
    struct buf queues = BUF_EMPTY;
    buf_put(&queues, all.queues.items, all.queues.count * sizeof *all.queues.items);
    buf_put(&queues, more.queues.items, more.queues.count * sizeof *more.queues.items);
    struct consume_stats sum = {all.tps + more.tps,
                                {(void *)queues.p, all.queues.count + more.queues.count}};
    bean_encode(&consume_stats_bean, &sum, JSON_RAW, out);
    buf_done(&queues);
    return NULL;
}

static bool is_absent(int32_t code)
{
    return code == RESPONSE_TOPIC_NOT_EXIST || code == RESPONSE_QUERY_NOT_FOUND ||
           code == RESPONSE_SUBSCRIPTION_GROUP_NOT_EXIST;
}

enum relay_merge merge_reply(int32_t request_code, const struct frame *reply, struct buf *body)
{
    if (is_absent(reply->code)) return RELAY_MERGE_SKIPPED;
    /* Offsets without those of one broker would look complete, so any other failure decides. */
    bool is_configuration = request_code == REQUEST_GET_TOPIC_CONFIG ||
                            request_code == REQUEST_GET_SUBSCRIPTIONGROUP_CONFIG;
    if (reply->code != RESPONSE_SUCCESS || is_configuration) return RELAY_MERGE_FINAL;
    if (!body->n || request_code == REQUEST_QUERY_MESSAGE) {
        buf_put_slice(body, reply->body);
        return RELAY_MERGE_ADDED;
    }
    struct arena arena = ARENA_EMPTY;
    struct buf sum = BUF_EMPTY;
    err_t e = request_code == REQUEST_GET_TOPIC_STATS_INFO
                  ? merge_topic_stats(buf_slice(body), reply->body, &arena, &sum)
                  : merge_consume_stats(buf_slice(body), reply->body, &arena, &sum);
    enum relay_merge result = e ? RELAY_MERGE_FAILED : RELAY_MERGE_ADDED;
    err_drop(e, "the relay tells the client");
    arena_done(&arena);
    buf_done(body);
    *body = sum;
    return result;
}
