/* replacement.h: finds what new settings take away from consumer groups, for admin/loss/loss.h.
 * Thread: loop. */
#ifndef SKYLARK_ADMIN_GROUP_REPLACEMENT_H
#define SKYLARK_ADMIN_GROUP_REPLACEMENT_H

#include "admin/group/group.h"

/* Adds the losses of one group. The attributes of `wanted` are edits. */
void group_add_losses(struct job *j, const struct group_config *now,
                      const struct group_config *wanted);
/* Reads these groups from j->brokers, adds their losses, and calls loss_check(). It creates no
 * group, and leaves j->state as it is. `wanted` lasts as long as the job. */
void group_check_replacement(struct job *j, const struct group_config *wanted, size_t count,
                             job_phase *next);

#endif
