/* preview.h: finds the rights that a change of an account removes, for admin/loss/loss.h.
 * Thread: loop. */
#ifndef SKYLARK_ADMIN_ACCOUNT_PREVIEW_H
#define SKYLARK_ADMIN_ACCOUNT_PREVIEW_H

#include "admin/account/account.h"
#include "admin/loss/loss.h"

/* An account as a broker has it. A user without type and status is Normal and enabled. */
struct account_state {
    struct user_info user;
    struct acl_info acl;
};

/* Tries the change on a copy of the account, and adds what the user loses to the job's losses. */
void account_preview(struct job *j, const struct account_state *now,
                     const struct account_change *change);
/* Does the same for an account that is replaced as a whole. */
void account_preview_replacement(struct job *j, const struct account_state *now,
                                 const struct account_state *next);
/* Previews j->state, a struct account_change, on each of j->brokers, and then calls loss_check().
 */
void account_check_change(struct job *j, job_phase *next);

#endif
