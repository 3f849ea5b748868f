/* Gives the messages of a killed, frozen or excluded push consumer to the others.
 *
 * The problem: the proxy renews the invisible time of each message that a push consumer holds. If
 * that consumer is killed, for example, no other gets its messages until the proxy forgets it. But
 * a message that is taken from a consumer at work is consumed twice.
 *
 * The rule: a consumer counts as killed if its calls were cut off, and it has made no other for
 * 5 s; the SDKs reconnect after 1 s. It counts as frozen after 35 s without a call; the SDKs send a
 * heartbeat every 10 s, or every 30 s (Rust). The client itself stays known, and goes on if it
 * returns. A consumer that its group excludes (`group exclude`) gets 10 s to finish what it holds.
 * In a FIFO group it gets 60 s, as long as the lock of an orderly pull consumer lasts. */
#include "proxy/session/presence.h"

#include "base/log.h"
#include "codec/body/body_connection.h"
#include "codec/remoting/requests.h"
#include "meta/exclusions.h"
#include "proxy/access/client_key.h"
#include "proxy/state.h"

#include <assert.h>

enum {
    SCAN_MS = 1000,
    UNLIST_S = 3,
    KILLED_S = 5,
    FROZEN_S = 35,
    EXCLUDED_S = 10,
    EXCLUDED_FIFO_S = 60,
    LOOKUP_MS = 1000,
    RELEASED_PER_SCAN = 256, /* Clients. */
};

struct presence_verdict presence_tick(struct presence *presence, const struct presence_facts *facts)
{
    struct presence_verdict verdict = {PRESENCE_KEEP};
    /* A consumer whose listener hangs still sends heartbeats, so only an operator can tell. */
    presence->excluded_s = facts->is_excluded ? presence->excluded_s + 1 : 0;
    int grace_s = facts->is_fifo ? EXCLUDED_FIFO_S : EXCLUDED_S;
    if (presence->excluded_s > grace_s && facts->may_release) {
        presence->excluded_s = 0;
        return (struct presence_verdict){PRESENCE_RELEASE_EXCLUDED};
    }
    if (!facts->holds_messages) return verdict;
    /* A client that calls other proxies can be silent here while it works. */
    if (presence->has_moved || facts->is_spread) return verdict;
    presence->is_frozen = ++presence->silent_s >= FROZEN_S;
    /* A client that has cancelled one call and keeps another open is alive. */
    if (presence->is_cut && !facts->has_open_call) presence->cut_s++;
    verdict.unlists = presence->cut_s == UNLIST_S;
    if (!facts->may_release) return verdict;
    /* The connections of a killed process close. Those of a frozen one stay open. */
    if (presence->cut_s >= KILLED_S && facts->has_group)
        verdict.action = PRESENCE_RELEASE_UNLESS_MOVED;
    else if (presence->is_frozen)
        verdict.action = PRESENCE_RELEASE_FROZEN;
    return verdict;
}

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
static const struct group_facts *find_group(struct proxy *proxy, const struct client *client)
{
    if (!client->group || handles_oldest_ms(&proxy->handles, client) < EXCLUSION_CHECK_MS)
        return NULL;
    return facts_renew_group(&proxy->facts, slice_text(client->group), EXCLUSION_CHECK_MS);
}

/* --- the scan --- */

/* Returns whether the client was found absent. */
static bool check_client(struct proxy *proxy, struct client *client, bool may_release)
{
    const struct group_facts *group = find_group(proxy, client);
    struct presence_facts facts = {
        .is_excluded = presence_is_excluded(proxy, group, slice_text(client->id)),
        .is_fifo = group && group->config.consume_orderly,
        .holds_messages = client->held,
        .is_spread = handles_are_spread(proxy, client),
        .has_open_call = client->stream || !list_empty(&client->polls),
        .has_group = client->group,
        .may_release = may_release,
    };
    struct presence_verdict verdict = presence_tick(&client->presence, &facts);
    /* Only an operator takes the messages of a client that works through another proxy. */
    bool works_elsewhere = client->presence.has_moved || facts.is_spread;
    assert(verdict.action == PRESENCE_KEEP || facts.is_excluded || !works_elsewhere);
    if (verdict.unlists) questions_changed(&proxy->questions);
    if (verdict.action == PRESENCE_RELEASE_EXCLUDED)
        release_messages(proxy, client, "its group excludes it");
    else if (verdict.action == PRESENCE_RELEASE_UNLESS_MOVED)
        release_unless_moved(proxy, client);
    else if (verdict.action == PRESENCE_RELEASE_FROZEN)
        release_messages(proxy, client, "it has made no call for 35 s");
    return verdict.action != PRESENCE_KEEP;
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
