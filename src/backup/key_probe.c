#include "backup/key_probe.h"

#include "backup/catalog.h"
#include "store/tier_inventory.h"

#include <stdio.h>
#include <stdlib.h>

enum { PROBE_ATTEMPTS = 7 }; /* About 6 s of pauses. */

struct key_probe {
    struct catalog catalog;
    struct bucket *bucket;
    char group[OBJECT_PREFIX_BYTES];
    char lineage[OBJECT_KEY_BYTES]; /* The prefix of the tier's lineage in hand, or empty. */
    key_probe_done *done;
    void *ctx;
};

static void list_next_lineage(struct key_probe *probe);

static void finish(struct key_probe *probe, err_t e)
{
    bucket_close(probe->bucket);
    catalog_done(&probe->catalog);
    probe->done(probe->ctx, e);
    free(probe);
}

/* Borrows `cause`. */
static err_t explain_missing_key(const char *what, err_t cause)
{
    return err_new(ERR_CONFIG,
                   "the bucket has a %s of this broker that needs another key: %s; put the key "
                   "that wrote it into backupKeyFile. For a new cluster, use another bucket or "
                   "brokerClusterName",
                   what, err_text(cause));
}

/* --- the tier --- */

static err_t find_key(const struct seal_keys *keys, const char *key, struct buf *object)
{
    return seal_find_key(keys, key, buf_slice(object), &(size_t){0});
}

static void on_manifest(void *ctx, struct bucket_reply *reply)
{
    if (err_code(reply->error) == ERR_CONFIG) {
        finish(ctx, explain_missing_key("tier", reply->error));
    } else if (err_code(reply->error) == ERR_NOT_AVAILABLE) {
        finish(ctx, bucket_take_error(reply));
    } else {
        list_next_lineage(ctx);
    }
}

/* The last key of a closed lineage is its closing, and no manifest. */
static void on_manifests(void *ctx, struct bucket_reply *reply)
{
    struct key_probe *probe = ctx;
    const char *last = NULL;
    for (const char *key; !reply->error && (key = bucket_next_key(&reply->bytes));)
        last = key;
    if (reply->error) {
        finish(probe, bucket_take_error(reply));
    } else if (last && reply->has_more) {
        bucket_start(probe->bucket, &(struct bucket_request){OBJECT_LIST, reply->key, last,
                                                             .done = on_manifests, probe});
    } else if (last && tier_inventory_is_manifest(probe->group, last)) {
        bucket_start(probe->bucket, &(struct bucket_request){OBJECT_GET, last, .done = on_manifest,
                                                             probe, SEAL_OVERHEAD_BYTES, find_key});
    } else {
        list_next_lineage(probe);
    }
}

static void on_lineages(void *ctx, struct bucket_reply *reply)
{
    struct key_probe *probe = ctx;
    char manifests[OBJECT_KEY_BYTES];
    for (const char *key; !reply->error && (key = bucket_next_key(&reply->bytes));) {
        if (strcmp(key, probe->lineage) <= 0) continue;
        snprintf(probe->lineage, sizeof probe->lineage, "%s", key);
        if (!tier_inventory_manifests_prefix(probe->group, key, manifests)) continue;
        bucket_start(probe->bucket,
                     &(struct bucket_request){OBJECT_LIST, manifests, .done = on_manifests, probe});
        return;
    }
    if (!reply->error && reply->has_more) {
        list_next_lineage(probe);
    } else {
        finish(probe, bucket_take_error(reply));
    }
}

static void list_next_lineage(struct key_probe *probe)
{
    char prefix[OBJECT_KEY_BYTES];
    tier_inventory_prefix(probe->group, prefix);
    const char *after = probe->lineage[0] ? probe->lineage : NULL;
    struct bucket_request request = {OBJECT_LIST,         prefix, after, .lists_folders = true,
                                     .done = on_lineages, probe};
    bucket_start(probe->bucket, &request);
}

/* --- the backup --- */

static void on_loaded(struct catalog *catalog, err_t e)
{
    struct key_probe *probe = LIST_OWNER(catalog, struct key_probe, catalog);
    for (size_t i = 0; !e && i < catalog->count; i++) {
        const struct backup_lineage *lineage = &catalog->lineages[i];
        if (err_code(lineage->error) == ERR_CONFIG && !catalog_has_successor(catalog, lineage))
            e = explain_missing_key("backup", lineage->error);
    }
    if (e) {
        finish(probe, e);
    } else {
        list_next_lineage(probe);
    }
}

err_t key_probe_start(const struct backup_source *source, key_probe_done *done, void *ctx)
{
    struct bucket *bucket;
    err_t e = bucket_open_with_any_keys(source, PROBE_ATTEMPTS, &bucket);
    if (e) return e;
    struct key_probe *probe = must_alloc(sizeof *probe);
    *probe = (struct key_probe){{on_loaded}, bucket, .done = done, ctx};
    object_group_prefix(source->cluster, source->broker_name, probe->group);
    catalog_load(&probe->catalog, bucket, probe->group);
    return NULL;
}
