#include "broker/transaction/owner.h"

#include "auth/guard.h"
#include "codec/transaction_owner.h"

bool transaction_owner_is(const struct broker *b, const struct principal *principal,
                          struct slice owner)
{
    const struct config_security *security = &b->cfg->security;
    if (!owner.n || !security->authentication || security->report_only) return true;
    return slice_eq(guard_user_name(b->guard, principal), owner) &&
           !guard_is_revoked(b->guard, principal);
}

err_t transaction_owner_require(struct broker *b, const struct call *call, struct slice owner)
{
    struct principal caller = call->principal;
    if (transaction_owner_is(b, &caller, owner)) return NULL;
    /* A proxy that names a client, but no user, does not lend it its own rights. */
    if (caller.kind != PRINCIPAL_DELEGATED && frame_get(call->frame, ON_BEHALF_CLIENT_FIELD).n)
        caller = (struct principal){.source = caller.source};
    err_t e = guard_require_super(b->guard, &caller, SLICE("END_TRANSACTION"));
    return e ? err_in(e, "another user began the transaction (" ATTRIBUTE_OWNER_ONLY ")") : NULL;
}

bool transaction_owner_may_be_behind(const struct broker *b, const struct client *client)
{
    return b->guard && slice_starts(slice_text(client->id), SLICE(PROXY_PRODUCER_ID)) &&
           guard_is_super(b->guard, &client->principal);
}
