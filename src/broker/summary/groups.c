/* Answers GET_GROUP_SUMMARIES. */
#include "broker/handlers.h"
#include "broker/summary/census.h"

static enum walk_result write_groups(struct walk *walk)
{
    if (!walk->at) walk_open_rows(walk);
    for (; walk->budget > 0; walk->budget -= COST_OF_ROW) {
        const struct map_entry *entry = map_next(&census_of(walk)->groups, &walk->at);
        if (!entry) return WALK_DONE;
        const struct census_group *group = entry->value;
        bean_write(&walk->json, &group_summary_bean, &group->row);
    }
    walk_reserve_rows(walk, census_of(walk)->groups.count);
    return WALK_MORE;
}

void handle_group_summaries(struct broker *broker, struct call *call)
{
    if (progress_defer(broker, call)) return;
    static walk_step *const steps[] = {CENSUS_STEPS, write_groups, walk_reply_rows, NULL};
    struct group_summaries_header header;
    err_t error = header_decode(&group_summaries_kind, call->frame, &header);
    if (error) {
        call_fail(call, error);
        return;
    }
    struct census *census = census_new(broker, call, steps, sizeof *census);
    census->with_ages = header.ages;
    census->with_diff = header.diff;
    walk_start(&census->walk);
}
