/* deletion_notes.c: remembers a topic's deletion until a worker has written `topics-deleted`.
 *
 * Locally, the missing directory of its queues does that. For the tier it proves nothing, because
 * operators remove queues to have them rebuilt. A note is an empty directory OFFSET/TOPIC. It is
 * created before the queues are renamed, so a crash that keeps the rename keeps the note.
 */
#include "store/tier/state.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define NOTES "%s/tier-deletions"

void tier_note_deletion(struct store *s, struct slice topic, int64_t log_offset)
{
    char path[PATH_BYTES];
    /* A failover group has its deletions in the log. */
    if (!s->tier || s->options.replication == STORE_FAILOVER) return;
    if (!s->tier->upload.lineage && !tier_may_have_topic(s, topic)) return;
    snprintf(path, sizeof path, NOTES "/%" PRId64 "/%.*s", s->options.root, log_offset,
             SLICE_ARG(topic));
    err_drop(fs_make_folder(s->fs, path), "the deletion is saved in a moment");
    s->tier->has_deletion_notes = true;
}

void tier_discard_deletion_notes(struct tier *t)
{
    char path[PATH_BYTES];
    if (!t->has_deletion_notes || !saver_is_clean(&t->store->deleted_topics.saver)) return;
    snprintf(path, sizeof path, NOTES, t->store->options.root);
    store_discard_folder(t->store, path);
    t->has_deletion_notes = false;
}

struct reading {
    const struct store *store;
    struct map ends; /* As in struct deleted_topics. */
    int64_t log_offset;
    err_t e;
};

static void read_topic(void *ctx, const char *name)
{
    struct reading *r = ctx;
    int64_t *end = map_get(&r->ends, slice_text(name));
    if (!end) map_put(&r->ends, slice_text(name), end = must_zero(sizeof *end));
    if (r->log_offset > *end) *end = r->log_offset;
}

static void read_offset(void *ctx, const char *name)
{
    struct reading *r = ctx;
    char path[PATH_BYTES];
    if (r->e || !slice_to_i64(slice_text(name), &r->log_offset)) return;
    snprintf(path, sizeof path, NOTES "/%s", r->store->options.root, name);
    r->e = fs_list(r->store->fs, path, read_topic, r);
}

err_t tier_apply_deletion_notes(struct store *s)
{
    char path[PATH_BYTES];
    struct reading r = {s};
    if (!s->tier) return NULL;
    snprintf(path, sizeof path, NOTES, s->options.root);
    err_t e = fs_list(s->fs, path, read_offset, &r);
    if (e)
        err_free(r.e);
    else
        e = r.e;
    if (!e) e = deleted_topics_merge(&s->deleted_topics, &r.ends);
    if (!e && r.ends.count) e = fs_remove_tree(s->fs, path);
    map_done_with(&r.ends, free);
    return e;
}
