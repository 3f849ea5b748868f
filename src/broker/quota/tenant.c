#include "broker/quota/tenant.h"

#include "auth/auth.h"
#include "auth/guard.h"
#include "broker/feature.h"

#include <stdio.h>
#include <stdlib.h>

enum { HASH_TEXT_BYTES = sizeof "~0123456789abcdef" };

/* What call->client points to. */
struct named_client {
    char id[TENANT_CLIENT_BYTES_MAX];
    uint64_t user_id; /* 0: none, or the principal's. */
};

static struct slice shorten(struct slice id, char text[static TENANT_CLIENT_BYTES_MAX])
{
    if (id.n < TENANT_CLIENT_BYTES_MAX) return id;
    int kept = TENANT_CLIENT_BYTES_MAX - HASH_TEXT_BYTES;
    while (kept && (id.p[kept] & 0xC0) == 0x80) {
        kept--; /* Do not split a UTF-8 character. */
    }
    snprintf(text, TENANT_CLIENT_BYTES_MAX, "%.*s~%016llx", kept, (const char *)id.p,
             (unsigned long long)map_hash(id));
    return slice_text(text);
}

static void keep_client_id(struct slice client, char out[static TENANT_CLIENT_BYTES_MAX])
{
    char text[TENANT_CLIENT_BYTES_MAX];
    *slice_move((uint8_t *)out, shorten(client, text)) = 0;
    for (char *at = out; *at; at++) {
        if (*at < ' ' || *at > '~') *at = '?'; /* The id appears in remarks and tables. */
    }
}

/* With security, a proxy appends "#USER" to the id (proxy/access/client_key.h). */
bool tenant_is_client(const struct broker *b, const struct call *call, struct slice client)
{
    char kept[TENANT_CLIENT_BYTES_MAX];
    keep_client_id(client, kept);
    struct slice named = slice_text(call->client);
    if (!named.n || !slice_starts(named, slice_text(kept))) return false;
    const char *rest = call->client + strlen(kept);
    return !*rest || (b->guard && rest == strrchr(call->client, '#'));
}

void tenant_assign(const struct broker *b, struct call *call, struct slice user,
                   struct slice client)
{
    const struct account *account =
        user.n && b->guard ? auth_find(feature_accounts(b), user) : NULL;
    struct named_client *named = must_alloc(sizeof *named);
    named->user_id = account ? account->id : 0;
    keep_client_id(client, named->id);
    free(call->client);
    call->client = (char *)named;
}

void tenant_admit(const struct broker *b, struct call *call)
{
    struct slice id = frame_get(call->frame, ON_BEHALF_CLIENT_FIELD);
    if (!id.n || call->client) return;
    bool is_trusted = !b->guard || call->principal.kind == PRINCIPAL_DELEGATED ||
                      rpc_conn_origin(call->conn).is_own_process ||
                      guard_is_super(b->guard, &call->principal);
    if (is_trusted) tenant_assign(b, call, frame_get(call->frame, ON_BEHALF_TENANT_FIELD), id);
}

struct tenant tenant_of_call(const struct broker *b, const struct call *call)
{
    const struct principal *principal = &call->principal;
    struct slice client = slice_text(call->client);
    uint64_t user_id = principal->user_id;
    if (call->client && principal->kind != PRINCIPAL_DELEGATED)
        user_id = ((const struct named_client *)(const void *)call->client)->user_id;
    const struct account *account = user_id ? auth_find_by_id(feature_accounts(b), user_id) : NULL;
    if (account)
        return (struct tenant){TENANT_USER, account->super, account->user.username, client,
                               principal->source};
    struct origin origin = rpc_conn_origin(call->conn);
    bool is_server = origin.is_own_process && !call->client && !user_id;
    return (struct tenant){is_server ? TENANT_SERVER : TENANT_CLIENT, .client = client,
                           .source = origin.source};
}

struct tenant tenant_of_names(const struct broker *b, struct slice user, struct slice client)
{
    const struct account *account =
        user.n && b->guard ? auth_find(feature_accounts(b), user) : NULL;
    if (!account) return (struct tenant){TENANT_CLIENT, .client = client};
    return (struct tenant){TENANT_USER, account->super, account->user.username, client};
}

struct slice tenant_client_name(const struct tenant *tenant,
                                char text[static TENANT_CLIENT_BYTES_MAX])
{
    if (tenant->client.n) return shorten(tenant->client, text);
    return slice_text(addr_format(&tenant->source, text));
}
