/* unknown_names.h: notes the topics and groups of an ACL that do not exist. Thread: loop. */
#ifndef SKYLARK_ADMIN_ACCOUNT_UNKNOWN_NAMES_H
#define SKYLARK_ADMIN_ACCOUNT_UNKNOWN_NAMES_H

#include "admin/account/account.h"

/* Calls loss_note() for each of `resources`, such as "Topic:a,Group:b", that names one topic or
 * group which none of rollout_masters() has. It says nothing unless all of them list their names,
 * and it never fails the job. `next` finds j->state and j->replies unchanged. */
void account_note_unknown_names(struct job *j, struct slice resources, job_phase *next);

#endif
