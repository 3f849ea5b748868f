#include "proxy/routing/client_routes.h"

#include "base/log.h"
#include "codec/remoting/requests.h"
#include "proxy/routing/zone.h"
#include "refusals/refusals.h"
#include "rpc/reply_parts.h"

#include <stdio.h>
#include <stdlib.h>

/* Longer than a name server holds a route, and shorter than the clients' timeout. */
enum { TIMEOUT_MS = 2500 };

struct route_lookup {
    struct client_routes *routes;
    struct frame *request;
    struct origin origin;
    struct principal principal;
    char *access;
    enum json_style style;
};

static void send_route(const struct route_lookup *lookup, struct topic_route route)
{
    const struct client_routes *routes = lookup->routes;
    struct slice zone = frame_get(lookup->request, SLICE("__ZONE_NAME"));
    if (zone.p && slice_eq(frame_get(lookup->request, SLICE("__ZONE_MODE")), SLICE("true"))) {
        char *name = must_dup(zone);
        route_keep_zone(&route, name);
        free(name);
    }
    routes->change(routes->ctx, &route, lookup->access);
    struct buf body = BUF_EMPTY;
    bean_encode(&topic_route_bean, &route, lookup->style, &body);
    rpc_relay_answer(routes->relay, lookup->origin.connection_id, lookup->request, RESPONSE_SUCCESS,
                     "", buf_slice(&body));
    buf_done(&body);
}

static void send_failure(const struct route_lookup *lookup, err_t e)
{
    const struct client_routes *routes = lookup->routes;
    bool is_unknown = err_code(e) == ERR_TOPIC_NOT_FOUND;
    if (err_code(e) == ERR_BODY) log_warn("proxy.route_unread why=\"%s\"", err_text(e));
    struct call_refusal refusal = {
        .tasks = rpc_tasks(routes->name_servers->connector.loop),
        .request_code = lookup->request->code,
        .frame = lookup->request,
        .origin = &lookup->origin,
        .principal = &lookup->principal,
        .is_from_tool = lookup->request->flag & FRAME_FLAG_ACCEPTS_PARTS,
        .code = is_unknown ? RESPONSE_TOPIC_NOT_EXIST : RESPONSE_SYSTEM_ERROR,
        .reason = slice_text(err_text(e)),
    };
    refusals_note_reply(routes->guard, &refusal);
    rpc_relay_answer(routes->relay, lookup->origin.connection_id, lookup->request, refusal.code,
                     err_text(e), SLICE(""));
}

static void on_view(void *ctx, err_t e, const struct cluster_view *view)
{
    struct route_lookup *lookup = ctx;
    if (e)
        send_failure(lookup, e);
    else
        send_route(lookup, view->route);
    err_free(e);
    lookup->routes->lookups--;
    free(lookup->access);
    free(lookup->request);
    free(lookup);
}

static err_t check_request(const struct client_routes *routes, const struct frame *request,
                           struct route_header *out)
{
    if (routes->lookups == CLIENT_ROUTE_LOOKUPS_MAX)
        return err_new(ERR_BUSY, "%d route requests wait for the name servers; retry later",
                       CLIENT_ROUTE_LOOKUPS_MAX);
    if (frame_copy_bytes(request) > sizeof *request + CLIENT_ROUTE_REQUEST_BYTES_MAX)
        return err_new(ERR_INVALID, "the fields of a route request exceed %d bytes",
                       CLIENT_ROUTE_REQUEST_BYTES_MAX);
    return header_decode(&route_kind, request, out);
}

void client_routes_find(struct client_routes *routes, const struct frame *request,
                        const char *access, struct relay_choice *choice)
{
    struct route_header header = {0};
    err_t e = check_request(routes, request, &header);
    if (e) {
        choice->code = err_response(e);
        snprintf(choice->remark, sizeof choice->remark, "%s", err_text(e));
        err_free(e);
        return;
    }
    bool is_strict = request->version >= VERSION_4_9_4 || header.accept_standard_json_only;
    struct route_lookup *lookup = must_alloc(sizeof *lookup);
    *lookup = (struct route_lookup){
        .routes = routes,
        .request = frame_copy(request),
        .origin = {choice->origin->source, .connection_id = choice->origin->connection_id},
        .principal = choice->principal,
        .access = must_strdup(access),
        .style = is_strict ? JSON_STRICT : JSON_RAW,
    };
    routes->lookups++;
    rpc_relay_defer(routes->relay, choice, request);
    name_servers_find_route_for(routes->name_servers, header.topic, request->language, TIMEOUT_MS,
                                on_view, lookup);
}
