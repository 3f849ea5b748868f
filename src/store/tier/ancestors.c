/* ancestors.c: learns of the segments that another lineage has rewritten (T9).
 *
 * A rewrite lacks what its writer has dropped, and a restored store may still want that. So it
 * counts only once it is in that lineage's oldest manifest, when the sweep deletes the old objects.
 */
#include "store/tier/state.h"

bool tier_borrows_segments(const struct tier *t)
{
    const struct manifest *m = t->manifest;
    for (size_t i = 0; i < m->segment_count; i++)
        if (!manifest_owns(m, &m->segments[i].id)) return true;
    return false;
}

static void on_read(struct tier *t)
{
    if (t->head.manifest) manifest_take_rewrites(t->draft.manifest, t->head.manifest);
    t->draft.after_rewrites(t);
}

/* A leader of the group needs nothing that its predecessor has dropped. */
static void on_listed(struct tier *t)
{
    struct tier_head *head = &t->head;
    if (t->is_writer || t->draft.origin == ORIGIN_RESTORE) head->position.number = head->oldest;
    if (head->position.number)
        tier_read_head(t, on_read);
    else
        on_read(t);
}

void tier_take_rewrites(struct tier *t, uint64_t lineage, tier_step *next)
{
    t->draft.after_rewrites = next;
    tier_list_head(t, (struct tier_position){lineage}, on_listed);
}

/* --- The task --- */

static err_t encode_draft(struct tier *t)
{
    return manifest_encode(t->draft.manifest, &t->draft.plain);
}

static void on_encoded(struct tier *t)
{
    if (t->job.e)
        tier_job_retry(&t->job, err_text(t->job.e), tier_advance);
    else
        tier_save_draft(t);
}

static void visit_next(struct tier *t);

/* A manifest that cannot be read is left to the next time. */
static void on_visited(struct tier *t)
{
    struct manifest *m = t->draft.manifest;
    uint64_t successor = t->head.closing.successor;
    if (successor != m->header.position.lineage && m->ancestor_count < MANIFEST_ANCESTORS_MAX)
        manifest_add_ancestor(m, successor, 0);
    visit_next(t);
}

static void visit_next(struct tier *t)
{
    const struct manifest *m = t->draft.manifest;
    while (t->draft.ancestor < m->ancestor_count) {
        const struct ancestor *ancestor = &m->ancestors[t->draft.ancestor++];
        if (ancestor->owned_up_to) continue;
        tier_take_rewrites(t, ancestor->lineage, on_visited);
        return;
    }
    if (!memcmp(m->segments, t->manifest->segments, m->segment_count * sizeof *m->segments))
        tier_finish_task(t);
    else if (t->draft.origin == ORIGIN_RESTORE) /* A copy changes only its own disk. */
        tier_job_work(&t->job, encode_draft, on_encoded);
    else
        tier_write_next(t);
}

void tier_follow_owners(struct tier *t)
{
    if (t->copy) t->draft.origin = ORIGIN_RESTORE;
    tier_begin_draft(t, visit_next);
}
