#include "admin/account/preview.h"

#include "auth/changes.h"
#include "auth/lost_rights.h"

/* --- Trying a change --- */

static err_t put_account(struct auth *table, const struct account_state *state)
{
    struct user_info user = state->user;
    user.password = SLICE("unused"); /* A broker may withhold it. */
    return auth_put_account(table, &user, &state->acl);
}

static err_t try_change(struct job *j, const struct account_change *change, struct auth *table)
{
    struct account_state given;
    err_t e = NULL;
    switch (change->code) {
    case REQUEST_AUTH_DELETE_USER: auth_remove_account(table, change->username); return NULL;
    case REQUEST_AUTH_DELETE_ACL: {
        const struct delete_acl_header *h = change->header;
        if (!auth_find(table, change->username)->acl) return NULL;
        return auth_delete_acl(table, h->subject, h->policy_type, h->resource);
    }
    case REQUEST_AUTH_CREATE_ACL:
    case REQUEST_AUTH_UPDATE_ACL:
        e = bean_decode(&acl_info_bean, change->body, job_arena(j), "ACL", &given.acl);
        return e ? e : auth_set_acl(table, given.acl.subject, &given.acl);
    default:
        e = bean_decode(&user_info_bean, change->body, job_arena(j), "user", &given.user);
        return e ? e : auth_update_user(table, &given.user);
    }
}

static void add_unknown(struct job *j, struct slice name, struct slice why)
{
    loss_add(j, "right", name,
             job_text(j, "whether user %.*s loses rights could not be checked: %.*s",
                      SLICE_ARG(name), SLICE_ARG(why)));
}

/* Compares `now` with what `change`, which may be NULL, makes of `next`. */
static void compare(struct job *j, const struct account_state *now,
                    const struct account_state *next, const struct account_change *change)
{
    struct auth *before = auth_new_in_memory(), *after = auth_new_in_memory();
    struct slice name = now->user.username;
    struct buf lost = BUF_EMPTY;
    err_t e = put_account(before, now);
    if (!e) e = put_account(after, next);
    if (!e && change) e = try_change(j, change, after);
    if (e) {
        add_unknown(j, name, slice_text(err_text(e)));
    } else if (rights_lost_by_account(auth_find(before, name), auth_find(after, name), &lost)) {
        loss_add(j, "right", name,
                 job_text(j, "user %.*s loses %.*s", SLICE_ARG(name), SLICE_ARG(buf_slice(&lost))));
    }
    err_free(e);
    buf_done(&lost);
    err_drop(auth_close(before), "a table in memory writes nothing");
    err_drop(auth_close(after), "a table in memory writes nothing");
}

void account_preview(struct job *j, const struct account_state *now,
                     const struct account_change *change)
{
    struct account_state named = *now;
    named.user.username = change->username;
    compare(j, &named, &named, change);
}

void account_preview_replacement(struct job *j, const struct account_state *now,
                                 const struct account_state *next)
{
    compare(j, now, next, NULL);
}

/* --- Reading the account --- */

struct account_check {
    struct account_change *change;
    job_phase *next;
};

static err_t decode_reply(struct job *j, const struct reply *r, const struct bean *bean, void *out)
{
    if (r->code)
        return err_new(r->code, "%.*s: %.*s", SLICE_ARG(r->broker.address), SLICE_ARG(r->text));
    return r->body.n ? bean_decode(bean, r->body, job_arena(j), "account", out) : NULL;
}

static void check_broker(struct job *j, const struct reply *user, const struct reply *acl)
{
    const struct account_change *change = j->state;
    struct account_state now = {0};
    if (!user->code && !user->body.n) return; /* There is no such user. */
    /* The change needs the same right, and will report the refusal. */
    if (reply_is_refusal(user) && !param_has(j->params, "dry-run")) return;
    err_t e = decode_reply(j, user, &user_info_bean, &now.user);
    if (!e) e = decode_reply(j, acl, &acl_info_bean, &now.acl);
    if (e)
        add_unknown(j, change->username, slice_text(err_text(e)));
    else
        account_preview(j, &now, change);
    err_free(e);
}

static void take_accounts(struct job *j)
{
    const struct account_check *check = j->state;
    j->state = check->change;
    for (size_t i = 0; i + 1 < j->replies.list.count; i += 2)
        check_broker(j, j->replies.list.items[i], j->replies.list.items[i + 1]);
    loss_check(j, check->next);
}

void account_check_change(struct job *j, job_phase *next)
{
    struct account_check *check = job_take(j, sizeof *check);
    struct get_user_header *user = job_take(j, sizeof *user);
    struct get_acl_header *acl = job_take(j, sizeof *acl);
    *check = (struct account_check){j->state, next};
    j->state = check;
    user->username = check->change->username;
    /* A silent broker may have cost two probes already, and the others must still get the change.
     */
    int64_t timeout_ms = job_probe_timeout_ms(j) / 2 + 1;
    if (user->username.n) acl->subject = job_text(j, "User:%.*s", SLICE_ARG(user->username));
    for (size_t i = 0; user->username.n && i < j->brokers.list.count; i++) {
        const struct admin_broker *broker = &j->brokers.list.items[i].broker;
        job_ask(j, broker,
                &(struct request){REQUEST_AUTH_GET_USER, &get_user_kind, user,
                                  .timeout_ms = timeout_ms},
                NULL);
        job_ask(
            j, broker,
            &(struct request){REQUEST_AUTH_GET_ACL, &get_acl_kind, acl, .timeout_ms = timeout_ms},
            NULL);
    }
    job_wait(j, take_accounts);
}
