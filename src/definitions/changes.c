/* changes.c: queues the owner's changes, and commits them in batches.
 *
 * A batch is computed from the copy, and written with a new head on condition that the head is
 * unchanged. After a lost race it is computed again. From the fourth loss on, the leader pauses for
 * a random time that doubles up to 2 s.
 */
#include "definitions/engine.h"

#include <assert.h>
#include <stdlib.h>

struct change {
    struct list_node node;
    struct slice kind, name;
    definitions_edit *edit;
    definitions_done *done;
    void *ctx;
    err_t refusal;    /* from the last run of `edit` */
    bool has_written; /* in the transaction in flight */
    int64_t sequence;
};

void definitions_propose(struct definitions *d, struct slice kind, struct slice name,
                         definitions_edit *edit, definitions_done *done, void *ctx)
{
    struct change *c = must_alloc(sizeof *c + kind.n + name.n + 2);
    char *space = (char *)(c + 1);
    *c = (struct change){.edit = edit, .done = done, .ctx = ctx};
    c->kind = slice_of(slice_place(&space, kind), kind.n);
    c->name = slice_of(slice_place(&space, name), name.n);
    bool is_excess = d->changes.count++ >= DEFINITIONS_QUEUED_MAX;
    list_add(is_excess ? &d->changes.excess : &d->changes.queued, &c->node);
    engine_wake(d);
}

static void answer(struct definitions *d, struct change *c)
{
    list_remove(&c->node);
    d->changes.count--;
    c->done(c->ctx, c->refusal, c->sequence);
    free(c);
}

/* Moves the changes of the transaction back to the front of the queue. */
static void requeue(struct definitions *d)
{
    LIST_EACH(&d->changes.queued, node) {
        list_remove(node);
        list_add(&d->changes.in_commit, node);
    }
    list_move(&d->changes.in_commit, &d->changes.queued);
}

static void refuse_all(struct definitions *d, struct list *changes, enum err_code code,
                       const char *reason)
{
    struct list refused;
    list_move(changes, &refused);
    LIST_EACH(&refused, node) {
        struct change *c = LIST_OWNER(node, struct change, node);
        err_free(c->refusal);
        c->refusal = err_new(code, "%s%s", reason,
                             c->has_written ? "; the change may still take effect" : "");
        answer(d, c);
    }
}

void changes_fail(struct definitions *d, const char *reason)
{
    requeue(d);
    refuse_all(d, &d->changes.queued, ERR_NOT_AVAILABLE, reason);
    changes_refuse_excess(d);
}

void changes_refuse_excess(struct definitions *d)
{
    refuse_all(d, &d->changes.excess, ERR_BUSY,
               "too many changes of definitions are waiting; try again later");
}

void changes_finish(struct definitions *d)
{
    if (!d->changes.is_committed) return;
    d->changes.is_committed = false;
    LIST_EACH(&d->changes.in_commit, node) {
        answer(d, LIST_OWNER(node, struct change, node));
    }
    engine_note_progress(d);
}

/* --- building a transaction --- */

static bool changes_nothing(const struct definition *current, const struct definition_draft *draft)
{
    switch (draft->action) {
    case DEFINITION_PUT:
        return definition_is_live(current) && slice_eq(current->spec, buf_slice(&draft->spec));
    case DEFINITION_DELETE: return !definition_is_live(current);
    case DEFINITION_SEED: return current != NULL;
    default: return true;
    }
}

/* Seeds count down, so that the earlier one wins a join. Below a horizon, a new record would be
 * taken for one whose tombstone was collected. */
static int64_t choose_stamp(const struct definitions *d, const struct definition_draft *draft)
{
    if (draft->action != DEFINITION_SEED || d->cache.set.head.horizon) return engine_next_stamp(d);
    return stamp_max(STAMP_FIRST - tasks_wall_ms(d->tasks), 1);
}

static err_t make_record(const struct definitions *d, const struct change *c,
                         const struct definition *current, const struct definition_draft *draft,
                         struct definition **out)
{
    if (!current && d->copy.set.count + d->changes.drafts.count >= DEFINITIONS_MAX)
        return err_new(ERR_INVALID,
                       "the cluster has reached the limit of %d definitions, which "
                       "includes recently deleted ones",
                       DEFINITIONS_MAX);
    int64_t stamp = choose_stamp(d, draft);
    struct definition fields = {.kind = c->kind, .name = c->name, .deleted = stamp};
    if (draft->action == DEFINITION_DELETE) {
        fields.note = buf_slice(&draft->spec);
    } else {
        fields.spec = draft->spec.p ? buf_slice(&draft->spec) : SLICE("");
        fields.id = definition_is_live(current) ? current->id : stamp;
        fields.changed = stamp;
        fields.deleted = current ? current->deleted : 0;
        if (current) fields.note = current->note;
    }
    return definition_new(&fields, out);
}

/* Returns the size of what the change writes. */
static size_t draft_change(struct definitions *d, struct change *c)
{
    const struct definition *current = definitions_find(d, c->kind, c->name);
    struct definition_draft draft = {0};
    struct definition *r = NULL;
    err_free(c->refusal);
    c->refusal = c->edit(c->ctx, current, &draft);
    if (!c->refusal && !changes_nothing(current, &draft))
        c->refusal = make_record(d, c, current, &draft, &r);
    buf_done(&draft.spec);
    if (!r) return 0;
    size_t size_bytes = r->key.n + r->value.n;
    c->has_written = true;
    record_set_put(&d->changes.drafts, r);
    definition_unref(r);
    return size_bytes;
}

static void on_batch_ended(struct definitions *d, enum commit_result result)
{
    const struct commit *commit = &d->commit;
    struct head head = head_decode(commit->new_head.p ? commit->new_head : commit->expected_head);
    d->changes.is_committed = result == COMMIT_APPLIED;
    LIST_EACH(&d->changes.in_commit, node) {
        struct change *c = LIST_OWNER(node, struct change, node);
        c->sequence = head.sequence;
        c->has_written &= d->changes.is_committed;
    }
    if (!d->changes.is_committed) requeue(d);
}

void changes_commit(struct definitions *d)
{
    assert(d->copy.is_following && !updates_count(&d->copy.pending));
    assert(list_empty(&d->changes.in_commit));
    size_t count = 0, size_bytes = 0;
    for (; !list_empty(&d->changes.queued) && commit_has_space(count, size_bytes); count++) {
        struct change *c = LIST_OWNER(list_first(&d->changes.queued), struct change, node);
        list_remove(&c->node);
        list_add(&d->changes.in_commit, &c->node);
        size_bytes += draft_change(d, c);
    }
    struct updates writes = {0};
    record_set_diff(&(struct record_set){0}, &d->changes.drafts, &writes);
    for (size_t i = 0; i < writes.end; i++)
        commit_add(d, writes.items[i].record->key, writes.items[i].record->value);
    commit_send(d, writes.end ? &d->cache.set.head : NULL, on_batch_ended);
    updates_done(&writes);
    record_set_done(&d->changes.drafts);
}
