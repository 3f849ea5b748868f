/* guard_login.c: finds out which user makes a request. */
#include "auth/guard_state.h"

#include "auth/rotation.h"
#include "base/log.h"

#include <assert.h>

static err_t check_with_key(const struct login *login, const struct mac_key *key,
                            struct slice password)
{
    assert(key->id);
    if (login->is_password)
        return password_check(key, password, login->signed_text, login->signature);
    if (login->frame && login->origin->verified_key_id == key->id) return NULL;
    if (login->frame)
        return signature_check_frame(key, login->frame, login->signed_text, login->signature);
    return signature_check_date(key, login->signed_text, login->signature);
}

static err_t check_proof(const struct guard *guard, struct login *login,
                         const struct account *account)
{
    err_t e = signature_check_account(login->name, account);
    if (e) return e;
    assert(account);
    e = check_with_key(login, &stored(account)->key, account->user.password);
    if (usually(!e) || !rotation_is_open(&account->user, tasks_wall_ms(guard->tasks))) return e;
    err_free(e);
    login->has_old_password = true;
    return check_with_key(login, &stored(account)->old_key, account->user.rotation->old_password);
}

RARE_PATH static void count_failure(struct guard *guard, const struct login *login)
{
    char ip[ADDR_TEXT_MAX];
    const struct addr *source = &login->origin->source;
    if (login_limit_note_failure(guard->logins, source, login->name, tasks_mono_ms(guard->tasks)))
        log_warn("auth.throttled source=%s text=\"too many failed logins; further attempts from "
                 "this address are limited to %d a minute\"",
                 addr_format_ip(source, ip), guard->config->failures_per_minute);
}

/* An attempt over the limit is refused unchecked, so its answer tells nothing (AU8). */
static err_t check_signature(struct guard *guard, struct login *login,
                             const struct account *account)
{
    const struct origin *origin = login->origin;
    bool has_proof =
        account && login_limit_has_proof(guard->logins, origin->connection_id, account->id);
    if (!has_proof && !login_limit_may_try(guard->logins, &origin->source, login->name,
                                           tasks_mono_ms(guard->tasks))) {
        char ip[ADDR_TEXT_MAX];
        login->reason = REFUSAL_THROTTLED;
        /* MQTT and gRPC clients give up on a bad password. Remoting has one code for all refusals.
         */
        return err_new(login->frame ? ERR_NO_PERMISSION : ERR_BUSY,
                       "too many failed logins from %s; try again later.",
                       addr_format_ip(&origin->source, ip));
    }
    err_t e = check_proof(guard, login, account);
    if (rarely(e)) {
        if (has_proof) login_limit_drop_proof(guard->logins, origin->connection_id, account->id);
        count_failure(guard, login);
    } else if (!has_proof && account) {
        login_limit_add_proof(guard->logins, origin->connection_id, account->id);
    }
    return e;
}

err_t guard_log_in(struct guard *guard, struct login *login, struct principal *out)
{
    const char *certificate_name = login->origin->certificate_name;
    bool by_certificate = !login->signature.n && guard->config->by_certificate && certificate_name;
    if (by_certificate) login->name = slice_text(certificate_name);
    const struct account *account = auth_find(guard->accounts, login->name);
    login->reason = REFUSAL_AUTHENTICATION;
    /* Neither a certificate nor a request without a name is a guess. */
    err_t e = by_certificate || !login->name.n ? signature_check_account(login->name, account)
                                               : check_signature(guard, login, account);
    if (e) return e;
    login->account = account;
    out->user_id = login->has_old_password ? stored(account)->old_id : account->id;
    out->kind = by_certificate ? PRINCIPAL_CERTIFICATE : PRINCIPAL_SIGNATURE;
    return NULL;
}

const struct mac_key *guard_signing_key(const struct guard *guard, const struct frame *frame)
{
    if (!guard->accounts || !frame_get(frame, SLICE("Signature")).n) return NULL;
    const struct account *account =
        auth_find(guard->accounts, frame_get(frame, SLICE("AccessKey")));
    return account ? &stored(account)->key : NULL;
}

static bool parse_source(struct slice text, struct addr *out)
{
    if (source_parse_ip(text, out)) return true;
    err_t e = addr_parse(text, out);
    bool is_valid = !e;
    err_free(e);
    return is_valid;
}

err_t guard_delegate(const struct guard *guard, const struct frame *frame,
                     struct principal *principal)
{
    struct slice name = frame_get(frame, ON_BEHALF_USER_FIELD);
    struct slice source_text = frame_get(frame, ON_BEHALF_SOURCE_FIELD);
    struct addr source;
    if (source_text.n) {
        if (!parse_source(source_text, &source))
            return err_new(ERR_NO_PERMISSION, "the field skylarkSource is not an IP address.");
        principal->source = source;
    }
    if (!name.n) return NULL;
    const struct account *account = guard->accounts ? auth_find(guard->accounts, name) : NULL;
    if (account && account->disabled) return signature_check_account(name, account);
    /* The proxy may have its users from another broker. Such a user has no rights here. */
    principal->user_id = account ? account->id : 0;
    principal->kind = PRINCIPAL_DELEGATED;
    return NULL;
}
