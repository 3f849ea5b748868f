#include "proxy/access/review.h"

#include "auth/guard.h"

#define REVOKED_TEXT SLICE("the user was disabled or deleted, or has a new password")
#define LOST_RIGHT_TEXT SLICE("the user no longer has permission for this topic or group")

static err_t require_quietly(void *request, const struct need *need)
{
    const struct request *r = request;
    bool is_allowed = guard_allows(r->proxy->access.guard, &r->principal, need);
    return is_allowed ? NULL : err_new(ERR_NO_PERMISSION, NULL);
}

static bool can_wait_for_messages(const struct request *r)
{
    if (!r->call || !r->in) return false;
    return r->rpc->handle == serve_receive_message || r->rpc->handle == serve_pull_message;
}

static void review_request(struct request *r)
{
    if (guard_is_revoked(r->proxy->access.guard, &r->principal)) {
        request_interrupt(r, V2_CODE_UNAUTHORIZED, REVOKED_TEXT);
        return;
    }
    err_t e = access_authorizes(r->proxy, r->rpc) ? r->rpc->rule(r, require_quietly) : NULL;
    if (!e) return;
    err_drop(e, "the status says why the call ends");
    request_interrupt(r, V2_CODE_UNAUTHORIZED, LOST_RIGHT_TEXT);
}

/* The end of one request can end others, so no pointer to the next one is kept. */
static void review_requests(struct proxy *proxy)
{
    struct list due;
    list_move(&proxy->requests, &due);
    while (!list_empty(&due)) {
        struct request *r = LIST_OWNER(list_first(&due), struct request, node);
        list_remove(&r->node);
        list_add(&proxy->requests, &r->node);
        if (can_wait_for_messages(r)) review_request(r);
    }
}

bool review_stream(struct proxy *proxy, struct stream_of_client *stream)
{
    const struct proxy_access *access = &proxy->access;
    if (!access->is_enforced || !guard_is_revoked(access->guard, &stream->principal)) return false;
    telemetry_refuse(proxy, stream, V2_CODE_UNAUTHORIZED, REVOKED_TEXT);
    return true;
}

static void review_streams(struct proxy *proxy)
{
    LIST_EACH(&proxy->clients.streams, node) {
        review_stream(proxy, LIST_OWNER(node, struct stream_of_client, node));
    }
}

static bool has_lost_group(const struct proxy *proxy, const struct client *client)
{
    if (!client->group || !access_authorizes(proxy, &telemetry_row)) return false;
    struct need need = {
        .type = RESOURCE_GROUP,
        .name = slice_text(client->group),
        .actions = ACTION_SUB,
    };
    return !guard_allows(proxy->access.guard, &client->principal, &need);
}

static void review_clients(struct proxy *proxy)
{
    struct map_entry *entry;
    for (size_t at = 0; (entry = map_next(&proxy->clients.by_id, &at));) {
        struct client *client = entry->value;
        bool is_revoked = guard_is_revoked(proxy->access.guard, &client->principal);
        if (!is_revoked && !has_lost_group(proxy, client)) continue;
        if (client->stream) {
            telemetry_refuse(proxy, client->stream, V2_CODE_UNAUTHORIZED, LOST_RIGHT_TEXT);
        }
        clients_remove(&proxy->clients, client);
    }
}

void review_calls_and_clients(struct proxy *proxy)
{
    review_requests(proxy);
    review_streams(proxy);
    review_clients(proxy);
}
