/* guard.h: decides for one server whether a request is admitted.
 *
 * Broker, follower, name server and proxy each have a guard. It authenticates, authorizes, limits
 * failed logins, counts and audits. With securityReportOnly it counts and audits a refusal, and
 * returns no error. Errors: NO_PERMISSION, with Apache RocketMQ's words; NOT_AVAILABLE while it has
 * no accounts. Thread: the server's loop.
 */
#ifndef SKYLARK_AUTH_GUARD_H
#define SKYLARK_AUTH_GUARD_H

#include "auth/explain.h"
#include "base/config/config.h"
#include "base/principal.h"

struct guard;
struct metrics;

struct guard_options {
    const struct config_security *config; /* Outlives the guard. */
    enum config_owner server;             /* One of broker, name server and proxy. */
    struct slice cluster;                 /* Copied. */
    struct tasks *tasks;
    struct metrics *metrics; /* May be NULL. */
};

/* Checks the keys of the section that a guard reads, and how they go together. Errors: CONFIG,
 * BODY; they show no secret. */
err_t guard_check_config(const struct config_security *config) MUST_CHECK;
/* Returns NULL if authentication is off and there is no auditLogFile. Callers then skip the
 * functions below, except for guard_free(). */
struct guard *guard_new(const struct guard_options *options);
void guard_free(struct guard *guard);
/* Sets the accounts that decide, which are borrowed. NULL: none are known yet. */
void guard_use_accounts(struct guard *guard, const struct auth *accounts);

/* Authenticates a remoting request, and authorizes it by its row in the table of rules. If the rule
 * cannot decode the request, the error is the decoder's. After an error, only out->user_id is set:
 * to the user who has logged in and lacks a right, or to 0. */
err_t guard_admit_frame(struct guard *guard, const struct frame *frame, struct slice body,
                        const struct origin *origin, struct principal *out) MUST_CHECK;
struct mac_key;
/* Returns the current key of the user whom a signed frame names, or NULL. It checks nothing, and is
 * valid until the accounts change. */
const struct mac_key *guard_signing_key(const struct guard *guard, const struct frame *frame);
/* Reports the response code of an admitted request, for the audit log. */
void guard_note_outcome(struct guard *guard, const struct principal *principal, int32_t code);
/* Reports that a connection has closed, and frees its proofs of login. Its changes that still await
 * their outcome are audited with the outcome UNKNOWN, as is any change after 30 s. */
void guard_note_closed(struct guard *guard, uint64_t connection_id);
/* Begins the audit entry of a change that no remoting frame asks for, such as an admin RPC, and
 * sets principal->audit_id. guard_note_outcome_text() ends it. The texts are copied. */
void guard_begin_change(struct guard *guard, struct principal *principal, struct slice request,
                        struct slice target, struct slice detail);
void guard_note_outcome_text(struct guard *guard, const struct principal *principal,
                             struct slice outcome);

struct grpc_credentials {
    const char *request; /* The protobuf name of the request, as whitelists spell it. */
    struct slice rpc;    /* "SendMessage" */
    struct slice authorization, date_time; /* The headers; p is NULL if one is absent. */
};

/* Authenticates a gRPC call. The caller then calls guard_require() for each need. */
err_t guard_authenticate_grpc(struct guard *guard, const struct grpc_credentials *credentials,
                              const struct origin *origin, struct principal *out) MUST_CHECK;
/* Returns the user name that the call claims, or an empty slice. */
struct slice guard_claimed_grpc_user(const struct grpc_credentials *credentials);
/* Returns whether authorizationWhitelist names this gRPC request. */
bool guard_exempts_grpc(const struct guard *guard, const char *request);

struct password_credentials {
    struct slice request; /* Names the login in the audit log. */
    struct slice name, password, client_id;
};

/* Authenticates an MQTT client: by its password, or without one by its certificate. No whitelist
 * applies, and is_own_process grants nothing. */
err_t guard_authenticate_password(struct guard *guard,
                                  const struct password_credentials *credentials,
                                  const struct origin *origin, struct principal *out) MUST_CHECK;

/* Authorizes one need. `request` names the request in the audit log. A retry topic is judged as its
 * group, and what every known user may do needs no entry. */
err_t guard_require(struct guard *guard, const struct principal *principal, struct slice request,
                    const struct need *need) MUST_CHECK;
/* Authorizes what only a super user may do, also when only authentication is on. */
err_t guard_require_super(struct guard *guard, const struct principal *principal,
                          struct slice request) MUST_CHECK;
/* Returns what guard_require() would decide, without counting or auditing. */
bool guard_allows(const struct guard *guard, const struct principal *principal,
                  const struct need *need);
/* Returns whether a list in the principal's list_scope shows a row that takes this need. */
bool guard_shows_row(const struct guard *guard, const struct principal *principal,
                     const struct need *need);
/* Returns whether such a list shows the name of a topic or group. That takes List, Get, Sub or Pub,
 * and no Deny of List that is at least as exact. `guard` may be NULL in both functions. */
bool guard_shows_name(const struct guard *guard, const struct principal *principal,
                      enum resource_type type, struct slice name);
/* Returns whether the principal is this process or a proven super user, or authentication is off.
 * securityReportOnly makes no difference. */
bool guard_is_super(const struct guard *guard, const struct principal *principal);
/* Returns whether the principal's user has been disabled or deleted, or has a new password. */
bool guard_is_revoked(const struct guard *guard, const struct principal *principal);
/* Returns false only if no user or ACL has changed at or after that time. */
bool guard_may_have_changed(struct guard *guard, int64_t since_mono_ms);
/* Returns whether authenticationEnabled is set. */
bool guard_authenticates(const struct guard *guard);
/* Returns whether a user has this name. */
bool guard_knows_user(const struct guard *guard, struct slice name);
/* Returns the user's name, valid until the accounts change; empty if there is no user. */
struct slice guard_user_name(const struct guard *guard, const struct principal *principal);

/* With "true" in this field, a request for a list accepts a reply with only the rows that its user
 * may see. Without it, a reply is whole or refused, so no copy of a table can lack rows. */
#define VISIBLE_ONLY_FIELD "skylarkVisibleOnly"

/* A proxy names its client in these fields. They count only in a request of a super user or of
 * this process, and make its principal PRINCIPAL_DELEGATED. If this server lacks that user, the
 * principal has no user and no rights. The source is an IP address, with or without a port. */
#define ON_BEHALF_USER_FIELD SLICE("skylarkUser")
#define ON_BEHALF_SOURCE_FIELD SLICE("skylarkSource")
/* The id or address of that client. It decides only whose quota the request uses. */
#define ON_BEHALF_CLIENT_FIELD SLICE("skylarkClient")
/* Its user, for quotas only, if the proxy has authenticated it but has not judged its rights. */
#define ON_BEHALF_TENANT_FIELD SLICE("skylarkTenant")

#endif
