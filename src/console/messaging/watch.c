#include "console/messaging/watch.h"

#include "auth/signer.h"
#include "codec/remoting/requests.h"
#include "http/capacity.h"

#include <stdlib.h>

/* Brokers notice late that the time of a waiting request is over. */
enum { SLACK_MS = 5000, WAKE_MAX = 64 };

struct watch {
    struct link_request request;
    struct messaging *messaging;
    struct signer *signer;
    struct buf key;
    struct list watchers;
    char *address;
    struct notification_header *header;
    struct pool_claim claim;
    size_t wake_count; /* For the next "yes". */
};

enum answer { ANSWER_NO, ANSWER_YES, ANSWER_FAILED };

static enum answer read_answer(const struct frame *reply)
{
    struct notification_reply_header header;
    if (!reply || reply->code) return ANSWER_FAILED;
    err_t e = header_decode(&notification_reply_kind, reply, &header);
    enum answer answer = e || header.polling_full ? ANSWER_FAILED
                         : header.has_msg         ? ANSWER_YES
                                                  : ANSWER_NO;
    err_drop(e, "the receive pops at intervals instead");
    return answer;
}

static void free_watch(struct watch *watch)
{
    map_remove(&watch->messaging->watches, buf_slice(&watch->key));
    pool_claim_release(&watch->claim);
    signer_free(watch->signer);
    buf_done(&watch->key);
    free(watch->address);
    free(watch->header);
    free(watch);
}

static void ask(struct watch *watch)
{
    links_send(&watch->messaging->links, slice_text(watch->address), &watch->request,
               (struct rpc_request){REQUEST_NOTIFICATION, &notification_kind, watch->header,
                                    .timeout_ms = WATCH_MS + SLACK_MS});
}

/* Even "no" wakes one receive, whose pop finds what a notification may have missed. */
static void on_reply(struct link_request *request, err_t e, const struct frame *reply)
{
    struct watch *watch = LIST_OWNER(request, struct watch, request);
    enum answer answer = read_answer(reply);
    err_drop(e, "the receive pops at intervals instead");
    size_t count = answer == ANSWER_FAILED ? SIZE_MAX
                   : answer == ANSWER_YES  ? watch->wake_count
                                           : 1;
    for (struct list_node *node; count && (node = list_first(&watch->watchers)); count--) {
        struct watcher *watcher = LIST_OWNER(node, struct watcher, node);
        list_remove(node);
        watcher->wake(watcher, answer == ANSWER_FAILED);
    }
    if (answer == ANSWER_YES && watch->wake_count < WAKE_MAX) watch->wake_count *= 2;
    if (list_empty(&watch->watchers))
        free_watch(watch);
    else
        ask(watch);
}

/* A born time of 0 lets the broker use its own clock. */
static struct notification_header *new_header(const struct pop_header *pop)
{
    struct notification_header header = {.consumer_group = pop->consumer_group,
                                         .topic = pop->topic,
                                         .queue_id = pop->queue_id,
                                         .poll_time = WATCH_MS,
                                         .exp_type = pop->exp_type,
                                         .exp = pop->exp,
                                         .order = pop->order,
                                         .group_order = pop->group_order};
    header_set(&header, notification, order);
    if (header.group_order) header_set(&header, notification, group_order);
    return header_copy(&notification_kind, &header);
}

static struct buf make_key(struct slice address, const struct pop_header *pop, const char *user)
{
    struct buf key = BUF_EMPTY;
    const struct slice parts[] = {address,    slice_text(user), pop->consumer_group,
                                  pop->topic, pop->exp_type,    pop->exp};
    for (size_t i = 0; i < sizeof parts / sizeof *parts; i++) {
        buf_put_counted(&key, parts[i]);
    }
    buf_put_u8(&key, pop->order);
    return key;
}

void watch_join(struct exchange *exchange, struct slice address, const struct pop_header *pop,
                const struct admin_credentials *credentials, struct watcher *watcher)
{
    struct messaging *messaging = exchange->messaging;
    struct slice user = pool_claim_user(&exchange->claim);
    int64_t most = WATCHES_MAX + 2 * http_extra_capacity(exchange->http);
    struct buf key = make_key(address, pop, credentials->access_key);
    struct watch *watch = map_get(&messaging->watches, buf_slice(&key));
    if (watch) watch->wake_count = 1; /* The receive has just found nothing. */
    if (watch ||
        !pool_admits(&messaging->watch_pool, user, 1, most - (int64_t)messaging->watches.count)) {
        buf_done(&key);
        if (watch)
            list_add(&watch->watchers, &watcher->node);
        else
            watcher->wake(watcher, true);
        return;
    }
    struct signer *signer = exchange_signer_of(credentials);
    watch = must_alloc(sizeof *watch);
    *watch = (struct watch){
        {signer, on_reply},        messaging,      signer, key, .address = must_dup(address),
        .header = new_header(pop), .wake_count = 1};
    pool_claim_set(&watch->claim, &messaging->watch_pool, user, 1);
    list_init(&watch->watchers);
    list_add(&watch->watchers, &watcher->node);
    map_put(&messaging->watches, buf_slice(&key), watch);
    ask(watch);
}
