/* copies.c: gives a copied store the manifest that a restore would (T10). The tier has no task
 * before that, so these functions may replace its manifest. */
#include "store/tier/state.h"

#include "base/log.h"

#include <stdio.h>

static err_t save_identity(struct tier *t)
{
    return tier_identity_save(t->store->fs, t->store->options.root, &t->identity);
}

static const struct ancestor *find_source(const struct tier *t, uint64_t lineage)
{
    for (size_t i = 0; i < t->identity.source_count; i++)
        if (t->identity.sources[i].lineage == lineage) return &t->identity.sources[i];
    return NULL;
}

static void note_sources(struct tier *t)
{
    const struct manifest *m = t->manifest;
    struct ancestor *sources = t->identity.sources;
    memcpy(sources, m->ancestors, m->ancestor_count * sizeof *sources);
    sources[m->ancestor_count] = (struct ancestor){m->header.position.lineage, MANIFEST_NUMBER_MAX};
    t->identity.source_count = m->ancestor_count + 1;
}

static err_t fork_manifest(struct tier *t)
{
    struct store_fork fork = t->identity.fork;
    struct manifest *m = manifest_copy(t->manifest);
    for (size_t i = 0; fork.takes_over && i < m->ancestor_count; i++) {
        const struct ancestor *source = find_source(t, m->ancestors[i].lineage);
        if (source) m->ancestors[i] = *source;
    }
    manifest_add_ancestor(m, t->told.lineage, 0);
    err_t e = local_copy_fork(t->store->fs, t->store->options.root, m, (uint64_t)fork.lineage,
                              fork.takes_over);
    if (!e) {
        tier_take_manifest(t, manifest_ref(m), ORIGIN_RESTORE);
        t->told = (struct tier_position){0};
    }
    manifest_unref(&m);
    return e;
}

/* The plan is saved first, so that a start after a crash completes it. */
static err_t complete_fork(struct tier *t)
{
    bool has_forked = tier_local_position(t).lineage == (uint64_t)t->identity.fork.lineage;
    err_t e = save_identity(t);
    if (!e && !has_forked) e = fork_manifest(t);
    if (e) return e;
    t->identity.is_forking = false;
    e = save_identity(t);
    t->identity.is_forking = e != NULL;
    return e;
}

static err_t begin_fork(struct tier *t, bool takes_over)
{
    if (t->is_copied) note_sources(t);
    t->identity.fork = (struct store_fork){(int64_t)(random_u64(&t->random) >> 4 | 1), takes_over};
    t->identity.is_forking = true;
    return complete_fork(t);
}

/* A fork of the local manifest would skip the messages between its end and the log. */
static bool lacks_history(const struct tier *t)
{
    int64_t log_end = t->manifest->header.log_end;
    return tier_lacks_manifest(t->store) ||
           (t->origin == ORIGIN_FOLLOWER && log_end && log_end < store_log_min(t->store));
}

static err_t become_copy(struct tier *t)
{
    if (lacks_history(t) && !t->may_abandon)
        return err_new(ERR_CONFIG,
                       "this store was copied or moved without a current " TIER_LOCAL_FILE
                       "; create the file " TAKE_OVER_FILE " in storePathRootDir if it replaces "
                       "the original, or " TIER_ABANDON_FILE " to go without the tiered messages");
    log_warn("tier.store_copied root=\"%s\" text=\"this store was copied or moved, so it only "
             "reads the original's objects, and begins a tier and a backup of its own. If it "
             "replaces the original, create the file " TAKE_OVER_FILE " in that directory and "
             "restart the broker\"",
             t->store->options.root);
    return begin_fork(t, false);
}

static err_t take_over(struct tier *t)
{
    bool is_copy = t->is_copied || t->identity.fork.lineage;
    log_info("tier.taking_over root=\"%s\" text=\"%s\"", t->store->options.root,
             is_copy ? "this store replaces the one that it was copied from"
                     : "this store was not copied, so nothing changes");
    return is_copy && !lacks_history(t) ? begin_fork(t, true) : save_identity(t);
}

static err_t load_identity(struct tier *t)
{
    const struct store *s = t->store;
    err_t e = tier_identity_load(s->fs, s->options.root, &t->identity, &t->is_copied);
    if (err_code(e) == ERR_NOT_FOUND) {
        err_free(e);
        return save_identity(t);
    }
    if (t->is_copied) t->identity.is_forking = false;
    return !e && t->identity.is_forking ? complete_fork(t) : e;
}

err_t tier_check_identity(struct tier *t)
{
    struct store *s = t->store;
    char path[PATH_BYTES];
    bool takes_over = false;
    snprintf(path, sizeof path, "%s/" TAKE_OVER_FILE, s->options.root);
    err_t e = load_identity(t);
    if (!e) e = store_file_exists(s->fs, path, &takes_over);
    if (!e && takes_over) e = take_over(t);
    if (!e && takes_over) e = fs_remove_for_good(s->fs, path);
    if (takes_over) t->is_copied = false;
    bool awaits_group = s->options.replication == STORE_FAILOVER && t->identity.record_id;
    return e || awaits_group ? e : store_join_group(s, 0);
}

static err_t settle_copy(struct tier *t, uint64_t record_id)
{
    if (t->identity.is_forking) return complete_fork(t);
    return record_id && record_id == t->identity.record_id ? save_identity(t) : become_copy(t);
}

err_t store_join_group(struct store *s, uint64_t record_id)
{
    struct tier *t = s->tier;
    if (!t || !t->objects) return NULL;
    if (t->is_copied) {
        err_t e = settle_copy(t, record_id);
        if (e) return e;
        t->is_copied = false;
        tier_wake(t);
    }
    if (record_id == t->identity.record_id) return NULL;
    t->identity.record_id = record_id;
    err_drop(save_identity(t), "until the next start, a copy joins as a restored replica does");
    return NULL;
}

/* It may have followed another copy since, but has not returned to the original. */
static bool is_still_copy(const struct tier *t)
{
    const struct tier_identity *identity = &t->identity;
    if (identity->fork.takes_over || !identity->source_count) return false;
    if (tier_is_behind(t) && find_source(t, t->told.lineage)) return false;
    const struct ancestor *original =
        manifest_find_ancestor(t->manifest, identity->sources[identity->source_count - 1].lineage);
    return original && !original->owned_up_to;
}

struct store_fork store_current_fork(const struct store *s)
{
    const struct tier *t = s->tier;
    if (!t) return (struct store_fork){0};
    bool is_current =
        !tier_is_behind(t) && tier_local_position(t).lineage == (uint64_t)t->identity.fork.lineage;
    return is_current || is_still_copy(t) ? t->identity.fork : (struct store_fork){0};
}

bool store_was_copied_with(const struct store *s, int64_t lineage)
{
    return s->tier && find_source(s->tier, (uint64_t)lineage);
}
