/* copies.c: carries out what copy_rules.c decides, and gives a copy its manifest (T10). The tier
 * has no task before that, so these functions may replace its manifest.
 *
 * A copy gets the manifest that a restored store would get, and remembers which objects the
 * original owned. While the file `copy` exists, that manifest stays local. Without that file, as
 * after `rejoin` or under release 0.3.0, a leader publishes it as a new lineage that owns no older
 * object.
 */
#include "store/tier/state.h"

#include "base/log.h"
#include "store/tier/copy_rules.h"

#include <assert.h>
#include <stdio.h>

static err_t save_identity(struct tier *t)
{
    return tier_identity_save(t->store->fs, t->store->options.root, &t->identity);
}

bool tier_has_marker(const struct store *s, const char *name)
{
    char path[PATH_BYTES];
    bool exists = false;
    snprintf(path, sizeof path, "%s/%s", s->options.root, name);
    err_drop(store_file_exists(s->fs, path, &exists), "the operator's consent is not assumed");
    return exists;
}

static err_t remove_marker(const struct store *s, const char *name)
{
    char path[PATH_BYTES];
    snprintf(path, sizeof path, "%s/%s", s->options.root, name);
    return tier_has_marker(s, name) ? fs_remove_for_good(s->fs, path) : NULL;
}

static void log_copy(const struct tier *t)
{
    log_warn("tier.store_copied root=\"%s\" text=\"this store is a copy, so it writes nothing to "
             "the object store: it has no backup, and keeps all its log files. If it replaces the "
             "original, stop the broker and run 'skylark store take-over' on that directory\"",
             t->store->options.root);
}

err_t tier_set_copy_state(struct tier *t, enum copy_state state)
{
    if (state == t->copy) return NULL;
    err_t e = copy_state_save(t->store->fs, t->store->options.root, state);
    if (!e && !t->copy) log_copy(t);
    if (!e) t->copy = state;
    return e;
}

bool store_is_copy(const struct store *s)
{
    return s->tier && s->tier->copy;
}

static const struct ancestor *find_source(const struct tier *t, uint64_t lineage)
{
    for (size_t i = 0; i < t->identity.source_count; i++)
        if (t->identity.sources[i].lineage == lineage) return &t->identity.sources[i];
    return NULL;
}

static void note_sources(struct tier_identity *identity, const struct manifest *m)
{
    struct ancestor *sources = identity->sources;
    memcpy(sources, m->ancestors, m->ancestor_count * sizeof *sources);
    sources[m->ancestor_count] = (struct ancestor){m->header.position.lineage, MANIFEST_NUMBER_MAX};
    identity->source_count = m->ancestor_count + 1;
}

err_t store_tier_restore(struct fs *fs, const char *root, struct slice manifest, uint64_t lineage,
                         bool takes_over)
{
    struct manifest *m = manifest.n ? NULL : manifest_new();
    err_t e = m ? NULL : manifest_decode(manifest, &m);
    if (e) return e;
    lineage = (lineage & (UINT64_MAX >> 4)) ?: 1;
    struct tier_identity identity = {.fork = {(int64_t)lineage}};
    note_sources(&identity, m);
    e = copy_state_save(fs, root, takes_over ? COPY_NONE : COPY_UNUSED);
    if (!e && !takes_over) e = tier_identity_save(fs, root, &identity);
    if (!e) e = local_copy_fork(fs, root, m, lineage, takes_over);
    manifest_unref(&m);
    return e;
}

static bool is_in_fork(const struct tier *t)
{
    uint64_t lineage = (uint64_t)t->identity.fork.lineage;
    return lineage && tier_local_position(t).lineage == lineage;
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
    err_t e = save_identity(t);
    if (!e && !is_in_fork(t)) e = fork_manifest(t);
    if (e) return e;
    t->identity.is_forking = false;
    e = save_identity(t);
    t->identity.is_forking = e != NULL;
    return e;
}

static err_t begin_fork(struct tier *t, bool takes_over)
{
    /* A copy owns nothing, so a copy of it has the same original. */
    bool knows_original =
        is_in_fork(t) && t->origin == ORIGIN_RESTORE && !t->identity.fork.takes_over;
    if ((t->is_copied || t->copy) && !knows_original) note_sources(&t->identity, t->manifest);
    t->identity.fork = (struct store_fork){(int64_t)(random_u64(&t->random) >> 4 | 1), takes_over};
    t->identity.is_forking = true;
    return complete_fork(t);
}

static bool lacks_history(const struct tier *t)
{
    int64_t log_end = t->manifest->header.log_end;
    return tier_lacks_manifest(t->store) ||
           (t->origin == ORIGIN_FOLLOWER && log_end && log_end < store_log_min(t->store));
}

static struct copy_facts describe_store(const struct tier *t)
{
    return (struct copy_facts){
        .has_moved = t->is_copied,
        .was_copy = t->copy || t->identity.fork.lineage,
        .is_forking = t->identity.is_forking,
        .lacks_history = lacks_history(t),
        .may_rejoin = t->may_rejoin,
        .may_abandon = t->may_abandon,
    };
}

static err_t become_copy(struct tier *t)
{
    err_t e = tier_set_copy_state(t, t->copy ?: COPY_UNUSED);
    return e ? e : begin_fork(t, false);
}

static err_t settle_identity(struct tier *t, const struct copy_facts *facts)
{
    switch (copy_rules_decide(facts)) {
    case COPY_KEEP: return save_identity(t);
    case COPY_COMPLETE_FORK: return complete_fork(t);
    case COPY_SEPARATE: return become_copy(t);
    case COPY_REJOIN: return begin_fork(t, false);
    case COPY_SUCCEED:
        assert(facts->takes_over); /* T10 */
        return begin_fork(t, true);
    case COPY_REFUSE: break;
    }
    return err_new(ERR_CONFIG, "this store was copied or moved without a current " TIER_LOCAL_FILE
                               "; run 'skylark store take-over' if it replaces the original, or "
                               "'skylark store abandon-tier' to go without the tiered messages");
}

static err_t take_over(struct tier *t)
{
    struct copy_facts facts = describe_store(t);
    facts.takes_over = true;
    log_info("tier.taking_over root=\"%s\" text=\"%s\"", t->store->options.root,
             facts.has_moved || facts.was_copy
                 ? "this store replaces the one that it was copied from"
                 : "this store was not copied, so nothing changes");
    err_t e = settle_identity(t, &facts);
    if (!e) e = tier_set_copy_state(t, COPY_NONE);
    t->is_copied = false;
    return e ? e : remove_marker(t->store, TAKE_OVER_FILE);
}

/* A master would take the original's clients. The file stays until store_join_group(). */
static err_t rejoin(struct tier *t)
{
    t->may_rejoin = t->store->options.is_replica && t->copy != COPY_USED;
    return t->may_rejoin ? tier_set_copy_state(t, COPY_NONE) : remove_marker(t->store, REJOIN_FILE);
}

static err_t load_identity(struct tier *t)
{
    const struct store *s = t->store;
    err_t e = tier_identity_load(s->fs, s->options.root, &t->identity, &t->is_copied);
    if (err_code(e) == ERR_NOT_FOUND) {
        err_free(e);
        return save_identity(t);
    }
    if (err_code(e) == ERR_IO)
        return err_in(e, "cannot tell whether this store is a copy (if the file stays unreadable, "
                         "run 'skylark store mark-copy', then 'take-over' for the original or "
                         "'rejoin' for a replica)");
    if (t->is_copied) t->identity.is_forking = false;
    return !e && t->identity.is_forking ? complete_fork(t) : e;
}

err_t tier_check_identity(struct tier *t)
{
    struct store *s = t->store;
    err_t e = copy_state_load(s->fs, s->options.root, &t->copy);
    if (!e) e = load_identity(t);
    if (!e && tier_has_marker(s, TAKE_OVER_FILE)) e = take_over(t);
    if (!e && tier_has_marker(s, REJOIN_FILE)) e = rejoin(t);
    if (!e && t->copy) log_copy(t);
    bool awaits_group = s->options.replication == STORE_FAILOVER && t->identity.record_id;
    return e || awaits_group ? e : store_join_group(s, 0);
}

err_t store_join_group(struct store *s, uint64_t record_id)
{
    struct tier *t = s->tier;
    if (!t || !t->objects) return NULL;
    if (t->is_copied) {
        struct copy_facts facts = describe_store(t);
        facts.is_in_own_group = record_id && record_id == t->identity.record_id;
        err_t e = settle_identity(t, &facts);
        if (e) return e;
        t->is_copied = false;
        tier_wake(t);
    }
    err_t e = t->may_rejoin ? remove_marker(s, REJOIN_FILE) : NULL;
    if (e) return e;
    t->may_rejoin = false;
    if (record_id == t->identity.record_id) return NULL;
    t->identity.record_id = record_id;
    err_drop(save_identity(t), "until the next start, a copy joins as a restored replica does");
    return NULL;
}

bool tier_follow_copy(struct tier *t, struct tier_position position)
{
    struct follower_facts facts = {
        .state = t->copy,
        .leader_is_copy = tier_position_eq(position, TIER_COPY_POSITION),
        .leader_has_lineage = position.lineage,
        .is_owner = t->origin == ORIGIN_RESTORE || (t->identity.fork.takes_over && is_in_fork(t)),
        .has_followed_copy = t->has_followed_copy,
        .is_ancestor = manifest_find_ancestor(t->manifest, position.lineage),
    };
    enum copy_state state = copy_rules_follow(&facts);
    if (facts.leader_is_copy) t->has_followed_copy = t->was_told = true;
    err_drop(tier_set_copy_state(t, state), "the position is told again after a restart");
    t->copy = state;
    return facts.leader_is_copy || state;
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
    bool is_current = !tier_is_behind(t) && is_in_fork(t);
    return is_current || is_still_copy(t) ? t->identity.fork : (struct store_fork){0};
}

bool store_fork_is_pending(const struct store *s)
{
    return s->tier && !s->tier->copy && s->tier->origin == ORIGIN_RESTORE;
}

bool store_was_copied_with(const struct store *s, int64_t lineage)
{
    return s->tier && find_source(s->tier, (uint64_t)lineage);
}
