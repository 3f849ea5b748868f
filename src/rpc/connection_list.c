#include "rpc/connection_list.h"

#include "base/hex.h"
#include "base/log.h"
#include "base/map.h"
#include "base/text.h"
#include "base/utf8.h"

enum { ID_CHARS = 16 };

/* The numbers of connections start again with each process, so the time is part of the id. */
static struct slice format_id(const struct connection_facts *facts, char text[static ID_CHARS])
{
    const uint64_t parts[] = {facts->server_key, (uint64_t)facts->activity->opened_ms,
                              facts->origin.connection_id};
    uint64_t hash = map_hash(slice_of(parts, sizeof parts));
    return hex_encode(slice_of(&hash, sizeof hash), HEX_LOWER, text);
}

static bool has_id(const struct connection_facts *facts, struct slice id)
{
    char text[ID_CHARS];
    return slice_eq(id, format_id(facts, text));
}

static struct slice user_of(const struct connection_facts *facts)
{
    return slice_text(facts->activity->user ?: "");
}

static bool is_visible(const struct connection_facts *facts, struct slice owner)
{
    return !owner.n || (!facts->activity->is_shared && slice_eq(owner, user_of(facts)));
}

/* --- listing --- */

err_t connection_list_init(struct connection_list *list,
                           const struct get_connections_header *wanted)
{
    if (wanted->limit < 0 || wanted->limit > OPEN_CONNECTIONS_MAX)
        return err_new(ERR_INVALID, "the limit must be 1 to %d", OPEN_CONNECTIONS_MAX);
    if (wanted->search.n > CONNECTION_SEARCH_BYTES_MAX)
        return err_new(ERR_INVALID, "the search text has more than %d bytes",
                       CONNECTION_SEARCH_BYTES_MAX);
    *list =
        (struct connection_list){wanted, .limit = (size_t)(wanted->limit ?: OPEN_CONNECTIONS_MAX),
                                 .reply = {{.limit = SIZE_MAX}, .bean = &open_connections_bean}};
    char *search = arena_take(&list->reply.arena, wanted->search.n + 1);
    if (wanted->search.n) memcpy(search, wanted->search.p, wanted->search.n);
    search[wanted->search.n] = 0;
    list->search = search;
    list->reply.value = list->body = arena_take(&list->reply.arena, sizeof *list->body);
    *list->body = (struct open_connections){0};
    return NULL;
}

static bool contains(const struct connection_facts *facts, const char *search)
{
    char address[ADDR_TEXT_MAX];
    return text_contains_nocase(user_of(facts), search) ||
           text_contains_nocase(facts->protocol, search) ||
           text_contains_nocase(utf8_cut(facts->client_id, CONNECTION_CLIENT_ID_BYTES_MAX),
                                search) ||
           text_contains_nocase(slice_text(addr_format(&facts->origin.source, address)), search);
}

static bool is_wanted(const struct connection_list *list, const struct connection_facts *facts)
{
    const struct get_connections_header *wanted = list->wanted;
    if (!is_visible(facts, wanted->owner)) return false;
    if (wanted->user.n && !slice_eq(wanted->user, user_of(facts))) return false;
    if (wanted->id.n && !has_id(facts, wanted->id)) return false;
    return !*list->search || contains(facts, list->search);
}

/* One client's name must not make the whole list unreadable. */
static struct slice copy_name(struct arena *arena, struct slice name)
{
    name = utf8_cut(name, CONNECTION_CLIENT_ID_BYTES_MAX);
    return name.n && utf8_is_valid(name) ? arena_copy(arena, name) : SLICE("");
}

static struct open_connection describe(const struct connection_facts *facts, struct arena *arena)
{
    char id[ID_CHARS], address[ADDR_TEXT_MAX];
    struct activity_rates rates = activity_rates(facts->activity, facts->totals);
    int32_t tls = facts->origin.is_tls ? CONNECTION_TLS_ON : CONNECTION_TLS_OFF;
    return (struct open_connection){
        .id = arena_copy(arena, format_id(facts, id)),
        .protocol = arena_copy(arena, facts->protocol),
        .address = arena_copy(arena, slice_text(addr_format(&facts->origin.source, address))),
        .user = arena_copy(arena, user_of(facts)),
        .client_id = copy_name(arena, facts->client_id),
        .certificate_name = copy_name(arena, slice_text(facts->origin.certificate_name)),
        .tls = facts->is_tls_unknown ? CONNECTION_TLS_UNKNOWN : tls,
        .is_relayed = facts->is_relayed,
        .is_shared = facts->activity->is_shared,
        .opened_ms = facts->activity->opened_ms,
        .bytes_in = (int64_t)facts->totals.bytes_in,
        .bytes_out = (int64_t)facts->totals.bytes_out,
        .request_rate = rates.requests,
        .in_rate = rates.bytes_in,
        .out_rate = rates.bytes_out,
    };
}

void connection_list_add(struct connection_list *list, const struct connection_facts *facts)
{
    struct open_connections *body = list->body;
    if (!is_wanted(list, facts)) return;
    if (body->rows.count == list->limit) {
        body->omitted++;
        return;
    }
    struct open_connection *row = arena_list_add(&list->reply.arena, (void **)&body->rows.items,
                                                 &body->rows.count, sizeof *row);
    if (row) *row = describe(facts, &list->reply.arena);
}

void connection_list_add_proxy(struct connection_list *list, struct slice name)
{
    struct open_connections *body = list->body;
    struct slice *slot = arena_list_add(&list->reply.arena, (void **)&body->proxies.items,
                                        &body->proxies.count, sizeof *slot);
    if (slot) *slot = arena_copy(&list->reply.arena, name);
}

void connection_list_send(struct connection_list *list, struct call *call)
{
    large_reply_send(call, &list->reply);
}

/* --- closing --- */

bool connection_is_named(const struct connection_facts *facts,
                         const struct close_connection_header *request)
{
    char address[ADDR_TEXT_MAX];
    return is_visible(facts, request->owner) && has_id(facts, request->id) &&
           slice_eq(request->user, user_of(facts)) &&
           slice_eq(request->address, slice_text(addr_format(&facts->origin.source, address)));
}

err_t connection_admit_close(const struct connection_facts *facts,
                             const struct close_connection_header *request)
{
    if (!facts)
        return err_new(ERR_NOT_FOUND, "the connection is not open, or belongs to another user");
    if (facts->activity->is_shared && !request->shared)
        return err_new(ERR_REFUSED, "the connection is shared by the clients of a proxy or another "
                                    "server; to interrupt them all, add --shared");
    log_info("conn.closed_by_request id=%.*s remote=%.*s", SLICE_ARG(request->id),
             SLICE_ARG(request->address));
    return NULL;
}
