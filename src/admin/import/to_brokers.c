/* Writes imported accounts to running brokers.
 *
 * A user and its ACL need separate requests. So a new user is first created disabled, with a
 * placeholder for a password, and gets its real password last. An import that is interrupted thus
 * leaves no user with a part of an ACL, and the next one can tell which users it must complete. */
#include "admin/account/preview.h"
#include "admin/import/import.h"
#include "admin/rollout.h"

#include <inttypes.h>

#define PLACEHOLDER "skylark-import-incomplete-"

enum { BATCH_ITEMS = 128 };
enum step { STEP_CREATE_USER, STEP_DELETE_ACL, STEP_CREATE_ACL, STEP_UPDATE_USER, STEPS };

static bool is_change(const struct import_item *item)
{
    return item->result == IMPORT_CREATED || item->result == IMPORT_REPLACED;
}

static void ask(struct job *j, struct import_item *item, struct request r)
{
    r.timeout_ms = IMPORT_REQUEST_TIMEOUT_MS;
    rollout_ask(j, item->broker, &r, item);
}

static void create_user(struct job *j, struct import_item *item)
{
    struct create_user_header *h = job_take(j, sizeof *h);
    struct user_info user = {
        .username = item->account->user.username,
        .password = job_text(j, PLACEHOLDER "%016" PRIx64, random_u64(&j->random)),
        .user_status = SLICE("disable"),
        .user_type = SLICE("Normal"),
    };
    h->username = user.username;
    ask(j, item,
        (struct request){REQUEST_AUTH_CREATE_USER, &create_user_kind, h,
                         job_encode(j, &user_info_bean, &user)});
}

static void delete_acl(struct job *j, struct import_item *item)
{
    struct delete_acl_header *h = job_take(j, sizeof *h);
    h->subject = item->account->acl.subject;
    ask(j, item, (struct request){REQUEST_AUTH_DELETE_ACL, &delete_acl_kind, h});
}

static void create_acl(struct job *j, struct import_item *item)
{
    struct create_acl_header *h = job_take(j, sizeof *h);
    h->subject = item->account->acl.subject;
    ask(j, item,
        (struct request){REQUEST_AUTH_CREATE_ACL, &create_acl_kind, h,
                         job_encode(j, &acl_info_bean, &item->account->acl)});
}

static void update_user(struct job *j, struct import_item *item)
{
    struct update_user_header *h = job_take(j, sizeof *h);
    h->username = item->account->user.username;
    ask(j, item,
        (struct request){REQUEST_AUTH_UPDATE_USER, &update_user_kind, h,
                         job_encode(j, &user_info_bean, &item->account->user)});
}

static void take_step(struct job *j, struct import_item *item, enum step step)
{
    const struct imported_account *wanted = item->account, *old = item->existing;
    bool acl_differs = !old || !same_acl(&old->acl, &wanted->acl);
    if (step == STEP_CREATE_USER && !old) create_user(j, item);
    if (step == STEP_DELETE_ACL && acl_differs && old && old->acl.policies.count)
        delete_acl(j, item);
    if (step == STEP_CREATE_ACL && acl_differs && wanted->acl.policies.count) create_acl(j, item);
    if (step == STEP_UPDATE_USER) update_user(j, item);
}

static void note_failures(struct job *j)
{
    for (size_t i = 0; i < j->replies.list.count; i++) {
        const struct reply *r = j->replies.list.items[i];
        struct import_item *item = (struct import_item *)r->tag;
        if (!r->code) continue;
        item->is_broken = true;
        job_note_failure(j, r,
                         job_text(j, "user \"%.*s\": %.*s", SLICE_ARG(item->account->user.username),
                                  SLICE_ARG(r->text)));
    }
}

/* Returns false if all is done. After a failure, no further batch begins. */
static bool advance(struct job *j, struct acl_import *im)
{
    if (++im->step < STEPS) return true;
    if (j->failures.list.count || im->batch_end == im->item_count) return false;
    im->step = 0;
    im->batch_begin = im->batch_end;
    im->batch_end += BATCH_ITEMS;
    if (im->batch_end > im->item_count) im->batch_end = im->item_count;
    job_progress(j, (int64_t)im->batch_begin, (int64_t)im->item_count);
    return true;
}

static void send_changes(struct job *j)
{
    struct acl_import *im = j->state;
    note_failures(j);
    while (!j->asked.list.count && advance(j, im)) {
        for (size_t i = im->batch_begin; i < im->batch_end; i++) {
            struct import_item *item = &im->items[i];
            if (is_change(item) && !item->is_broken) take_step(j, item, im->step);
        }
    }
    if (j->asked.list.count) {
        job_wait(j, send_changes);
        return;
    }
    for (size_t i = 0; i < im->item_count; i++) {
        struct import_item *item = &im->items[i];
        if (item->is_broken || (is_change(item) && i >= im->batch_end))
            item->result = IMPORT_FAILED;
    }
    rollout_wait(j, import_report);
}

static void plan_item(struct job *j, struct import_item *item)
{
    struct acl_import *im = j->state;
    const struct imported_account *old = item->existing;
    struct slice caller = slice_text(admin_options(j->admin)->credentials.access_key);
    bool is_incomplete = old && slice_starts(old->user.password, SLICE(PLACEHOLDER));
    item->result = import_decide(im, item->account, is_incomplete ? NULL : old);
    if (item->result != IMPORT_REPLACED || !slice_eq(caller, item->account->user.username)) return;
    item->result = IMPORT_KEPT;
    account_set_note(&im->set, item->broker->address, caller,
                     SLICE("not replaced: this user signs the import, which would be locked out"));
}

static err_t plan_broker(struct job *j, struct reply *const *replies)
{
    struct acl_import *im = j->state;
    struct account_set existing = {.arena = job_arena(j)};
    bool is_withheld = false;
    err_t e = import_read_accounts(replies, &existing);
    for (size_t i = 0; !e && i < im->set.accounts.count; i++) {
        struct import_item *item = &im->items[im->item_count++];
        item->account = &im->set.accounts.items[i];
        item->broker = replies[0]->tag;
        item->existing = account_set_find(&existing, item->account->user.username);
        plan_item(j, item);
        if (item->existing && item->result == IMPORT_REPLACED)
            account_preview_replacement(
                j, &(struct account_state){item->existing->user, item->existing->acl},
                &(struct account_state){item->account->user, item->account->acl});
        is_withheld |= item->existing && !item->existing->user.password.n;
    }
    if (is_withheld && !im->overwrites)
        account_set_note(&im->set, replies[0]->broker.address, (struct slice){NULL, 0},
                         SLICE("passwords were not compared: with authentication off, the broker "
                               "does not show them; --overwrite sets them"));
    return e;
}

static void on_accounts(struct job *j)
{
    struct acl_import *im = j->state;
    im->items =
        job_take(j, (j->brokers.list.count * im->set.accounts.count + 1) * sizeof *im->items);
    err_t e = NULL;
    for (size_t i = 0; !e && i + 1 < j->replies.list.count; i += 2) {
        e = plan_broker(j, &j->replies.list.items[i]);
    }
    im->step = STEPS;
    if (e)
        job_fail(j, err_in(e, "nothing was imported"));
    else if (im->is_dry_run)
        import_report(j);
    else
        loss_check(j, send_changes);
}

static void ask_accounts(struct job *j)
{
    for (size_t i = 0; i < j->brokers.list.count; i++) {
        import_ask_accounts(j, &j->brokers.list.items[i].broker, NULL);
    }
    job_wait(j, on_accounts);
}

void import_to_brokers(struct job *j)
{
    rollout_find_writers_and_slaves(j, ask_accounts);
}
