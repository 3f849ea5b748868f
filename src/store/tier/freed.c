/* freed.c: remembers an expiry whose objects are deleted before a manifest says so (T13).
 *
 * The manifest that could not be written is saved on the local disk first. What it lacks stays
 * expired under any later rule, and the file goes once a committed manifest has caught up.
 */
#include "store/tier/state.h"

#include "base/log.h"
#include "codec/lmq.h"

#include <stdio.h>

static const char *path_of(const struct store *s, char out[static PATH_BYTES])
{
    snprintf(out, PATH_BYTES, "%s/tier-freed", s->options.root);
    return out;
}

err_t tier_remove_freed(const struct store *s)
{
    char path[PATH_BYTES];
    err_t e = fs_remove_for_good(s->fs, path_of(s, path));
    if (err_code(e) != ERR_NOT_FOUND) return e;
    err_free(e);
    return NULL;
}

err_t tier_load_freed(struct tier *t)
{
    char path[PATH_BYTES];
    enum manifest_origin origin;
    err_t e = local_copy_read(t->store->fs, path_of(t->store, path), &t->freed, &origin);
    if (!e && !t->freed->header.position.lineage) manifest_unref(&t->freed);
    if (err_code(e) != ERR_CORRUPT) return e;
    err_free(e);
    log_warn("tier.freed_corrupt path=\"%s\" text=\"the file is corrupt and is removed; raise no "
             "retention until uploads work, or consumers stop at deleted objects\"",
             path);
    return tier_remove_freed(t->store);
}

err_t tier_save_freed(struct tier *t)
{
    char path[PATH_BYTES];
    struct manifest *m = manifest_copy(t->draft.manifest);
    manifest_prune(m);
    err_t e = manifest_encode(m, &t->draft.plain);
    manifest_unref(&m);
    if (e) return e;
    return local_copy_write(t->store->fs, path_of(t->store, path), buf_slice(&t->draft.plain),
                            ORIGIN_LEADER);
}

/* A moved store begins a new lineage, which still lists the segments that the old one has freed. */
static bool covers(const struct tier *t, const struct segment_id *id)
{
    uint64_t lineage = t->freed->header.position.lineage;
    if (lineage == tier_local_position(t).lineage || lineage == id->lineage) return true;
    return manifest_find_ancestor(t->freed, id->lineage) && manifest_owns(t->freed, id);
}

bool tier_was_freed(const struct tier *t, struct slice topic, const struct tier_segment *segment)
{
    const struct manifest *m = t->freed;
    if (!m || !covers(t, &segment->id)) return false;
    const struct manifest_topic *row = manifest_find_topic(m, topic);
    bool is_gone = !row || row->last_record < row->kept_from;
    return segment->log_end <= (is_gone ? m->header.log_end : row->kept_from);
}

bool tier_lists_freed(const struct tier *t, const struct manifest *m)
{
    for (size_t i = 0, first; t->freed && i < m->topic_count; i++) {
        const struct manifest_topic *topic = &m->topics[i];
        struct slice name = manifest_topic_name(m, topic);
        bool only_follows = name_is_lmq(name) && !m->queues[topic->first_queue].oldest_end;
        if (!only_follows && manifest_topic_range(m, topic, &first) &&
            tier_was_freed(t, name, &m->segments[first]))
            return true;
    }
    return false;
}

static err_t remove_file(struct tier *t)
{
    return tier_remove_freed(t->store);
}

/* A file that cannot be removed expires nothing more, and the next start tries again. */
void tier_forget_freed(struct tier *t)
{
    manifest_unref(&t->freed);
    tier_job_work(&t->job, remove_file, tier_finish_task);
}
