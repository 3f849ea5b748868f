/* Keeps the backup's identity, and runs the writer while the broker leads. */
#include "broker/backup/backup.h"

#include "broker/replicated/replicated.h"
#include "broker/write_gate.h"
#include "store/backup.h"

#include <stdio.h>

enum { MARK_MAX_BYTES = 4096, HOUR_MS = 3600000 };

/* --- the identity --- */

static void encode_identity(void *identity, struct buf *out)
{
    backup_identity_encode(identity, out);
}

static err_t decode_identity(void *identity, struct slice text)
{
    return backup_identity_decode(text, identity);
}

static err_t read_mark(struct fs *fs, const char *path, struct backup_identity *out)
{
    struct buf text = BUF_EMPTY;
    err_t e = fs_read_file(fs, path, MARK_MAX_BYTES, &text);
    buf_put_u8(&text, 0);
    const char *line = e ? NULL : strstr((const char *)text.p, RESTORED_IDENTITY_KEY);
    if (line) e = backup_identity_decode(slice_text(line + strlen(RESTORED_IDENTITY_KEY)), out);
    buf_done(&text);
    if (err_code(e) != ERR_NOT_FOUND) return err_in(e, "read %s", path);
    err_free(e);
    return NULL;
}

/* The tables of a restored store, also those in its log, have the identity of its source. In a
 * failover group the mark stays until the replicas have the new one. */
static err_t adopt_restored_identity(struct broker *b)
{
    char path[TABLE_PATH_BYTES];
    struct broker_backup *backup = feature_backup(b);
    struct backup_identity restored = {0};
    snprintf(path, sizeof path, "%s/" RESTORED_MARK, b->cfg->store.root);
    err_t e = read_mark(b->options.fs, path, &restored);
    if (e || !restored.lineage) return e;
    if (!backup->identity.lineage || backup->identity.owner == restored.restored)
        backup->identity = restored;
    if (replicated_is_on(b)) return NULL;
    e = saver_write_now(&backup->saver);
    return e ? e : fs_remove_for_good(b->options.fs, path);
}

/* --- the writer's host --- */

static const char *find_refusal(void *b)
{
    return write_gate_refusal(b);
}

static bool is_settled(void *b)
{
    return !replicated_is_deleting(b);
}

static void collect(void *b, struct backup_files *files)
{
    backup_tables_collect(b, &feature_backup(b)->tables, files);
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

/* --- life --- */

static err_t open_backup(struct broker *b)
{
    static const struct table_format format = {TABLE_BACKUP, encode_identity, decode_identity};
    struct broker_backup *backup = feature_backup(b);
    err_t e = saved_table_open(&backup->saver, &format, &backup->identity, b->config_directory,
                               b->options.fs, b->tasks, NULL);
    if (!e) e = adopt_restored_identity(b);
    if (!e) replicated_attach(b, &backup->saver);
    return e;
}

static err_t start_backup(struct broker *b)
{
    static const struct backup_host host = {find_refusal,  is_settled,        collect,
                                            save_identity, is_identity_saved, reserved_ms};
    struct broker_backup *backup = feature_backup(b);
    struct tier_options tier = broker_store_options(&b->options).tier;
    err_t e = seal_keys_load(b->options.fs, tier.key_file, &backup->keys);
    if (e || !backup->keys.count) return e;
    backup->source = (struct backup_source){b->options.fs, b->tasks,     tier.objects,
                                            &backup->keys, tier.cluster, tier.broker_name};
    struct backup_writer_options options = {
        .source = backup->source,
        .store = b->store,
        .identity = &backup->identity,
        .epoch = b->options.role ? b->first_role.epoch : 0,
        .address = b->advertised,
        .seed = random_u64(&b->random),
        .host = &host,
        .ctx = b,
    };
    e = backup_tables_load(b, &backup->tables);
    return e ? e : backup_writer_new(&options, &backup->writer);
}

static void stop_backup(struct broker *b)
{
    struct broker_backup *backup = feature_backup(b);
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
    return saver_done(&backup->saver);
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
    .topic_deleted = on_topic_deleted,
};
