/* guard_state.h: what the files of the guard share. */
#ifndef SKYLARK_AUTH_GUARD_STATE_H
#define SKYLARK_AUTH_GUARD_STATE_H

#include "auth/guard.h"
#include "auth/internal.h"
#include "auth/login_limit.h"

/* Sets, whose values mean nothing. */
struct whitelist {
    struct map codes;
    struct map names; /* The gRPC names, and the names of the codes. */
};

struct guard {
    const struct config_security *config;
    const struct auth *accounts;
    int64_t seen_sequence; /* Of `accounts`; -1: not looked at yet. */
    int64_t seen_ms;       /* mono_ms at which that number was first seen. */
    enum config_owner server;
    struct slice cluster; /* Owned. */
    struct tasks *tasks;
    struct metrics *metrics;
    struct whitelist no_authentication, no_authorization;
    struct login_limit *logins;
    struct list open_changes; /* The oldest is first. */
    size_t open_change_count;
    struct timer change_timer;
};

/* --- guard_config.c --- */
/* Skips the items that guard_check_config() refuses. */
void whitelist_init(struct whitelist *list, const char *text);
void whitelist_done(struct whitelist *list);
bool whitelist_has_code(const struct whitelist *list, int32_t code);
bool whitelist_has_name(const struct whitelist *list, struct slice name);

/* --- guard_login.c --- */
enum refusal_reason { REFUSAL_AUTHENTICATION, REFUSAL_AUTHORIZATION, REFUSAL_THROTTLED };

/* What a request offers as proof of its user, and what has come of it. */
struct login {
    const struct origin *origin;
    struct slice name, signature;
    const struct frame *frame; /* NULL for gRPC. */
    struct slice signed_text;  /* The frame's body, or the date of a gRPC call. */
    bool is_password;          /* `signature` is a password, and `signed_text` the client id. */

    const struct account *account; /* Set on success. */
    bool has_old_password;         /* Set on success. */
    enum refusal_reason reason;    /* Set on failure. */
};

/* Checks the signature, or without one the certificate, and on success sets the principal's kind
 * and user. The guard has accounts. Errors: NO_PERMISSION. */
err_t guard_log_in(struct guard *guard, struct login *login, struct principal *out) MUST_CHECK;
/* Applies the ON_BEHALF fields of a trusted request. Errors: NO_PERMISSION. */
err_t guard_delegate(const struct guard *guard, const struct frame *frame,
                     struct principal *principal) MUST_CHECK;

/* --- guard_audit.c --- */
/* The request that an audit entry is about. */
struct audited_request {
    const struct principal *principal;
    struct slice claimed_user; /* Shown if the principal has no user. */
    const struct frame *frame; /* If not NULL, it supplies the texts that are empty below. */
    struct slice body;
    struct slice request, target, detail;
};

void guard_audit_init(struct guard *guard);
/* Writes the entries of the changes that are still open. */
void guard_audit_done(struct guard *guard);
/* Counts and audits a refusal. Takes the error, and returns it unless the guard only reports. */
err_t guard_refuse(struct guard *guard, const struct audited_request *request,
                   enum refusal_reason reason, err_t e) MUST_CHECK;
/* Keeps a change until its outcome is known, and returns its audit_id. */
uint32_t guard_open_change(struct guard *guard, const struct audited_request *request,
                           uint64_t connection_id);

#endif
