#include "console/messaging/watch.h"

#include "auth/signer.h"
#include "codec/remoting/requests.h"

#include <stdlib.h>

/* Brokers notice late that the time of a waiting request is over. */
enum { SLACK_MS = 5000 };

struct watch {
    struct link_request request;
    struct messaging *messaging;
    struct signer *signer;
    struct buf key;
    struct list watchers;
};

static bool is_failure(const struct frame *reply)
{
    struct notification_reply_header header;
    if (!reply || reply->code) return true;
    err_t e = header_decode(&notification_reply_kind, reply, &header);
    bool has_failed = e || header.polling_full;
    err_drop(e, "the receive pops at intervals instead");
    return has_failed;
}

static void on_reply(struct link_request *request, err_t e, const struct frame *reply)
{
    struct watch *watch = LIST_OWNER(request, struct watch, request);
    bool has_failed = is_failure(reply);
    err_drop(e, "the receive pops at intervals instead");
    map_remove(&watch->messaging->watches, buf_slice(&watch->key));
    for (struct list_node *node; (node = list_first(&watch->watchers));) {
        struct watcher *watcher = LIST_OWNER(node, struct watcher, node);
        list_remove(node);
        watcher->wake(watcher, has_failed);
    }
    signer_free(watch->signer);
    buf_done(&watch->key);
    free(watch);
}

/* A born time of 0 lets the broker use its own clock. */
static void ask(struct watch *watch, struct slice address, const struct pop_header *pop)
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
    links_send(&watch->messaging->links, address, &watch->request,
               (struct rpc_request){REQUEST_NOTIFICATION, &notification_kind, &header,
                                    .timeout_ms = WATCH_MS + SLACK_MS});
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

void watch_join(struct messaging *messaging, struct slice address, const struct pop_header *pop,
                const struct admin_credentials *credentials, struct watcher *watcher)
{
    struct buf key = make_key(address, pop, credentials->access_key);
    struct watch *watch = map_get(&messaging->watches, buf_slice(&key));
    if (watch || messaging->watches.count >= WATCHES_MAX) {
        buf_done(&key);
        if (watch)
            list_add(&watch->watchers, &watcher->node);
        else
            watcher->wake(watcher, true);
        return;
    }
    struct signer *signer = exchange_signer_of(credentials);
    watch = must_alloc(sizeof *watch);
    *watch = (struct watch){{signer, on_reply}, messaging, signer, key};
    list_init(&watch->watchers);
    list_add(&watch->watchers, &watcher->node);
    map_put(&messaging->watches, buf_slice(&key), watch);
    ask(watch, address, pop);
}
