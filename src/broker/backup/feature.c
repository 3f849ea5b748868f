/* Keeps the backup's identity, and runs the writer while the broker leads. */
#include "broker/backup/backup.h"

#include "broker/backup/fork_rule.h"
#include "broker/pop/pop.h"
#include "broker/replica.h"
#include "broker/replicated/replicated.h"
#include "broker/resize/drain_state/receivers.h"
#include "broker/write_gate.h"
#include "store/backup.h"
#include "store/copies.h"

#include <assert.h>
#include <stdio.h>

enum { HOUR_MS = 3600000 };

/* --- the identity and the repeats --- */

static void encode_table(void *ctx, struct buf *out)
{
    const struct broker_backup *backup = ctx;
    backup_identity_encode(&backup->identity, out);
    if (backup->identity.lineage)
        repeats_encode(&backup->repeats, buf_slice(&backup->corruption), out);
}

static err_t decode_table(void *ctx, struct slice text)
{
    struct broker_backup *backup = ctx;
    const uint8_t *end = text.n ? memchr(text.p, '\n', text.n) : NULL;
    size_t line_bytes = end ? (size_t)(end + 1 - text.p) : text.n;
    err_t e = backup_identity_decode(slice_of(text.p, line_bytes), &backup->identity);
    return e ? e
             : repeats_decode(slice_skip(text, line_bytes), &backup->repeats, &backup->corruption);
}

static struct slice find_value(const char *mark, const char *key)
{
    const char *line = strstr(mark, key);
    return line ? slice_skip(slice_of(line, strcspn(line, "\n")), strlen(key)) : SLICE("");
}

static err_t apply_mark(struct broker_backup *backup, const char *mark)
{
    struct backup_identity restored;
    const char *line = strstr(mark, RESTORED_IDENTITY_KEY);
    if (!line) return err_new(ERR_NOT_FOUND, "it has no identity");
    err_t e = backup_identity_decode(slice_text(line + strlen(RESTORED_IDENTITY_KEY)), &restored);
    if (e || (backup->identity.lineage && backup->identity.owner != restored.restored)) return e;
    struct slice forwarders = find_value(mark, RESTORED_FORWARDERS_KEY);
    int64_t journal_offset = repeats_journal_offset(&backup->repeats);
    if (forwarders.n)
        e = repeats_plan(forwarders, find_value(mark, RESTORED_EARLIER_KEY), &backup->repeats);
    /* The receivers' newest points have all before the saved offset. Only the operator knows that
     * one was restored to an earlier point. */
    int64_t earlier_offset = repeats_journal_offset(&backup->repeats);
    if (find_value(mark, RESTORED_REPEAT_FROM_KEY).n && earlier_offset < journal_offset)
        journal_offset = earlier_offset;
    repeats_set_journal_offset(&backup->repeats, journal_offset);
    repeats_expect_moved(&backup->repeats);
    if (!e) backup->identity = restored;
    return e;
}

/* The tables of a restored store, also those in its log, have the identity of its source. In a
 * failover group the mark stays until the replicas have the new one. */
static err_t adopt_restored_identity(struct broker *b)
{
    char path[TABLE_PATH_BYTES];
    struct broker_backup *backup = feature_backup(b);
    struct buf mark = BUF_EMPTY;
    snprintf(path, sizeof path, "%s/" RESTORED_MARK, b->cfg->store.root);
    err_t e = fs_read_file(b->options.fs, path, RESTORED_MARK_MAX_BYTES, &mark);
    buf_put_u8(&mark, 0);
    if (!e) e = apply_mark(backup, (const char *)mark.p);
    buf_done(&mark);
    if (err_code(e) == ERR_NOT_FOUND) {
        err_free(e);
        return NULL;
    }
    if (e || replicated_is_on(b)) return err_in(e, "read %s", path);
    e = saver_write_now(&backup->saver);
    return e ? e : fs_remove_for_good(b->options.fs, path);
}

static void apply_fork(struct broker *b, struct store_fork fork, struct backup_identity *identity)
{
    struct fork_facts facts = {
        .takes_over = fork.takes_over,
        .has_own_fork = identity->fork && !store_was_copied_with(b->store, identity->fork),
    };
    fork_rule_apply(fork_rule_choose(facts), fork.lineage, &b->random, identity);
    /* A new copy that has not taken over is marked, so no restore takes it for the original. */
    assert(facts.takes_over || facts.has_own_fork || identity->is_copy);
}

static err_t follow_fork(struct broker *b)
{
    struct broker_backup *backup = feature_backup(b);
    struct store_fork fork = store_current_fork(b->store);
    if (!fork.lineage || fork.lineage == backup->identity.fork) return NULL;
    apply_fork(b, fork, &backup->identity);
    return replicated_is_on(b) ? NULL : saver_write_now(&backup->saver);
}

/* --- the writer's host --- */

static const char *find_refusal(void *b)
{
    return write_gate_refusal(b);
}

static bool is_settled(void *b)
{
    return !replicated_is_deleting(b) && pop_has_started(feature_pop(b));
}

static void collect(void *b, struct backup_files *files)
{
    moved_advance(b);
    backup_tables_collect(b, &feature_backup(b)->tables, files);
    feature_backup(b)->collected_move = receivers_last_move(b);
}

static bool may_commit(void *b)
{
    return receivers_allow_point(b, feature_backup(b)->collected_move);
}

static void save_identity(void *b)
{
    saver_mark(&feature_backup(b)->saver);
}

static bool is_identity_saved(void *b)
{
    return saver_is_clean(&feature_backup(b)->saver);
}

static int64_t reserved_ms(void *b)
{
    return ((const struct broker *)b)->cfg->store.backup_reserved_hours * HOUR_MS;
}

enum store_copy broker_read_backup(struct broker *b, const struct store_damage *damage,
                                   struct buf *out)
{
    struct backup_writer *writer = feature_backup(b)->writer;
    if (writer) return backup_writer_read_copy(writer, damage, out);
    /* A broker that stops must not let consumers skip what its successor can repair. */
    return feature_backup(b)->keys.count ? STORE_COPY_ABSENT : STORE_COPY_NONE;
}

/* --- life --- */

static err_t open_backup(struct broker *b)
{
    static const struct table_format format = {TABLE_BACKUP, encode_table, decode_table};
    struct broker_backup *backup = feature_backup(b);
    err_t e = saved_table_open(&backup->saver, &format, backup, b->config_directory, b->options.fs,
                               b->tasks, NULL);
    if (!e) e = adopt_restored_identity(b);
    if (!e) e = follow_fork(b);
    if (!e) replicated_attach(b, &backup->saver);
    return e;
}

static err_t start_backup(struct broker *b)
{
    static const struct backup_host host = {find_refusal,  is_settled,        collect,
                                            save_identity, is_identity_saved, reserved_ms,
                                            may_commit};
    struct broker_backup *backup = feature_backup(b);
    struct tier_options tier = broker_store_options(&b->options).tier;
    repeats_start(b);
    moved_start(b);
    if (store_is_copy(b->store) || !b->cfg->store.backup_enable) return NULL;
    err_t e = seal_keys_load(b->options.fs, tier.key_file, &backup->keys);
    if (e || !backup->keys.count) return e;
    backup->source =
        (struct backup_source){b->options.fs, b->tasks,         tier.objects, &backup->keys,
                               tier.cluster,  tier.broker_name, tier.key_file};
    struct backup_writer_options options = {
        .source = backup->source,
        .store = b->store,
        .identity = &backup->identity,
        .corruption = &backup->corruption,
        .epoch = b->options.role ? b->first_role.epoch : 0,
        .address = b->advertised,
        .has_heartbeat = b->cfg->store.backup_restore_if_empty,
        .seed = random_u64(&b->random),
        .host = &host,
        .ctx = b,
    };
    receivers_start(b, repeats_journal_offset(&backup->repeats));
    e = backup_tables_load(b, &backup->tables);
    return e ? e : backup_writer_new(&options, &backup->writer);
}

static void stop_backup(struct broker *b)
{
    struct broker_backup *backup = feature_backup(b);
    moved_stop(b);
    other_lineages_stop(backup);
    backup_verifier_free(backup->verifier);
    backup_writer_free(backup->writer);
    backup->verifier = NULL;
    backup->writer = NULL;
}

static err_t close_backup(struct broker *b, bool offsets_saved)
{
    struct broker_backup *backup = feature_backup(b);
    (void)offsets_saved;
    backup_tables_done(&backup->tables);
    seal_keys_wipe(&backup->keys);
    err_t e = saver_done(&backup->saver);
    repeats_clear(&backup->repeats);
    buf_done(&backup->corruption);
    moved_free(backup);
    return e;
}

static void on_tick(struct broker *b)
{
    moved_advance(b);
    if (pop_has_started(feature_pop(b))) repeats_advance(b);
    /* A tier with a key deletes nothing until it is told what the backup needs. */
    if (!b->cfg->store.backup_enable) store_tier_pin(b->store, TIER_UNPINNED);
    other_lineages_step(feature_backup(b));
}

static void on_topic_deleted(struct broker *b, struct slice topic)
{
    if (feature_backup(b)->writer) backup_writer_topic_deleted(feature_backup(b)->writer, topic);
}

const struct feature backup_feature = {
    .leader_only = true,
    .state_bytes = sizeof(struct broker_backup),
    .open = open_backup,
    .start = start_backup,
    .stop = stop_backup,
    .close = close_backup,
    .tick = on_tick,
    .hold_waiting = moved_hold,
    .count_blockers = moved_count_blockers,
    .offset_reset = repeats_note_reset,
    .topic_deleted = on_topic_deleted,
};
