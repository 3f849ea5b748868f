/* careless_bugs.c: makes `skylark admin` act as in release 0.3.0, which had neither function. */
#include "admin/definitions_file/plan.h"
#include "admin/loss/loss.h"
#include "sim/model/workload.h"

__typeof__(file_keep_values) __real_file_keep_values, __wrap_file_keep_values;
__typeof__(loss_add_change) __real_loss_add_change, __wrap_loss_add_change;

void __wrap_file_keep_values(const struct file_plan *plan, struct file_item *item,
                             struct file_change *change)
{
    if (!bug_is_planted(plan->source.p ? "unchanged-file-applied" : "omitted-retention-dropped"))
        __real_file_keep_values(plan, item, change);
}

void __wrap_loss_add_change(struct job *j, struct loss_change change)
{
    if (!bug_is_planted("loss-not-announced")) __real_loss_add_change(j, change);
}
