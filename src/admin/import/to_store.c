/* Writes imported accounts into the store of a stopped broker. This blocks the loop, which has
 * nothing else to do. A dry run creates and changes no file. */
#include "admin/import/import.h"
#include "auth/changes.h"
#include "rpc/rpc.h"

static const char *store_path(struct job *j, const char *name)
{
    return (const char *)job_text(j, "%.*s/%s", SLICE_ARG(job_param(j, "store")), name).p;
}

static err_t lock_store(struct job *j, bool creates, struct file **out)
{
    struct fs *fs = j->call->fs;
    err_t e = creates ? fs_make_durable_folder(fs, store_path(j, "config")) : NULL;
    if (!e) e = fs_open(fs, store_path(j, "lock"), creates ? FILE_CREATE : FILE_WRITE, out);
    if (!e) e = file_lock(*out);
    if (err_code(e) == ERR_LOCKED)
        return err_in(e, "a broker is using the store; stop it, or import without --store");
    if (creates || err_code(e) != ERR_NOT_FOUND) return e;
    err_drop(e, "a store without a lock file has no broker");
    return NULL;
}

static err_t open_accounts(struct job *j, struct auth **out)
{
    struct auth_options options = {.folder = store_path(j, "config")};
    struct file_info info;
    err_t e = fs_info(j->call->fs, options.folder, &info);
    if (!e) return auth_open(&options, j->call->fs, rpc_tasks(j->call->loop), out);
    if (err_code(e) != ERR_NOT_FOUND) return e;
    err_drop(e, "only a dry run gets here, and finds no accounts");
    *out = auth_new_in_memory();
    return NULL;
}

static err_t import_account(struct acl_import *im, struct auth *accounts,
                            const struct imported_account *wanted)
{
    const struct account *found = auth_find(accounts, wanted->user.username);
    struct imported_account existing = {0};
    if (found) existing.user = found->user;
    if (found && found->acl) existing.acl = *found->acl;
    enum import_result result = import_decide(im, wanted, found ? &existing : NULL);
    im->items[im->item_count++] = (struct import_item){.account = wanted, .result = result};
    if (im->is_dry_run || (result != IMPORT_CREATED && result != IMPORT_REPLACED)) return NULL;
    return auth_put_account(accounts, &wanted->user,
                            wanted->acl.policies.count ? &wanted->acl : NULL);
}

/* A broker with authentication refuses a store with Java's users unless this file exists. ACL 1.0
 * files do not hold those users, so an import from them does not count. */
static err_t mark_imported(struct job *j, const struct acl_import *im)
{
    if (im->is_dry_run || param_has(j->params, "plainAcl")) return NULL;
    return fs_put_file(j->call->fs, store_path(j, "config/users.imported"),
                       SLICE("The Java broker's users have been imported into accounts.json.\n"));
}

static void note_other_owner(struct job *j, struct acl_import *im)
{
    const char *root = store_path(j, "");
    if (!j->call->inspect_file || !j->call->inspect_file(root).is_owned_by_other) return;
    account_set_note(&im->set, slice_text(root), (struct slice){NULL, 0},
                     SLICE("belongs to another user, who cannot read the files that this command "
                           "writes; run it as the broker's user, or chown config/ and lock"));
}

void import_to_store(struct job *j)
{
    struct acl_import *im = j->state;
    struct file *lock = NULL;
    struct auth *accounts = NULL;
    im->items = job_take(j, (im->set.accounts.count + 1) * sizeof *im->items);
    err_t e = lock_store(j, !im->is_dry_run, &lock);
    if (!e) e = open_accounts(j, &accounts);
    for (size_t i = 0; !e && i < im->set.accounts.count; i++) {
        e = import_account(im, accounts, &im->set.accounts.items[i]);
    }
    err_t unsaved = auth_close(accounts);
    if (e)
        err_drop(unsaved, "only the first error is reported");
    else
        e = unsaved ? unsaved : mark_imported(j, im);
    file_close(lock);
    if (e) {
        job_fail(j, e);
        return;
    }
    note_other_owner(j, im);
    import_report(j);
}
