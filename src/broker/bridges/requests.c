/* requests.c: PUT_BRIDGE, DELETE_BRIDGE and GET_BRIDGES (docs/internals/protocol/bridges.md). */
#include "broker/bridges/bridge_kind.h"

#include "auth/guard.h"
#include "base/log.h"
#include "broker/accounts/access.h"
#include "broker/feature.h"
#include "broker/handlers.h"
#include "broker/replicated/replicated.h"
#include "codec/body/body_definitions.h"
#include "codec/remoting/requests.h"
#include "rpc/reply.h"

#include <stdlib.h>

/* A PUT_BRIDGE or DELETE_BRIDGE until it is answered. */
struct bridge_change {
    struct call *call;
    struct frame *frame;             /* A copy, from which the header borrows. */
    struct put_bridge_header header; /* A deletion has only a kind and a name. */
    enum bridge_kind kind;
    bool may_repeat; /* The tool asks each broker of a managed cluster. */
};

/* A definition that a request is building, with the texts that it points to. */
struct draft {
    struct bridge_definition definition;
    struct buf spec, secret_versions;
    char address[ADDR_TEXT_MAX];
};

/* A caller who could not change any definition of the kind is refused instead. */
static err_t not_found(struct broker *b, const struct call *call, enum bridge_kind kind,
                       struct slice name)
{
    err_t e = bridges_require_change(b, call, NULL, &(struct bridge_definition){.kind = kind});
    if (e) return e;
    return err_new(ERR_NOT_FOUND, "there is no %s %.*s", bridge_kind_name(kind), SLICE_ARG(name));
}

static err_t read_target(const struct broker *b, struct slice kind_name, struct slice name,
                         enum bridge_kind *out)
{
    err_t e = bridge_kind_parse(kind_name, out);
    if (!e) e = bridge_check_name(*out, name);
    if (e) return e;
    if (b->first_role.kind == BROKER_SLAVE)
        return err_new(
            ERR_NO_PERMISSION,
            "this broker is a slave, which copies its %ss from its master; ask the master",
            bridge_kind_name(*out));
    if (b->stopping) return err_new(ERR_NOT_AVAILABLE, "the broker is stopping");
    return replicated_check_change(b);
}

static void set_owner(const struct broker *b, const struct call *call, struct draft *draft)
{
    struct bridge_definition *d = &draft->definition;
    d->owner = b->guard ? guard_user_name(b->guard, &call->principal) : SLICE("");
    d->owner_address = SLICE("");
    if (d->owner.n)
        d->owner_address = slice_text(addr_format_ip(&call->principal.source, draft->address));
}

static err_t draft_spec(struct broker *b, const struct bridge_change *change,
                        struct slice change_id, const struct bridge_definition *old,
                        struct draft *draft)
{
    struct bridge_definition *d = &draft->definition;
    const struct bridge_engine *engine = feature_bridges(b)->engines[d->kind];
    const struct call *call = change->call;
    struct slice patch = change->frame->body, base = old ? old->spec : SLICE("");
    err_t e = bridge_spec_merge(base, patch, &draft->spec);
    if (e) return e;
    d->spec = buf_slice(&draft->spec);
    e = bridges_require_change(b, call, old, d);
    if (!e) e = bridge_spec_check_secrets(base, patch, d->spec);
    if (e) return e;
    if (!engine)
        return err_new(ERR_NOT_AVAILABLE, "this broker runs no %ss now", bridge_kind_name(d->kind));
    e = engine->check(b, call, d->name, d->spec, old);
    if (!e) e = bridges_check_room(b, d);
    if (e) return e;
    bridge_spec_stamp_secrets(d->secret_versions, patch, change_id, &draft->secret_versions);
    d->secret_versions = buf_slice(&draft->secret_versions);
    set_owner(b, call, draft);
    return NULL;
}

/* Rules and mirrors start at the time of their creation, so a repaired copy must keep that time. */
static err_t read_creation_time(const struct frame *frame, struct bridge_definition *d)
{
    struct slice text = frame_get(frame, SLICE("createdMs"));
    int64_t created_ms;
    if (!text.p) return NULL;
    if (!slice_to_i64(text, &created_ms) || created_ms < 0)
        return err_new(ERR_INVALID, "createdMs must be a time in milliseconds since 1970");
    if (created_ms < d->created_ms) d->created_ms = created_ms;
    return NULL;
}

static err_t draft_existing(struct broker *b, const struct bridge_change *change,
                            const struct bridge_definition *old, struct draft *draft)
{
    if (change->may_repeat) {
        err_t e = bridges_require_change(b, change->call, old, NULL);
        if (!e) e = bridge_spec_merge(SLICE(""), change->frame->body, &draft->spec);
        draft->definition = *old;
        if (e || slice_eq(buf_slice(&draft->spec), old->spec)) return e;
    }
    return err_new(ERR_EXISTS, "%s %.*s exists already", bridge_kind_name(old->kind),
                   SLICE_ARG(old->name));
}

static err_t draft_change(struct broker *b, const struct bridge_change *change,
                          const struct bridge_definition *old, struct draft *draft)
{
    struct bridge_definition *d = &draft->definition;
    const struct call *call = change->call;
    const struct put_bridge_header *h = &change->header;
    struct slice change_id = h->change_id.p ? h->change_id : SLICE("");
    int64_t now_ms = tasks_wall_ms(b->tasks);
    bool pauses = slice_eq(h->action, SLICE("pause"));
    if (change_id.n && !bridge_name_is_valid(change_id))
        return err_new(ERR_INVALID, "changeId must have the form of a name");
    if (slice_eq(h->action, SLICE("create"))) {
        if (old) return draft_existing(b, change, old, draft);
        d->name = h->name;
        d->paused = h->paused;
        d->created_ms = d->updated_ms = d->switched_ms = now_ms;
        err_t e = read_creation_time(change->frame, d);
        return e ? e : draft_spec(b, change, change_id, NULL, draft);
    }
    if (!old) return not_found(b, call, d->kind, h->name);
    *d = *old;
    if (slice_eq(h->action, SLICE("update"))) {
        d->updated_ms = now_ms;
        if (header_has(h, put_bridge, paused)) d->paused = h->paused;
        return draft_spec(b, change, change_id, old, draft);
    }
    if (!pauses && !slice_eq(h->action, SLICE("resume")))
        return err_new(ERR_INVALID, "the action must be create, update, pause or resume");
    d->paused = pauses;
    d->switched_ms = now_ms;
    return bridges_require_change(b, call, old, NULL);
}

static err_t edit_put(struct broker *b, void *ctx, struct spec_edit *edit)
{
    const struct bridge_change *change = ctx;
    struct draft draft = {.definition.kind = change->kind};
    struct opened_bridge old;
    err_t e = bridge_open(b, edit->name, edit->current, &old);
    if (!e) e = draft_change(b, change, old.definition, &draft);
    if (!e && !change->header.dry_run) e = bridge_end_edit(b, edit, &old, &draft.definition);
    buf_wipe(&draft.spec);
    buf_done(&draft.secret_versions);
    opened_bridge_done(&old);
    return e;
}

static err_t edit_deletion(struct broker *b, void *ctx, struct spec_edit *edit)
{
    const struct bridge_change *change = ctx;
    const struct bridge_definition ownerless = {.kind = change->kind, .name = change->header.name};
    if (!edit->current.n) {
        if (change->may_repeat) return bridges_require_change(b, change->call, NULL, &ownerless);
        return not_found(b, change->call, change->kind, change->header.name);
    }
    struct opened_bridge old;
    err_drop(bridge_open(b, edit->name, edit->current, &old),
             "a super user may delete a record that cannot be read");
    err_t e = bridges_require_change(b, change->call, old.definition ?: &ownerless, NULL);
    edit->deletes = !e;
    opened_bridge_done(&old);
    return e;
}

static void end_change(struct broker *b, void *ctx, err_t e, bool changed)
{
    struct bridge_change *change = ctx;
    const struct put_bridge_header *h = &change->header;
    (void)b;
    if (!e && changed && change->call->code == REQUEST_DELETE_BRIDGE)
        log_info("bridge.deleted kind=%.*s name=%.*s", SLICE_ARG(h->kind), SLICE_ARG(h->name));
    else if (!e && changed)
        log_info("bridge.changed kind=%.*s name=%.*s action=%.*s", SLICE_ARG(h->kind),
                 SLICE_ARG(h->name), SLICE_ARG(h->action));
    reply_outcome(change->call, e);
    free(change->frame);
    free(change);
}

static err_t read_header(struct bridge_change *change, bool deletes)
{
    struct delete_bridge_header h;
    if (!deletes) return header_decode(&put_bridge_kind, change->frame, &change->header);
    err_t e = header_decode(&delete_bridge_kind, change->frame, &h);
    if (!e) change->header = (struct put_bridge_header){.kind = h.kind, .name = h.name};
    return e;
}

static void begin_change(struct broker *b, struct call *call, bool deletes)
{
    char text[BRIDGE_FULL_NAME_BYTES];
    struct bridge_change *change = must_alloc(sizeof *change);
    *change = (struct bridge_change){call, frame_copy(call->frame)};
    change->may_repeat = definitions_are_managed(b) && !frame_get(call->frame, SCOPE_FIELD).n;
    err_t e = read_header(change, deletes);
    if (!e) e = read_target(b, change->header.kind, change->header.name, &change->kind);
    if (e) {
        end_change(b, change, e, false);
        return;
    }
    struct slice name = bridge_full_name(change->kind, change->header.name, text);
    definitions_change(b, &(struct spec_change){.kind = &bridge_definitions,
                                                .names = &name,
                                                .count = 1,
                                                .edit = deletes ? edit_deletion : edit_put,
                                                .done = end_change,
                                                .ctx = change});
}

void handle_put_bridge(struct broker *b, struct call *call)
{
    begin_change(b, call, false);
}

void handle_delete_bridge(struct broker *b, struct call *call)
{
    begin_change(b, call, true);
}

static void put_entry(struct broker *b, const struct bridge_definition *d, bool with_status,
                      struct json_out *w)
{
    const struct bridge_engine *engine = feature_bridges(b)->engines[d->kind];
    json_put_object(w);
    bridge_definition_put(w, d, BRIDGE_SECRETS_HIDDEN);
    if (with_status && engine) {
        json_put_key(w, SLICE("status"));
        engine->write_status(b, d->name, w);
    }
    json_put_object_end(w);
}

static bool is_shown(const struct broker *b, const struct call *call,
                     const struct bridge_definition *d)
{
    struct need cluster = {.type = RESOURCE_CLUSTER, .actions = ACTION_GET};
    return call->principal.list_scope == LIST_WHOLE || access_allows(b, call, &cluster) ||
           slice_eq(d->owner, guard_user_name(b->guard, &call->principal));
}

static void put_kind(struct broker *b, const struct call *call, enum bridge_kind kind,
                     const struct get_bridges_header *h, struct json_out *w)
{
    const struct bridge_definition *d;
    for (size_t at = 0; (d = bridges_next(b, kind, &at));)
        if ((!h->name.n || slice_eq(h->name, d->name)) && is_shown(b, call, d))
            put_entry(b, d, h->with_status, w);
}

/* That a name is free is no secret: `create` would say so too. */
static err_t require_read(struct broker *b, const struct call *call,
                          const struct get_bridges_header *h, enum bridge_kind kind)
{
    if (!h->kind.n || !h->name.n)
        return call->principal.list_scope == LIST_WHOLE ? bridges_require_read(b, call, NULL)
                                                        : NULL;
    const struct bridge_definition *d = bridges_find(b, kind, h->name);
    return d ? bridges_require_read(b, call, d) : NULL;
}

static err_t write_list(struct broker *b, const struct call *call,
                        const struct get_bridges_header *h, struct buf *out)
{
    enum bridge_kind only = BRIDGE_MIRROR;
    struct json_out w;
    err_t e = h->kind.n ? bridge_kind_parse(h->kind, &only) : NULL;
    if (!e) e = require_read(b, call, h, only);
    if (e) return e;
    json_out_init(&w, out, JSON_RAW);
    json_put_object(&w);
    json_put_key(&w, SLICE("bridges"));
    json_put_array(&w);
    for (int kind = 0; kind < BRIDGE_KINDS; kind++)
        if (!h->kind.n || kind == (int)only) put_kind(b, call, (enum bridge_kind)kind, h, &w);
    json_put_array_end(&w);
    json_put_object_end(&w);
    return NULL;
}

static void reply_text(struct call *call, err_t e, struct buf *text)
{
    if (e)
        call_fail(call, e);
    else
        call_reply(call, RESPONSE_SUCCESS, NULL, NULL, NULL, buf_slice(text));
    buf_wipe(text);
}

/* A slave asks for the file, because it must have the secrets when it is made a master. */
static err_t write_file(struct broker *b, const struct call *call, struct buf *out)
{
    if (b->guard && !guard_is_super(b->guard, &call->principal))
        return err_new(ERR_NO_PERMISSION, "only a super user may copy the file of definitions");
    bridges_encode(feature_bridges(b), out);
    return NULL;
}

void handle_get_bridges(struct broker *b, struct call *call)
{
    struct get_bridges_header h;
    struct buf text = BUF_EMPTY;
    err_t e = header_decode(&get_bridges_kind, call->frame, &h);
    if (!e) e = h.as_file ? write_file(b, call, &text) : write_list(b, call, &h, &text);
    reply_text(call, e, &text);
}
