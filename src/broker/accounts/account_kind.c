#include "broker/accounts/account_kind.h"

#include "auth/lost_rights.h"
#include "base/log.h"
#include "broker/accounts/account_spec.h"
#include "broker/feature.h"
#include "definitions/record.h"

/* The result borrows from the table, and has no times. */
static struct account_spec read_account(const struct auth *table, struct slice name)
{
    const struct account *account = auth_find(table, name);
    struct account_spec spec = {.stamp = auth_stamp(table, name),
                                .is_first = auth_is_first_user(table, name)};
    if (account) spec.user = account->user;
    if (account && account->acl) spec.acl.policies = account->acl->policies;
    return spec;
}

static err_t decode_account(struct slice plain, struct slice name, struct auth *table)
{
    struct arena arena = ARENA_EMPTY;
    struct account_spec spec;
    arena.limit = SIZE_MAX; /* A broker has written it. */
    err_t e = bean_decode(&account_spec_bean, plain, &arena, "account", &spec);
    if (!e && spec.user.username.n) {
        spec.user.username = name;
        e = auth_put_account(table, &spec.user, &spec.acl);
    }
    if (!e) {
        if (!spec.user.username.n) auth_remove_account(table, name);
        spec.stamp.name = name;
        auth_set_stamp(table, &spec.stamp);
        auth_set_first_user(table, name, spec.is_first);
    }
    arena_done(&arena);
    return e;
}

err_t account_draft_open(struct broker *b, struct slice name, struct slice spec,
                         struct account_draft *draft)
{
    *draft = (struct account_draft){.table = auth_new_in_memory(), .name = name};
    err_t e = secrets_open(b, &account_definitions, name, spec, &draft->before);
    return e || !spec.n ? e : decode_account(buf_slice(&draft->before), name, draft->table);
}

err_t account_draft_save(struct broker *b, const struct account_draft *draft,
                         struct spec_edit *edit)
{
    struct buf after = BUF_EMPTY;
    edit->deletes = definitions_are_managed(b) && !auth_find(draft->table, draft->name) &&
                    !auth_is_first_user(draft->table, draft->name);
    if (edit->deletes) return NULL;
    struct arena arena = SPEC_ARENA;
    struct account_spec before, spec = read_account(draft->table, draft->name);
    err_t e = spec_decode(&account_spec_bean, buf_slice(&draft->before), &arena, &before);
    if (!e && definitions_are_managed(b))
        account_spec_note_changes(&spec, &before, tasks_wall_ms(b->tasks), &arena);
    bean_encode(&account_spec_bean, &spec, JSON_RAW, &after);
    if (!e) e = secrets_end_edit(b, &account_definitions, edit, buf_slice(&draft->before), &after);
    arena_done(&arena);
    buf_wipe(&after);
    return e;
}

void account_draft_done(struct account_draft *draft)
{
    err_drop(auth_close(draft->table), "a table in memory writes nothing");
    buf_wipe(&draft->before);
}

int64_t account_next_stamp_ms(const struct broker *b, const struct account_stamp *last)
{
    int64_t now_ms = tasks_wall_ms(b->tasks);
    int64_t last_ms = last->user_ms > last->acl_ms ? last->user_ms : last->acl_ms;
    return now_ms > last_ms ? now_ms : last_ms + 1;
}

/* --- the kind --- */

/* `plain` is the account's next spec; it is empty if the user is deleted. */
static void log_lost_rights(struct broker *b, struct slice name, struct slice plain)
{
    const struct account *before = auth_find(feature_accounts(b), name);
    if (!before) return;
    struct auth *after = auth_new_in_memory();
    struct buf lost = BUF_EMPTY;
    err_t e = plain.n ? decode_account(plain, name, after) : NULL;
    if (!e && rights_lost_by_account(before, auth_find(after, name), &lost))
        log_warn("user.rights_removed user=\"%.*s\" text=\"the user loses %.*s\"", SLICE_ARG(name),
                 SLICE_ARG(buf_slice(&lost)));
    err_drop(e, "applying the spec fails too");
    err_drop(auth_close(after), "a table in memory writes nothing");
    buf_done(&lost);
}

static err_t apply_account(struct broker *b, struct slice name, struct slice before,
                           struct slice spec)
{
    struct buf plain = BUF_EMPTY;
    (void)before;
    err_t e = secrets_open(b, &account_definitions, name, spec, &plain);
    if (!e) log_lost_rights(b, name, buf_slice(&plain));
    auth_begin_batch(feature_accounts(b));
    if (!e) e = decode_account(buf_slice(&plain), name, feature_accounts(b));
    auth_end_batch(feature_accounts(b));
    buf_wipe(&plain);
    return e;
}

static void remove_account(struct broker *b, struct slice name, struct slice before)
{
    struct account_stamp stamp = auth_stamp(feature_accounts(b), name);
    (void)before;
    log_lost_rights(b, name, SLICE(""));
    stamp.user_ms = stamp.acl_ms = account_next_stamp_ms(b, &stamp);
    auth_begin_batch(feature_accounts(b));
    auth_remove_account(feature_accounts(b), name);
    auth_set_stamp(feature_accounts(b), &stamp);
    auth_end_batch(feature_accounts(b));
}

static void wait_until_saved(struct broker *b, struct saver_waiter *waiter)
{
    auth_when_saved(feature_accounts(b), waiter);
}

static void list_accounts(struct broker *b, definition_name_fn *visit, void *ctx)
{
    const struct auth *table = feature_accounts(b);
    const struct account *account;
    struct slice name;
    for (size_t at = 0; (account = auth_next(table, &at));) {
        visit(ctx, account->user.username);
    }
    for (size_t at = 0; (name = auth_next_first_user(table, &at)).p;) {
        if (!auth_find(table, name)) visit(ctx, name);
    }
}

static bool describe_account(struct broker *b, struct slice name, struct buf *out)
{
    struct buf plain = BUF_EMPTY;
    struct account_spec spec = read_account(feature_accounts(b), name);
    bean_encode(&account_spec_bean, &spec, JSON_RAW, &plain);
    bool exists = (spec.user.username.n || spec.is_first || spec.stamp.user_ms) &&
                  secrets_seal(b, &account_definitions, name, buf_slice(&plain), out);
    buf_wipe(&plain);
    return exists;
}

static const char *name_difference(const struct account *theirs, const struct account *ours)
{
    if (!theirs || !ours) return theirs == ours ? "" : "one group has deleted the user";
    if (!slice_eq(theirs->user.password, ours->user.password)) return "the password differs";
    if (theirs->super != ours->super) return "the type differs";
    if (theirs->disabled != ours->disabled) return "the status differs";
    return auth_is_same_acl(theirs, ours) ? "" : "the ACL differs";
}

static void merge_accounts(struct broker *b, struct slice name, struct slice theirs,
                           struct slice ours, struct buf *out, struct buf *out_conflict)
{
    struct account_draft draft;
    (void)ours;
    err_t e = account_draft_open(b, name, theirs, &draft);
    buf_put_text(out_conflict, e ? err_text(e)
                                 : name_difference(auth_find(draft.table, name),
                                                   auth_find(feature_accounts(b), name)));
    buf_put_slice(out, theirs);
    err_free(e);
    account_draft_done(&draft);
}

/* Errors: BODY, and those of an ACL that has become too large. */
static err_t join_plain(struct account_draft *later, struct slice earlier, struct buf *out)
{
    struct arena arena = SPEC_ARENA;
    struct account_spec spec, other;
    err_t e = spec_decode(&account_spec_bean, buf_slice(&later->before), &arena, &spec);
    if (!e) e = spec_decode(&account_spec_bean, earlier, &arena, &other);
    if (!e && account_spec_join(&spec, &other, &arena)) {
        bean_encode(&account_spec_bean, &spec, JSON_RAW, out);
        e = decode_account(buf_slice(out), later->name, later->table);
    }
    arena_done(&arena);
    return e;
}

static err_t join_accounts(struct broker *b, const struct definition *later,
                           const struct definition *earlier, struct buf *out)
{
    if (later->id != earlier->id) return NULL; /* They are two users with one name. */
    struct account_draft draft;
    struct buf other = BUF_EMPTY, joined = BUF_EMPTY;
    struct spec_edit edit = {.name = later->name, .spec = out};
    err_t e = account_draft_open(b, later->name, later->spec, &draft);
    if (!e) e = secrets_open(b, &account_definitions, earlier->name, earlier->spec, &other);
    if (!e) e = join_plain(&draft, buf_slice(&other), &joined);
    if (!e && joined.n)
        e = secrets_end_edit(b, &account_definitions, &edit, buf_slice(&draft.before), &joined);
    account_draft_done(&draft);
    buf_wipe(&other);
    buf_wipe(&joined);
    return e;
}

const struct definition_kind account_definitions = {
    .name = "account",
    .apply = apply_account,
    .remove = remove_account,
    .wait_saved = wait_until_saved,
    .list = list_accounts,
    .describe = describe_account,
    .merge = merge_accounts,
    .join = join_accounts,
    .prepare = cluster_keys_prepare,
    .entered = first_users_enter_cluster,
    .caught_up = first_users_create,
};
