/* accounts_kit.h: builds users and ACLs for tests. */
#ifndef SKYLARK_AUTH_ACCOUNTS_KIT_H
#define SKYLARK_AUTH_ACCOUNTS_KIT_H

#include "auth/changes.h"
#include "kit/test.h"

/* JSON, with single quotes, which the reader accepts. */
#define ENTRY_FROM(resource, action, decision, network)                                            \
    "{'resource':'" resource "','actions':['" action "'],'decision':'" decision                    \
    "','sourceIps':['" network "']},"
#define ENTRY(resource, action, decision)                                                          \
    "{'resource':'" resource "','actions':['" action "'],'decision':'" decision "'},"

static inline void kit_add_user(struct auth *a, const char *name, const char *password,
                                const char *type)
{
    struct user_info user = {.username = slice_text(name),
                             .password = slice_text(password),
                             .user_type = slice_text(type)};
    EXPECT_OK(auth_put_account(a, &user, NULL));
}

/* Changes the texts that are not NULL. */
static inline void kit_update_user(struct auth *a, const char *name, const char *password,
                                   const char *status)
{
    struct user_info user = {.username = slice_text(name),
                             .password = slice_text(password),
                             .user_status = slice_text(status)};
    EXPECT_OK(auth_update_user(a, &user));
}

/* `entries` is one ENTRY() or more. */
static inline err_t kit_set_entries(struct auth *a, const char *subject, const char *policy,
                                    const char *entries)
{
    struct arena arena = ARENA_EMPTY;
    struct buf json = BUF_EMPTY;
    struct acl_info acl;
    buf_printf(&json, "{'policies':[{'policyType':'%s','entries':[%.*s]}]}", policy,
               (int)strlen(entries) - 1, entries);
    EXPECT_OK(bean_decode(&acl_info_bean, buf_slice(&json), &arena, "acl", &acl));
    err_t e = auth_set_acl(a, slice_text(subject), &acl);
    buf_done(&json);
    arena_done(&arena);
    return e;
}

#endif
