/* lineage.c: decides whether a store continues the newest manifest, begins a lineage of its own, or
 * stops. README.md has the decisions as a table. */
#include "store/tier/state.h"

#include "base/log.h"

#include <inttypes.h>
#include <stdio.h>

enum { PUBLISH_WAIT_MS = 10000 };

static bool is_in_failover_group(const struct tier *t)
{
    return t->store->options.replication == STORE_FAILOVER;
}

static bool is_deposed_by(const struct tier *t, int64_t epoch)
{
    return is_in_failover_group(t) && epoch > t->epoch;
}

static void fence(struct tier *t)
{
    log_warn("tier.fenced root=\"%s\" epoch=%" PRId64 " text=\"a leader with a higher epoch has "
             "written to the tier, so this broker no longer does\"",
             t->store->options.root, t->epoch);
    t->is_fenced = true;
    tier_finish_task(t);
}

/* --- Beginning a lineage --- */

static void close_ancestors(struct tier *t);

static void inherit_rewrites(struct tier *t);

static void on_rewrites_taken(struct tier *t)
{
    if (t->head.position.number && !t->head.manifest && !t->may_abandon)
        tier_job_retry(&t->job, err_text(t->job.e), inherit_rewrites);
    else
        close_ancestors(t);
}

/* It follows the closing, after which that lineage commits nothing. */
static void inherit_rewrites(struct tier *t)
{
    const struct ancestor *closed = &t->draft.manifest->ancestors[t->draft.ancestor - 1];
    if (closed->owned_up_to == MANIFEST_NUMBER_MAX)
        tier_take_rewrites(t, closed->lineage, on_rewrites_taken);
    else
        close_ancestors(t);
}

/* If another successor was first, it gives way to a restore, and to a later leader of its group. */
static void on_closed(struct tier *t)
{
    struct manifest *m = t->draft.manifest;
    struct closing closing = t->head.closing;
    bool is_restore = t->draft.origin == ORIGIN_RESTORE;
    const struct ancestor *known = manifest_find_ancestor(m, closing.successor);
    if (is_restore && known && !known->owned_up_to && known >= m->ancestors + t->draft.ancestor) {
        /* A copy has learned of it before its take-over. It is closed in its turn. */
        m->ancestors[known - m->ancestors].owned_up_to = MANIFEST_NUMBER_MAX;
    } else if (closing.successor != m->header.position.lineage && !known) {
        if (!is_restore && is_deposed_by(t, closing.epoch)) {
            fence(t);
            return;
        }
        bool inherits = is_restore || (is_in_failover_group(t) && closing.epoch);
        if (!inherits || !closing.successor || m->ancestor_count == MANIFEST_ANCESTORS_MAX)
            manifest_disown(m);
        else
            manifest_add_ancestor(m, closing.successor, MANIFEST_NUMBER_MAX);
    }
    inherit_rewrites(t);
}

/* T5: a lineage is closed before a manifest claims its objects. */
static void close_ancestors(struct tier *t)
{
    struct tier_draft *draft = &t->draft;
    const struct manifest *m = draft->manifest;
    while (draft->ancestor < m->ancestor_count) {
        const struct ancestor *ancestor = &m->ancestors[draft->ancestor++];
        if (!ancestor->owned_up_to) continue;
        struct closing closing = {m->header.position.lineage};
        if (ancestor->owned_up_to == MANIFEST_NUMBER_MAX) closing.epoch = m->header.epoch;
        tier_close_lineage(t, ancestor->lineage, closing, on_closed);
        return;
    }
    tier_write_draft(t);
}

void tier_publish_restored(struct tier *t)
{
    t->draft.origin = ORIGIN_RESTORE;
    tier_begin_draft(t, close_ancestors);
}

static uint64_t new_lineage(struct tier *t)
{
    return random_u64(&t->random) | 1;
}

static void fork_draft(struct tier *t, uint64_t lineage, int64_t owned_up_to)
{
    struct manifest *m = t->draft.manifest;
    struct tier_position *position = &m->header.position;
    if (position->number < t->head.asked.number) position->number = t->head.asked.number;
    if (position->number < t->head.position.number) position->number = t->head.position.number;
    manifest_fork(m, lineage, owned_up_to);
    manifest_add_ancestor(m, t->head.asked.lineage, owned_up_to);
    m->header.epoch = t->epoch;
    close_ancestors(t);
}

/* Another store has written with this writer's own epoch, so it is a copy. */
static bool has_rival(const struct tier *t)
{
    const struct manifest *newest = t->head.manifest;
    return t->has_claimed && !t->head.is_closed && newest &&
           (!is_in_failover_group(t) || newest->header.epoch == t->epoch);
}

static int64_t choose_ownership(const struct tier *t)
{
    if (has_rival(t)) return tier_local_position(t).number; /* The rest is the rival's. */
    bool is_groups = t->head.is_closed ? t->head.closing.epoch != 0 : t->head.manifest != NULL;
    return is_in_failover_group(t) && is_groups ? MANIFEST_NUMBER_MAX : 0;
}

static void leave_lineage(struct tier *t)
{
    int64_t owned_up_to = choose_ownership(t);
    struct tier_position own = t->draft.manifest->header.position, newest = t->head.position;
    if (t->head.manifest && newest.lineage == own.lineage && newest.number > own.number &&
        owned_up_to == MANIFEST_NUMBER_MAX)
        manifest_catch_up(t->draft.manifest, t->head.manifest);
    log_warn("tier.lineage_left root=\"%s\" lineage=%016" PRIx64 " text=\"another store has "
             "continued this lineage, so the broker begins a new one; the older objects are %s\"",
             t->store->options.root, t->head.asked.lineage,
             owned_up_to ? "deleted when they expire"
                         : "left to that store, which may delete them");
    fork_draft(t, new_lineage(t), owned_up_to);
}

static void begin_empty_lineage(struct tier *t, uint64_t lineage)
{
    t->draft.manifest = manifest_new();
    fork_draft(t, lineage, 0);
}

/* --- Continuing a lineage --- */

static bool head_fits(const struct tier *t)
{
    return t->head.fit == LOG_CONTINUES || t->head.fit == LOG_STARTS_LATER;
}

static void adopt_head(struct tier *t)
{
    t->draft.manifest = manifest_ref(t->head.manifest);
    t->draft.origin = tier_leads(t) ? ORIGIN_LEADER : ORIGIN_FOLLOWER;
    t->draft.plain = t->job.call.result;
    t->job.call.result = BUF_EMPTY;
    tier_save_draft(t);
}

void tier_log_abandoned(const struct store *s, struct tier_position position)
{
    log_warn("tier.abandoned root=\"%s\" lineage=%016" PRIx64 " text=\"its messages are given up, "
             "and its objects stay where they are; now run 'skylark store abandon-tier --undo', so "
             "that this consent does not last\"",
             s->options.root, position.lineage);
}

static void report_missing(struct tier *t)
{
    char key[OBJECT_KEY_BYTES], text[2 * OBJECT_KEY_BYTES];
    tier_key_of_manifest(t->group, t->head.asked, key);
    snprintf(text, sizeof text,
             "the object store has no manifest %s that fits the commit log, so log files are kept; "
             "all replicas need the same bucket or shared directory as before%s",
             key,
             store_log_min(t->store) ? ". To give the tiered messages up, stop the leader and run "
                                       "'skylark store abandon-tier' on its store"
                                     : "");
    if (!t->is_missing)
        log_error("tier.missing root=\"%s\" text=\"%s\"", t->store->options.root, text);
    t->is_missing = true;
    tier_job_retry(&t->job, text, tier_advance);
}

/* A leader goes on without the manifest if that loses nothing, or the operator has agreed. */
static void on_missing(struct tier *t)
{
    bool is_behind = tier_is_behind(t);
    bool loses = is_behind ? tier_lacks_manifest(t->store) : t->manifest->segment_count > 0;
    if (!tier_leads(t) || (loses && !t->may_abandon)) {
        report_missing(t);
        return;
    }
    if (loses) tier_log_abandoned(t->store, t->head.asked);
    t->told = (struct tier_position){0};
    if (is_behind)
        tier_advance(t);
    else
        begin_empty_lineage(t, new_lineage(t));
}

/* A restored leader replicates its position before it has published that lineage. */
static bool awaits_publication(struct tier *t)
{
    int64_t now_ms = tasks_mono_ms(t->store->tasks);
    if (t->head.position.number || t->head.asked.lineage == tier_local_position(t).lineage)
        return false;
    if (!t->publish_due_ms) t->publish_due_ms = now_ms + PUBLISH_WAIT_MS;
    return now_ms < t->publish_due_ms;
}

static void adopt_if_fitting(struct tier *t)
{
    if (head_fits(t))
        adopt_head(t);
    else if (!tier_leads(t) && (t->head.fit == LOG_ENDS_EARLIER || awaits_publication(t)))
        tier_job_retry(&t->job, NULL, tier_advance);
    else
        on_missing(t);
}

/* The job's result has the last queue table before the draft's end, if there is one. */
static err_t truncate_head(struct tier *t)
{
    struct object_call *call = &t->job.call;
    struct tier_draft *draft = &t->draft;
    struct manifest *m = draft->manifest = manifest_copy(t->head.manifest);
    size_t count = manifest_seek(m, draft->log_end);
    err_t e = tier_read_fingerprint(t->store, draft->log_end, &m->header.log_fingerprint);
    if (!e && count)
        e = tier_unseal_table(&t->keys, call->key, &m->segments[count - 1], &call->result);
    if (!e) manifest_truncate(m, draft->log_end, count ? buf_slice(&call->result) : SLICE(""));
    return e;
}

static void on_truncated(struct tier *t)
{
    if (!t->job.e)
        leave_lineage(t);
    else if (t->may_abandon)
        on_missing(t);
    else
        tier_job_retry(&t->job, err_text(t->job.e), tier_advance);
}

/* The log was copied from the lineage's writer, so all below its start is this store's history. */
static void leave_at_log_start(struct tier *t)
{
    const struct manifest *m = t->head.manifest;
    t->draft.log_end = store_log_min(t->store);
    size_t count = manifest_seek(m, t->draft.log_end);
    if (t->draft.log_end >= store_log_final(t->store)) {
        tier_job_retry(&t->job, NULL, tier_advance);
    } else if (count) {
        tier_key_of_object(t->group, &m->segments[count - 1].id, TIER_TABLE_OBJECT,
                           t->job.call.key);
        tier_job_load(&t->job, truncate_head, on_truncated);
    } else {
        tier_job_work(&t->job, truncate_head, on_truncated);
    }
}

/* Outside a failover group, a leader's disk is at most one manifest behind its own writes. */
static bool may_adopt(const struct tier *t)
{
    if (tier_is_behind(t)) return true;
    if (t->head.is_closed || has_rival(t)) return false;
    return is_in_failover_group(t) || t->origin == ORIGIN_FOLLOWER ||
           t->head.position.number == t->head.asked.number + 1;
}

static bool is_local_manifest(const struct tier *t)
{
    const struct tier_head *head = &t->head;
    if (head->is_closed || !tier_position_eq(head->position, tier_local_position(t))) return false;
    return head->manifest ? head->manifest->header.token == t->manifest->header.token
                          : err_code(t->job.e) == ERR_CORRUPT;
}

static void decide_as_leader(struct tier *t)
{
    struct tier_head *head = &t->head;
    bool is_newer = head->manifest && head->position.number > head->asked.number;
    if (is_deposed_by(t, head->closing.epoch) ||
        (is_newer && is_deposed_by(t, head->manifest->header.epoch))) {
        fence(t);
    } else if (head->fit == LOG_STARTS_LATER && head->closing.epoch &&
               tier_lacks_manifest(t->store)) {
        /* The log was copied from a later leader, whose lineage has the files before it. */
        t->told = (struct tier_position){head->closing.successor, 1};
        tier_job_retry(&t->job, NULL, tier_advance);
    } else if (head_fits(t) && may_adopt(t)) {
        adopt_head(t);
    } else if (tier_lacks_manifest(t->store) && head->manifest) {
        leave_at_log_start(t);
    } else if (tier_lacks_manifest(t->store)) {
        head->position = head->asked;
        tier_load_head(t, adopt_if_fitting);
    } else {
        tier_begin_draft(t, leave_lineage);
    }
}

static struct tier_position wanted_position(const struct tier *t)
{
    return tier_is_behind(t) ? t->told : tier_local_position(t);
}

/* The store was told another position while it asked. A follower can still use the answer. */
static bool is_outdated(const struct tier *t)
{
    if (t->copy) return true;
    if (tier_leads(t)) return !tier_position_eq(t->head.asked, wanted_position(t));
    return !tier_is_behind(t) || t->head.asked.lineage != t->told.lineage;
}

static bool lacks_own_key(const struct tier *t)
{
    return err_code(t->job.e) == ERR_CONFIG && tier_leads(t) && !t->head.is_closed &&
           tier_position_eq(t->head.position, tier_local_position(t));
}

/* The local copy shows that the unreadable manifest holds no message. */
static bool has_lost_unneeded_key(const struct tier *t)
{
    return lacks_own_key(t) && !t->manifest->segment_count;
}

bool store_has_lost_own_key(const struct store *s)
{
    return s->tier && s->tier->has_lost_own_key;
}

static void decide(struct tier *t)
{
    const struct tier_head *head = &t->head;
    bool is_unreadable = head->position.number && !head->manifest;
    t->has_lost_own_key = is_unreadable && lacks_own_key(t);
    if (is_outdated(t))
        tier_advance(t);
    else if (is_local_manifest(t))
        tier_begin_draft(t, tier_write_next);
    else if (is_unreadable && has_lost_unneeded_key(t))
        on_missing(t);
    else if (is_unreadable && (!t->may_abandon || err_code(t->job.e) == ERR_NOT_FOUND))
        tier_job_retry(&t->job, err_text(t->job.e), tier_advance);
    else if (!tier_leads(t))
        adopt_if_fitting(t);
    else if (!head->position.number && !head->is_closed)
        on_missing(t);
    else
        decide_as_leader(t);
}

static void on_head_listed(struct tier *t)
{
    struct tier_head *head = &t->head;
    if (t->is_writer && !head->is_closed && tier_position_eq(head->position, head->asked)) {
        t->verified_ms = t->listed_ms;
        tier_finish_task(t);
        return;
    }
    tier_stop_writing(t);
    head->fit = LOG_DIFFERS;
    if (head->position.number)
        tier_load_head(t, decide);
    else
        decide(t);
}

void tier_reconcile(struct tier *t)
{
    tier_list_head(t, wanted_position(t), on_head_listed);
}

static void on_polled(struct tier *t)
{
    const struct tier_head *head = &t->head;
    if (!tier_leads(t) && !tier_is_behind(t) && head->position.number) {
        t->told = head->position;
    }
    tier_finish_task(t);
}

void tier_poll(struct tier *t)
{
    tier_list_head(t, tier_local_position(t), on_polled);
}

static void on_access_tested(struct tier *t)
{
    t->has_access = t->head.manifest;
    if (t->has_access)
        tier_finish_task(t);
    else
        tier_job_retry(&t->job, err_text(t->job.e), tier_advance);
}

void tier_test_access(struct tier *t)
{
    t->head.position = tier_local_position(t);
    tier_read_head(t, on_access_tested);
}

/* --- A leader without a manifest looks for the lineage that its log continues --- */

static void list_next_lineage(struct tier *t);

static void on_candidate_loaded(struct tier *t)
{
    struct tier_discovery *d = &t->discovery;
    const struct manifest *m = t->head.manifest;
    if (!m && !t->may_abandon &&
        (store_log_min(t->store) > 0 || err_code(t->job.e) != ERR_CONFIG)) {
        tier_job_retry(&t->job, err_text(t->job.e), tier_advance);
        return;
    }
    /* Every log continues an empty manifest, but must not inherit the duties of one. */
    bool fits = m && t->head.fit == LOG_CONTINUES && (m->header.log_end || !m->ancestor_count);
    if (fits && m->header.log_end > d->best_log_end) {
        d->best = t->head.position;
        d->best_log_end = m->header.log_end;
    }
    list_next_lineage(t);
}

static void on_candidate_listed(struct tier *t)
{
    t->discovery.has_any |= t->head.position.number || t->head.is_closed;
    if (t->head.position.number && !t->head.is_closed)
        tier_load_head(t, on_candidate_loaded);
    else
        list_next_lineage(t);
}

static void on_first_lineage_named(struct tier *t)
{
    uint64_t lineage = t->head.closing.successor;
    begin_empty_lineage(t, lineage ? lineage : new_lineage(t));
}

static void end_discovery(struct tier *t)
{
    if (!t->told.lineage) t->told = t->discovery.best;
    if (t->told.lineage) {
        tier_advance(t);
        return;
    }
    t->has_no_history = true;
    t->head.asked = t->head.position = (struct tier_position){0};
    if (!t->discovery.has_any) { /* Leaders that find no lineage must all begin the same one. */
        tier_close_lineage(t, 0, (struct closing){new_lineage(t)}, on_first_lineage_named);
        return;
    }
    log_warn("tier.other_lineages prefix=\"%stier/\" text=\"the object store has messages of "
             "another commit log; this broker neither reads nor deletes them\"",
             t->group);
    begin_empty_lineage(t, new_lineage(t));
}

static void on_lineages_listed(struct tier *t)
{
    const char *text;
    for (size_t at = 0; (text = tier_job_next_key(&t->job, &t->job.call.result, &at));) {
        struct tier_key key = tier_key_parse(t->group, text);
        if (key.kind != KEY_LINEAGE || key.id.lineage <= t->discovery.last_lineage) continue;
        t->discovery.last_lineage = key.id.lineage;
        tier_list_head(t, (struct tier_position){key.id.lineage}, on_candidate_listed);
        return;
    }
    if (t->job.call.has_more)
        tier_job_list_folders(&t->job, on_lineages_listed);
    else
        end_discovery(t);
}

static void list_next_lineage(struct tier *t)
{
    t->job.after[0] = 0;
    tier_key_of_group(t->group, t->job.call.key);
    tier_job_list_folders(&t->job, on_lineages_listed);
}

void tier_discover(struct tier *t)
{
    t->discovery = (struct tier_discovery){.best_log_end = -1};
    list_next_lineage(t);
}
