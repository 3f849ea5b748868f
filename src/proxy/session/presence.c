#include "proxy/session/presence.h"

#include "base/log.h"
#include "codec/body/body_connection.h"
#include "codec/remoting/requests.h"
#include "meta/exclusions.h"
#include "proxy/access/client_key.h"
#include "proxy/state.h"

enum {
    SCAN_MS = 1000,
    UNLIST_S = 3, /* The brokers then hear that this proxy has lost the client. */
    KILLED_S = 5,
    FROZEN_S = 35,
    EXCLUDED_S = 10,
    EXCLUDED_FIFO_S = 60,
    LOOKUP_MS = 1000,
    RELEASED_PER_SCAN = 256, /* Clients. */
};

static void release_messages(struct proxy *proxy, struct client *client, const char *why)
{
    log_info("client.messages_released id=\"%s\" messages=%lld why=\"%s\"", client->id,
             (long long)client->held, why);
    handles_give_back(&proxy->handles, client);
}

/* --- a client that may have gone to another proxy --- */

static bool lists_client(struct request *request, const struct frame *reply)
{
    struct consumer_connections list;
    if (reply->code != RESPONSE_SUCCESS) return false;
    err_t e = bean_decode(&consumer_connections_bean, reply->body, &request->arena,
                          "consumer connections", &list);
    if (e) {
        err_drop(e, "the client counts as gone");
        return false;
    }
    struct slice id = client_key_id(request->proxy, request->client_id);
    for (size_t i = 0; i < list.connections.count; i++)
        if (slice_eq(list.connections.items[i].client_id, id)) return true;
    return false;
}

static void on_connections(void *ctx, err_t e, const struct rpc_reply *reply)
{
    struct request *request = ctx;
    struct proxy *proxy = request->proxy;
    struct client *client = clients_find(&proxy->clients, request->client_id);
    if (client && client->presence.cut_s >= KILLED_S && !proxy->leaving && !proxy->ending) {
        client->presence.has_moved = !e && lists_client(request, reply->frame);
        if (!client->presence.has_moved) release_messages(proxy, client, "its connection ended");
    }
    err_drop(e, "the other brokers can still take their messages back");
    request_free(request);
}

/* A client that has reconnected to another proxy finishes its messages there. */
static void release_unless_moved(struct proxy *proxy, struct client *client)
{
    struct broker_peer *broker = handles_first_broker(&proxy->handles, client);
    if (!broker) return;
    struct consumer_connections_header header = {.consumer_group = slice_text(client->group)};
    struct rpc_request lookup = {
        .code = REQUEST_GET_CONSUMER_CONNECTION_LIST,
        .kind = &consumer_connections_kind,
        .header = &header,
        .timeout_ms = LOOKUP_MS,
        .done = on_connections,
        .ctx = request_new(proxy, NULL, NULL, slice_text(client->id)),
    };
    broker_request(broker, &lookup);
}

/* --- an excluded client --- */

bool presence_is_excluded(const struct proxy *proxy, const struct group_facts *group,
                          struct slice client_key)
{
    return group && exclusions_have(&group->config, client_key_id(proxy, client_key));
}

/* A hung client makes no receive that a broker could refuse, so the proxy asks for the group. */
static bool has_outlasted_exclusion(struct proxy *proxy, struct client *client)
{
    const struct group_facts *group = NULL;
    if (client->group && handles_oldest_ms(&proxy->handles, client) >= EXCLUSION_CHECK_MS)
        group = facts_renew_group(&proxy->facts, slice_text(client->group), EXCLUSION_CHECK_MS);
    if (!group || !presence_is_excluded(proxy, group, slice_text(client->id))) {
        client->presence.excluded_s = 0;
        return false;
    }
    return ++client->presence.excluded_s >
           (group->config.consume_orderly ? EXCLUDED_FIFO_S : EXCLUDED_S);
}

/* --- the scan --- */

/* Returns whether the client was found absent. */
static bool check_client(struct proxy *proxy, struct client *client, bool may_release)
{
    struct presence *presence = &client->presence;
    if (has_outlasted_exclusion(proxy, client) && may_release) {
        presence->excluded_s = 0;
        release_messages(proxy, client, "its group excludes it");
        return true;
    }
    if (!client->held || presence->has_moved || handles_are_spread(proxy, client)) return false;
    presence->is_frozen = ++presence->silent_s >= FROZEN_S;
    if (presence->is_cut && !client->stream && list_empty(&client->polls)) presence->cut_s++;
    if (presence->cut_s == UNLIST_S) questions_changed(&proxy->questions);
    if (!may_release) return false;
    if (presence->cut_s >= KILLED_S && client->group)
        release_unless_moved(proxy, client);
    else if (presence->is_frozen)
        release_messages(proxy, client, "it has made no call for 35 s");
    else
        return false;
    return true;
}

static void scan(void *ctx)
{
    struct proxy *proxy = ctx;
    if (proxy->leaving || !proxy->handles.by_key.count) return;
    int released = 0;
    struct map_entry *entry;
    for (size_t at = 0; (entry = map_next(&proxy->clients.by_id, &at));)
        released += check_client(proxy, entry->value, released < RELEASED_PER_SCAN);
    presence_watch(proxy);
}

void presence_watch(struct proxy *proxy)
{
    if (proxy->presence_scan.armed) return;
    timer_init(&proxy->presence_scan, scan, proxy);
    timer_start(proxy->tasks, &proxy->presence_scan, SCAN_MS);
}
