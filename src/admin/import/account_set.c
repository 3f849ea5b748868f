#include "admin/import/account_set.h"

#include "auth/changes.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

struct slice account_set_copy(struct account_set *set, struct slice text)
{
    struct slice copy = text.n ? arena_copy(set->arena, text) : SLICE("");
    set->is_full |= !copy.p;
    return copy.p ? copy : SLICE("");
}

struct slice account_set_format(struct account_set *set, const char *format, ...)
{
    char text[IMPORT_MAX_NOTE_BYTES + 1];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    return account_set_copy(set, slice_text(text));
}

static void append(struct account_set *set, void **items, size_t *count, const void *item,
                   size_t size)
{
    void *slot = set->is_full ? NULL : arena_list_add(set->arena, items, count, size);
    if (slot) memcpy(slot, item, size);
    set->is_full = !slot;
}

#define APPEND(set, list, item)                                                                    \
    append(set, (void **)&(list).items, &(list).count, item, sizeof *(list).items)

void account_set_note(struct account_set *set, struct slice place, struct slice username,
                      struct slice text)
{
    struct import_note note = {place, username, text};
    APPEND(set, set->notes, &note);
}

void account_set_add(struct account_set *set, const struct imported_account *account)
{
    struct imported_account copy = *account;
    copy.order = set->accounts.count;
    copy.acl.subject = account_set_format(set, "User:%.*s", SLICE_ARG(copy.user.username));
    set->is_full |= set->accounts.count >= IMPORT_MAX_ACCOUNTS;
    APPEND(set, set->accounts, &copy);
}

static struct acl_policy_info *find_policy(const struct acl_info *acl, struct slice type)
{
    for (size_t i = 0; i < acl->policies.count; i++) {
        if (slice_eq(acl->policies.items[i].policy_type, type)) return &acl->policies.items[i];
    }
    return NULL;
}

void account_set_add_entry(struct account_set *set, struct acl_info *acl, struct slice policy_type,
                           const struct acl_entry_info *entry)
{
    struct acl_policy_info empty = {.policy_type = policy_type};
    if (!find_policy(acl, policy_type)) APPEND(set, acl->policies, &empty);
    struct acl_policy_info *policy = find_policy(acl, policy_type);
    if (policy) APPEND(set, policy->entries, entry);
}

static int by_name(const void *a, const void *b)
{
    const struct imported_account *x = a, *y = b;
    return slice_compare(x->user.username, y->user.username);
}

static int by_name_and_order(const void *a, const void *b)
{
    const struct imported_account *x = a, *y = b;
    int order = by_name(a, b);
    return order ? order : (x->order > y->order) - (x->order < y->order);
}

void account_set_sort(struct account_set *set)
{
    struct imported_account *all = set->accounts.items;
    size_t kept = 1;
    if (!set->accounts.count) return;
    qsort(all, set->accounts.count, sizeof *all, by_name_and_order);
    for (size_t i = 1; i < set->accounts.count; i++) {
        const struct imported_account *first = &all[kept - 1];
        if (by_name(first, &all[i]))
            all[kept++] = all[i];
        else
            account_set_note(set, all[i].place, all[i].user.username,
                             account_set_format(set, "skipped: the account at %.*s comes first",
                                                SLICE_ARG(first->place)));
    }
    set->accounts.count = kept;
}

struct imported_account *account_set_find(const struct account_set *set, struct slice name)
{
    struct imported_account key = {.user.username = name};
    if (!set->accounts.count) return NULL;
    return bsearch(&key, set->accounts.items, set->accounts.count, sizeof key, by_name);
}

void account_set_attach_acl(struct account_set *set, struct slice place, const struct acl_info *acl)
{
    const struct slice prefix = SLICE("User:");
    struct slice name = slice_skip(acl->subject, slice_starts(acl->subject, prefix) ? prefix.n : 0);
    struct imported_account *account = account_set_find(set, name);
    if (!account) {
        account_set_note(set, place, name, SLICE("skipped an ACL: there is no such user"));
        return;
    }
    /* A Java broker keeps a policy whose last entry was deleted, but accepts no such policy. */
    for (size_t p = 0; p < acl->policies.count; p++) {
        const struct acl_policy_info *policy = &acl->policies.items[p];
        bool is_default = slice_eq(policy->policy_type, SLICE("Default"));
        for (size_t i = 0; i < policy->entries.count; i++) {
            account_set_add_entry(set, &account->acl,
                                  is_default ? SLICE("Default") : SLICE("Custom"),
                                  &policy->entries.items[i]);
        }
    }
}

static err_t refuse_full(void)
{
    return err_new(ERR_CONFIG, "more than %d accounts, or more than %d MiB of them",
                   IMPORT_MAX_ACCOUNTS, IMPORT_MAX_BYTES >> 20);
}

err_t account_set_read_lists(struct account_set *set, struct slice place, struct slice users,
                             struct slice acls)
{
    struct user_info_list user_list;
    struct acl_info_list acl_list;
    err_t e = user_infos_decode(users, set->arena, &user_list);
    if (!e) e = acl_infos_decode(acls, set->arena, &acl_list);
    if (e) return err_in(e, "%.*s", SLICE_ARG(place));
    for (size_t i = 0; i < user_list.count; i++) {
        struct imported_account account = {.user = user_list.items[i], .place = place};
        if (!account.user.user_type.n) account.user.user_type = SLICE("Normal");
        if (!account.user.user_status.n) account.user.user_status = SLICE("enable");
        account_set_add(set, &account);
    }
    account_set_sort(set);
    for (size_t i = 0; i < acl_list.count; i++) {
        account_set_attach_acl(set, place, &acl_list.items[i]);
    }
    return set->is_full ? refuse_full() : NULL;
}

static err_t check_account(struct auth *trial, const struct imported_account *account)
{
    const struct acl_info *acl = account->acl.policies.count ? &account->acl : NULL;
    if (!slice_trim(account->user.password).n)
        return err_new(ERR_CONFIG,
                       "%.*s: user \"%.*s\" has no password; a broker shows passwords only to a "
                       "Super user, with authentication on",
                       SLICE_ARG(account->place), SLICE_ARG(account->user.username));
    err_t cause = auth_put_account(trial, &account->user, NULL);
    if (!cause && acl) cause = auth_set_acl(trial, acl->subject, acl);
    auth_remove_account(trial, account->user.username);
    if (!cause) return NULL;
    err_t e =
        err_new(ERR_CONFIG, "%.*s: user \"%.*s\" cannot be imported: %s", SLICE_ARG(account->place),
                SLICE_ARG(account->user.username), err_text(cause));
    err_free(cause);
    return e;
}

err_t account_set_finish(struct account_set *set)
{
    account_set_sort(set);
    if (set->is_full) return refuse_full();
    struct auth *trial = auth_new_in_memory();
    err_t e = NULL;
    for (size_t i = 0; !e && i < set->accounts.count; i++) {
        e = check_account(trial, &set->accounts.items[i]);
    }
    err_drop(auth_close(trial), "a table without a file cannot fail");
    return e;
}

bool same_user(const struct user_info *a, const struct user_info *b)
{
    if (a->password.n && b->password.n && !slice_eq(a->password, b->password)) return false;
    return slice_eq(a->user_type, b->user_type) && slice_eq(a->user_status, b->user_status);
}

static bool same_texts(const struct slice *a, const struct slice *b, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (!slice_eq(a[i], b[i])) return false;
    }
    return true;
}

static bool same_entry(const struct acl_entry_info *a, const struct acl_entry_info *b)
{
    return slice_eq(a->resource, b->resource) && slice_eq(a->decision, b->decision) &&
           a->actions.count == b->actions.count && a->source_ips.count == b->source_ips.count &&
           same_texts(a->actions.items, b->actions.items, a->actions.count) &&
           same_texts(a->source_ips.items, b->source_ips.items, a->source_ips.count);
}

bool same_acl(const struct acl_info *a, const struct acl_info *b)
{
    if (a->policies.count != b->policies.count) return false;
    for (size_t p = 0; p < a->policies.count; p++) {
        const struct acl_policy_info *x = &a->policies.items[p];
        const struct acl_policy_info *y = find_policy(b, x->policy_type);
        if (!y || x->entries.count != y->entries.count) return false;
        for (size_t i = 0; i < x->entries.count; i++) {
            if (!same_entry(&x->entries.items[i], &y->entries.items[i])) return false;
        }
    }
    return true;
}

size_t acl_entry_count(const struct acl_info *acl)
{
    size_t count = 0;
    for (size_t p = 0; p < acl->policies.count; p++) {
        count += acl->policies.items[p].entries.count;
    }
    return count;
}
