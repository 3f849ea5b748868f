#include "backup/lookup.h"

#include "backup/catalog.h"

#include <stdlib.h>

enum { LOOKUP_ATTEMPTS = 3 };

struct backup_lookup {
    struct catalog catalog;
    struct bucket *bucket;
    int64_t ignored;
    backup_lookup_done *done;
    void *ctx;
};

static void on_loaded(struct catalog *catalog, err_t e)
{
    struct backup_lookup *lookup = LIST_OWNER(catalog, struct backup_lookup, catalog);
    struct backup_summary summary = {0};
    int64_t latest_ms = INT64_MIN;
    for (size_t i = 0; !e && i < catalog->count; i++) {
        const struct backup_lineage *l = &catalog->lineages[i];
        if (l->id == lookup->ignored || l->newest.is_copy) continue;
        if (!l->newest.number && !l->error) continue;
        summary.points = (int64_t)((uint64_t)summary.points + (uint64_t)l->newest.number);
        if (l->newest.time_ms < latest_ms) continue;
        latest_ms = l->newest.time_ms;
        summary.lineage = l->id;
        memcpy(summary.address, l->newest.address, sizeof summary.address);
    }
    lookup->done(lookup->ctx, e, &summary);
}

err_t backup_lookup_start(const struct backup_source *source, int64_t ignored,
                          backup_lookup_done *done, void *ctx, struct backup_lookup **out)
{
    char group[OBJECT_PREFIX_BYTES];
    struct bucket *bucket;
    err_t e = bucket_open(source, LOOKUP_ATTEMPTS, &bucket);
    if (e) return e;
    *out = must_alloc(sizeof **out);
    **out = (struct backup_lookup){{on_loaded}, bucket, ignored, done, ctx};
    object_group_prefix(source->cluster, source->broker_name, group);
    catalog_load(&(*out)->catalog, bucket, group);
    return NULL;
}

void backup_lookup_free(struct backup_lookup *lookup)
{
    if (!lookup) return;
    bucket_close(lookup->bucket);
    catalog_done(&lookup->catalog);
    free(lookup);
}
