/* inbound.c: the engine of webhook definitions, and SEND_BY_TOKEN (README.md). */
#include "auth/explain.h"
#include "broker/bridges/bridges.h"
#include "broker/feature.h"
#include "broker/handlers.h"
#include "broker/quota/tenant.h"
#include "broker/webhooks/hook.h"
#include "codec/dedup.h"
#include "codec/route_layout.h"
#include "codec/stored/properties.h"

#include <stdlib.h>

struct hook {
    struct arena arena;
    struct slice name;
    struct hook_spec spec;
    err_t fault; /* Of a stored spec; the token is then unknown. */
    int64_t accepted_count, last_accepted_ms;
};

struct inbound {
    struct map by_name; /* It owns the hooks. */
    struct map by_hash;
};

/* --- definitions --- */

static void free_hook(void *ctx)
{
    struct hook *hook = ctx;
    arena_done(&hook->arena);
    err_free(hook->fault);
    free(hook);
}

static err_t check(struct broker *b, const struct call *call, struct slice name, struct slice text,
                   const struct bridge_definition *old)
{
    (void)old;
    struct arena arena = ARENA_EMPTY;
    struct hook_spec spec;
    err_t e = hook_spec_read(text, &arena, &spec);
    if (!e) e = bridges_require(b, call, slice_text(NULL), spec.topic, ACTION_PUB);
    const struct hook *same = e ? NULL : map_get(&feature_inbound(b)->by_hash, spec.token_hash);
    if (same && !slice_eq(same->name, name))
        e = err_new(ERR_INVALID, "another webhook has this token");
    arena_done(&arena);
    return e;
}

static void removed(struct broker *b, struct slice name)
{
    struct inbound *inbound = feature_inbound(b);
    struct hook *hook = map_remove(&inbound->by_name, name);
    if (!hook) return;
    if (!hook->fault && map_get(&inbound->by_hash, hook->spec.token_hash) == hook)
        map_remove(&inbound->by_hash, hook->spec.token_hash);
    free_hook(hook);
}

static void changed(struct broker *b, const struct bridge_definition *definition)
{
    struct inbound *inbound = feature_inbound(b);
    const struct hook *old = map_get(&inbound->by_name, definition->name);
    struct hook *hook = must_alloc(sizeof *hook);
    *hook = (struct hook){.arena = ARENA_EMPTY,
                          .accepted_count = old ? old->accepted_count : 0,
                          .last_accepted_ms = old ? old->last_accepted_ms : 0};
    hook->name = arena_copy(&hook->arena, definition->name);
    hook->fault =
        hook_spec_read(arena_copy(&hook->arena, definition->spec), &hook->arena, &hook->spec);
    removed(b, hook->name);
    map_put(&inbound->by_name, hook->name, hook);
    if (!hook->fault) map_put(&inbound->by_hash, hook->spec.token_hash, hook);
}

/* Returns why the webhook takes no call, or NULL. */
static err_t find_obstacle(const struct broker *b, const struct hook *hook)
{
    const struct bridge_definition *definition = bridges_find(b, BRIDGE_WEBHOOK, hook->name);
    if (hook->fault) return err_new(ERR_INVALID, "%s", err_text(hook->fault));
    if (definition->paused) return err_new(ERR_REFUSED, "it is paused");
    return bridges_check_owner(b, definition, slice_text(NULL), hook->spec.topic, ACTION_PUB);
}

static void write_status(struct broker *b, struct slice name, struct json_out *w)
{
    const struct hook *hook = map_get(&feature_inbound(b)->by_name, name);
    err_t obstacle = find_obstacle(b, hook);
    bool is_paused = bridges_find(b, BRIDGE_WEBHOOK, name)->paused;
    json_put_object(w);
    json_put_key(w, SLICE("state"));
    json_put_text(w, slice_text(is_paused ? "paused" : obstacle ? "blocked" : "running"));
    json_put_key(w, SLICE("reason"));
    json_put_text(w, slice_text(obstacle ? err_text(obstacle) : NULL));
    json_put_key(w, SLICE("accepted"));
    json_put_i64(w, hook->accepted_count);
    json_put_key(w, SLICE("lastAcceptedTimestamp"));
    if (hook->accepted_count)
        json_put_i64(w, hook->last_accepted_ms);
    else
        json_put_text(w, slice_text(NULL));
    json_put_object_end(w);
    err_free(obstacle);
}

static const struct bridge_engine engine = {check, changed, removed, write_status};

static err_t start(struct broker *b)
{
    bridges_set_engine(b, BRIDGE_WEBHOOK, &engine);
    return NULL;
}

static void stop(struct broker *b)
{
    struct inbound *inbound = feature_inbound(b);
    bridges_set_engine(b, BRIDGE_WEBHOOK, NULL);
    map_done(&inbound->by_hash);
    map_done_with(&inbound->by_name, free_hook);
    *inbound = (struct inbound){MAP_EMPTY, MAP_EMPTY};
}

const struct feature inbound_feature = {
    .leader_only = true, .state_bytes = sizeof(struct inbound), .start = start, .stop = stop};

/* --- SEND_BY_TOKEN --- */

static void on_stored(void *ctx, err_t e, const struct rpc_reply *reply)
{
    struct call *call = ctx;
    struct send_reply_header stored;
    if (!e && !reply->frame->code) e = header_decode(&send_reply_kind, reply->frame, &stored);
    if (e) {
        call_fail(call, e);
    } else if (reply->frame->code) {
        char *remark = must_dup(reply->frame->remark);
        call_reply(call, reply->frame->code, remark, NULL, NULL, SLICE(""));
        free(remark);
    } else {
        call_reply(call, RESPONSE_SUCCESS, NULL, &send_reply_kind, &stored, SLICE(""));
    }
}

/* Each webhook has its own keys, so that its caller cannot suppress the messages of others. */
static void put_dedup_id(const struct hook *hook, struct slice key, struct buf *properties)
{
    struct buf id = BUF_EMPTY;
    buf_printf(&id, "webhook %.*s %.*s", SLICE_ARG(hook->name), SLICE_ARG(key));
    properties_put(properties, SLICE(PROPERTY_DEDUP_ID), buf_slice(&id));
    buf_done(&id);
}

/* The caller has no login, so the webhook's owner pays. */
static void assign_tenant(struct broker *b, struct call *call, const struct hook *hook)
{
    struct buf client = BUF_EMPTY;
    buf_printf(&client, "webhook:%.*s", SLICE_ARG(hook->name));
    tenant_assign(b, call, bridges_find(b, BRIDGE_WEBHOOK, hook->name)->owner, buf_slice(&client));
    buf_done(&client);
}

/* The topic is its own default topic, so a webhook never creates it. */
static err_t store(struct broker *b, struct call *call, struct hook *hook,
                   const struct send_by_token_header *asked)
{
    struct buf properties = BUF_EMPTY, body = BUF_EMPTY;
    err_t e = hook_make_message(&hook->spec, asked, call->body, &properties, &body);
    if (e) return e;
    if (asked->dedup_id.n) put_dedup_id(hook, asked->dedup_id, &properties);
    struct send_header header = {.producer_group = SLICE("skylark_webhook"),
                                 .topic = asked->topic,
                                 .default_topic = asked->topic,
                                 .default_topic_queue_nums = 1,
                                 .queue_id = asked->queue_id,
                                 .born_timestamp = tasks_wall_ms(b->tasks),
                                 .properties = buf_slice(&properties)};
    header_state_layout(&header, send, asked->layout_version);
    struct rpc_request send = {REQUEST_SEND_MESSAGE_V2, &send_v2_kind,     &header,
                               buf_slice(&body),        .done = on_stored, .ctx = call};
    hook->accepted_count++;
    hook->last_accepted_ms = header.born_timestamp;
    assign_tenant(b, call, hook);
    call_nest(call, &send, broker_serve_admitted, b);
    buf_done(&properties);
    buf_done(&body);
    return NULL;
}

/* Returns NULL unless the token opens a webhook of this topic. */
static struct hook *find_hook(struct broker *b, const struct send_by_token_header *asked)
{
    uint8_t hash[HOOK_HASH_CHARS];
    hook_hash_token(asked->token, hash);
    struct hook *hook = map_get(&feature_inbound(b)->by_hash, slice_of(hash, sizeof hash));
    err_t obstacle = hook ? find_obstacle(b, hook) : NULL;
    bool is_open = hook && !obstacle && slice_eq(hook->spec.topic, asked->topic);
    err_free(obstacle);
    return is_open ? hook : NULL;
}

/* The caller has no login, so all refusals have one text. `webhook status` gives the reason. */
void handle_send_by_token(struct broker *b, struct call *call)
{
    struct send_by_token_header asked;
    err_t e = header_decode(&send_by_token_kind, call->frame, &asked);
    if (!e && (!feature_inbound(b) || b->stopping))
        e = err_new(ERR_NOT_AVAILABLE, "the broker is stopping, or is not the master");
    struct hook *hook = e ? NULL : find_hook(b, &asked);
    if (hook)
        e = store(b, call, hook, &asked);
    else if (!e)
        e = err_new(ERR_NO_PERMISSION, "webhook: the token is wrong, revoked or suspended");
    if (e) call_fail(call, e);
}
