#include "broker/quota/tenant.h"

#include "auth/auth.h"
#include "auth/guard.h"
#include "broker/feature.h"

#include <stdio.h>

enum { HASH_TEXT_BYTES = sizeof "~0123456789abcdef" };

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

void tenant_admit(const struct broker *b, struct call *call)
{
    struct slice id = frame_get(call->frame, ON_BEHALF_CLIENT_FIELD);
    if (!id.n || call->client) return;
    bool is_trusted = !b->guard || call->principal.kind == PRINCIPAL_DELEGATED ||
                      rpc_conn_origin(call->conn).is_own_process ||
                      guard_is_super(b->guard, &call->principal);
    char text[TENANT_CLIENT_BYTES_MAX];
    if (is_trusted) call->client = must_dup(shorten(id, text));
}

static void set_account(struct tenant *tenant, const struct account *account)
{
    if (!account) return;
    tenant->kind = TENANT_USER;
    tenant->user = account->user.username;
    tenant->is_super = account->super;
}

struct tenant tenant_of_call(const struct broker *b, const struct call *call)
{
    const struct principal *principal = &call->principal;
    struct origin origin = rpc_conn_origin(call->conn);
    struct tenant tenant = {
        .kind = TENANT_CLIENT,
        .client = slice_text(call->client),
        .source = origin.source,
    };
    if (principal->user_id)
        set_account(&tenant, auth_find_by_id(feature_accounts(b), principal->user_id));
    else if (origin.is_own_process && !call->client)
        tenant.kind = TENANT_SERVER;
    return tenant;
}

struct tenant tenant_of_names(const struct broker *b, struct slice user, struct slice client)
{
    struct tenant tenant = {.kind = TENANT_CLIENT, .client = client};
    if (user.n && b->guard) set_account(&tenant, auth_find(feature_accounts(b), user));
    return tenant;
}

struct slice tenant_client_name(const struct tenant *tenant,
                                char text[static TENANT_CLIENT_BYTES_MAX])
{
    if (tenant->client.n) return shorten(tenant->client, text);
    return slice_text(addr_format(&tenant->source, text));
}
