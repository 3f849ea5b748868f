#include "admin/account/account.h"

#include "admin/account/preview.h"
#include "admin/account/unknown_names.h"
#include "admin/broker/broker.h"
#include "admin/rollout.h"
#include "auth/explain.h"

/* The reply to a user's deletion lists the mirrors, rules and webhooks that the user owned. That
 * to any other change may have a warning. */
static void show_warning(struct job *j, const struct account_change *c)
{
    struct slice text = {NULL, 0};
    for (size_t i = 0; !text.n && i < j->replies.list.count; i++) text = j->replies.list.items[i]->body;
    if (text.n && c->code == REQUEST_AUTH_DELETE_USER)
        text = job_text(j, "these belong to the user, and stop until another user updates them: %.*s", SLICE_ARG(text));
    if (c->warning.n) text = text.n ? job_text(j, "%.*s; %.*s", SLICE_ARG(c->warning), SLICE_ARG(text)) : c->warning;
    if (text.n) outcome_text(&j->outcome, SLICE("warning"), text);
}

static void end_change(struct job *j)
{
    const struct account_change *c = j->state;
    broker_end_changes(j, c->done);
}

static void on_changed(struct job *j)
{
    const struct account_change *c = j->state;
    for (size_t i = 0; c->code == REQUEST_GRANT_ACL && i < j->replies.list.count; i++) {
        struct reply *r = j->replies.list.items[i];
        if (r->code == ERR_NOT_SUPPORTED)
            r->text = SLICE("Java brokers and Skylark up to 0.3.0 cannot add to an ACL entry; give all of its actions to 'acl update'");
    }
    show_warning(j, c);
    account_note_unknown_names(j, c->resources, end_change);
}

static void ask_change(struct job *j)
{
    const struct account_change *c = j->state;
    struct request r = {.code = c->code, .kind = c->kind, .header = c->header, .body = c->body};
    rollout_ask_all(j, &r, on_changed);
}

static void check_change(struct job *j) { account_check_change(j, ask_change); }

void account_change(struct job *j) { rollout_find_writers_and_slaves(j, check_change); }

struct account_texts account_split(struct job *j, struct slice text)
{
    struct account_texts t = {NULL, 0};
    struct slice one;
    while (text.n && slice_split(&text, ',', &one)) {
        one = slice_trim(one);
        struct slice *slot = one.n ? arena_list_add(job_arena(j), (void **)&t.items, &t.count, sizeof *slot) : NULL;
        if (slot) *slot = one;
    }
    return t;
}

struct slice account_join(struct job *j, const struct slice *items, size_t count)
{
    struct buf text = BUF_EMPTY;
    for (size_t i = 0; i < count; i++) {
        if (i) buf_put_u8(&text, ',');
        buf_put_slice(&text, items[i]);
    }
    struct slice kept = job_copy(j, buf_slice(&text));
    buf_done(&text);
    return kept;
}

struct slice account_subject(struct job *j, struct slice text)
{
    text = slice_trim(text);
    return text.n && !memchr(text.p, ':', text.n) ? job_text(j, "User:%.*s", SLICE_ARG(text)) : text;
}

void account_put_entry(struct job *j, struct table *t, struct slice policy_type,
                       const struct acl_entry_info *entry)
{
    row_text(t, policy_type);
    row_text(t, entry->resource);
    row_text(t, account_join(j, entry->actions.items, entry->actions.count));
    row_text(t, account_join(j, entry->source_ips.items, entry->source_ips.count));
    row_text(t, entry->decision);
}

err_t account_check_source_ip(struct slice text)
{
    struct addr address;
    if (!text.p || source_parse_ip(text, &address)) return NULL;
    return err_new(ERR_USAGE, "--sourceIp must be an IP address, not \"%.*s\"", SLICE_ARG(text));
}
