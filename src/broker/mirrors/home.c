/* The store ids of this cluster's brokers, by which a mirror knows a message that has been here. */
#include "broker/mirrors/mirrors.h"

#include "broker/cluster_client.h"
#include "broker/definitions/definitions.h"

#include <stdlib.h>

enum { REFRESH_MS = 30000, RETRY_MS = 1000, SIBLINGS_MAX = 1024, STRANGERS_MAX = 4096 };

struct sibling_request {
    struct mirrors *mirrors;
    char *name;
};

bool home_has_id(const struct mirrors *mirrors, struct slice id)
{
    const struct map_entry *entry;
    if (id.n != STORE_ID_BYTES) return false;
    for (size_t at = 0; (entry = map_next(&mirrors->siblings, &at));) {
        if (slice_eq(id, slice_text(entry->value))) return true;
    }
    return slice_eq(id, slice_text(mirrors->store_id));
}

bool home_lacks_id(const struct mirrors *mirrors, struct slice broker)
{
    const struct map_entry *entry;
    for (size_t at = 0; (entry = map_next(&mirrors->siblings, &at));) {
        const char *id = entry->value;
        if (!id[0] && (!broker.n || slice_eq(broker, entry->key))) return true;
    }
    return !mirrors->has_listed_siblings;
}

int64_t home_await_listing(struct mirrors *mirrors, struct slice id)
{
    int64_t now_ms = tasks_mono_ms(mirrors->broker->tasks);
    if (!store_id_is_valid(id) || !broker_name_servers(mirrors->broker)->count) return -1;
    int64_t *seen_ms = map_get(&mirrors->strangers, id);
    if (!seen_ms) {
        if (mirrors->strangers.count == STRANGERS_MAX) map_done_with(&mirrors->strangers, free);
        seen_ms = must_alloc(sizeof *seen_ms);
        *seen_ms = now_ms;
        map_put(&mirrors->strangers, id, seen_ms);
    }
    if (mirrors->listed_ms > *seen_ms) return -1;
    mirrors->siblings_due_ms = now_ms;
    return now_ms - *seen_ms;
}

static void end_request(struct mirrors *mirrors)
{
    if (--mirrors->sibling_requests) return;
    mirrors->siblings_due_ms = tasks_mono_ms(mirrors->broker->tasks) +
                               (home_lacks_id(mirrors, SLICE("")) ? RETRY_MS : REFRESH_MS);
}

static void on_id(void *ctx, err_t e, const struct rpc_reply *reply)
{
    struct sibling_request *request = ctx;
    struct mirrors *mirrors = request->mirrors;
    struct slice name = slice_text(request->name);
    e = source_reply_error(e, reply);
    struct slice id = e ? SLICE(STORE_ID_NONE) : reply->frame->body;
    bool is_answer = e ? err_code(e) == ERR_NOT_SUPPORTED : store_id_is_valid(id);
    if (is_answer && !slice_eq(id, slice_text(map_get(&mirrors->siblings, name)))) {
        free(map_put(&mirrors->siblings, name, must_dup(id)));
        if (!mirrors->broker->stopping) saver_mark(&mirrors->saver);
    }
    err_drop(e, "the broker is asked again");
    end_request(mirrors);
    free(request->name);
    free(request);
}

static void ask_sibling(struct mirrors *mirrors, struct slice name)
{
    struct broker *b = mirrors->broker;
    if (!name.n || slice_eq(name, slice_text(b->cfg->broker.name))) return;
    if (!map_get(&mirrors->siblings, name)) {
        if (mirrors->siblings.count == SIBLINGS_MAX) return;
        map_put(&mirrors->siblings, name, must_strdup(""));
    }
    struct sibling_request *request = must_alloc(sizeof *request);
    *request = (struct sibling_request){mirrors, must_dup(name)};
    mirrors->sibling_requests++;
    broker_ask_sibling(
        b, name,
        &(struct rpc_request){.code = REQUEST_GET_STORE_ID, .done = on_id, .ctx = request});
}

/* A broker that has left without ever answering must not hold the mirrors back. */
static void forget_unanswered(struct mirrors *mirrors)
{
    const struct map_entry *entry;
    for (size_t at = 0; (entry = map_next(&mirrors->siblings, &at));) {
        const char *id = entry->value;
        if (!id[0]) free(map_remove(&mirrors->siblings, entry->key));
    }
}

/* A group that is down is missing from the name servers' list. */
static void ask_if_unlisted(void *ctx, struct slice name)
{
    struct mirrors *mirrors = ctx;
    if (!map_get(&mirrors->siblings, name)) ask_sibling(mirrors, name);
}

static void ask_targets(struct mirrors *mirrors)
{
    const struct map_entry *entry;
    for (size_t at = 0; (entry = map_next(&mirrors->all, &at));) {
        const struct mirror_names *targets = &((struct mirror *)entry->value)->spec.targets;
        for (size_t i = 0; i < targets->count; i++)
            ask_if_unlisted(mirrors, targets->items[i]);
    }
}

static void on_cluster(void *ctx, err_t e, const struct cluster_view *view)
{
    struct mirrors *mirrors = ctx;
    if (!e) {
        forget_unanswered(mirrors);
        for (size_t i = 0; i < view->route.brokers.count; i++) {
            const struct route_broker *broker = &view->route.brokers.items[i];
            if (!slice_eq(broker->cluster, mirrors->broker->cluster)) continue;
            ask_sibling(mirrors, broker->name);
        }
        ask_targets(mirrors);
        definitions_each_member(mirrors->broker, ask_if_unlisted, mirrors);
        mirrors->listed_ms = mirrors->listing_ms;
        mirrors->has_listed_siblings = true;
    }
    err_drop(e, "the name server is asked again");
    end_request(mirrors);
}

void home_refresh(struct mirrors *mirrors)
{
    struct broker *b = mirrors->broker;
    if (mirrors->sibling_requests || tasks_mono_ms(b->tasks) < mirrors->siblings_due_ms) return;
    if (!broker_name_servers(b)->count) {
        /* A broker without a name server is a cluster of its own. */
        if (!slice_text(b->cfg->broker.namesrv_addr).n) mirrors->has_listed_siblings = true;
        return;
    }
    mirrors->sibling_requests++;
    mirrors->listing_ms = tasks_mono_ms(b->tasks);
    name_servers_list_brokers(broker_name_servers(b), SOURCE_TIMEOUT_MS, on_cluster, mirrors);
}
