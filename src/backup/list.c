/* Lists the lineages of a whole bucket, and checks one after the other. */
#include "backup/survey.h"

#include "base/hex.h"

#include <stdlib.h>

struct listing {
    struct catalog catalog;
    backup_list_done *done;
    void *ctx;
    bool checks;
    struct backup_source source; /* With the names of the lineage that is checked. */
    char names[BACKUP_PREFIX_BYTES];
    size_t checked;
    struct point_survey survey;
};

static void check_next(struct listing *l);

static void finish(struct listing *l, err_t e)
{
    bucket_close(l->catalog.bucket);
    l->done(l->ctx, e, l->catalog.lineages, l->catalog.count);
    catalog_done(&l->catalog);
    free(l);
}

static void end_check(struct listing *l, err_t e)
{
    struct backup_lineage *lineage = &l->catalog.lineages[l->checked++];
    if (!e && !l->survey.damage) e = point_survey_tier_error(&l->survey);
    lineage->error = e ? e : l->survey.damage;
    if (!e) {
        lineage->complete = l->survey.complete.number;
        l->survey.damage = NULL;
    }
    point_survey_done(&l->survey);
    check_next(l);
}

static void read_first_object(struct listing *l, enum backup_stream stream);

static void on_first_object(void *l, struct bucket_reply *reply)
{
    if (reply->error) {
        end_check(l, bucket_take_error(reply));
    } else {
        read_first_object(l, (enum backup_stream)(reply->tag + 1));
    }
}

/* The first object of a stream has its oldest key. */
static void read_first_object(struct listing *l, enum backup_stream stream)
{
    char key[OBJECT_KEY_BYTES];
    const struct backup_point *point = &l->survey.complete;
    while (stream < BACKUP_STREAMS && point->streams[stream].first == point->streams[stream].end)
        stream++;
    if (stream == BACKUP_STREAMS) {
        end_check(l, NULL);
        return;
    }
    backup_object_key(l->survey.lineage->prefix, point, stream, point->streams[stream].first, key);
    bucket_start(l->catalog.bucket,
                 &(struct bucket_request){OBJECT_GET, key, .tag = stream, on_first_object, l});
}

static void on_surveyed(struct point_survey *survey, err_t e)
{
    struct listing *l = LIST_OWNER(survey, struct listing, survey);
    if (e) {
        end_check(l, e);
    } else {
        read_first_object(l, BACKUP_LOG);
    }
}

/* Undoes object_name_escape(). Returns false for a name that was shortened. */
static bool take_names(struct listing *l, const char *prefix)
{
    char *out = l->names;
    l->source.cluster = out;
    for (int level = 0; level < 2; level++, prefix++) {
        l->source.broker_name = out;
        for (; *prefix != '/'; prefix++) {
            *out++ = *prefix;
            if (*prefix != '=') continue;
            int high = hex_digit((uint8_t)prefix[1]), low = hex_digit((uint8_t)prefix[2]);
            if (high < 0 || low < 0) return false;
            out[-1] = (char)(high << 4 | low);
            prefix += 2;
        }
        *out++ = 0;
    }
    return true;
}

static void check_next(struct listing *l)
{
    while (l->checked < l->catalog.count && !l->catalog.lineages[l->checked].newest.number)
        l->checked++;
    if (l->checked == l->catalog.count) {
        finish(l, NULL);
        return;
    }
    const struct backup_lineage *lineage = &l->catalog.lineages[l->checked];
    if (!take_names(l, lineage->prefix)) {
        end_check(l, err_new(ERR_NOT_SUPPORTED, "not checked, because its name is too long"));
        return;
    }
    l->survey = (struct point_survey){on_surveyed, l->catalog.bucket, &l->source, lineage,
                                      &lineage->newest};
    point_survey_start(&l->survey);
}

static void on_loaded(struct catalog *catalog, err_t e)
{
    struct listing *l = LIST_OWNER(catalog, struct listing, catalog);
    if (e || !l->checks) {
        finish(l, e);
    } else {
        check_next(l);
    }
}

static err_t start(const struct backup_source *source, bool checks, backup_list_done *done,
                   void *ctx)
{
    struct bucket *bucket;
    err_t e = bucket_open(source, READER_ATTEMPTS, &bucket);
    if (e) return e;
    struct listing *l = must_alloc(sizeof *l);
    *l = (struct listing){{on_loaded, .keeps_refusals = true}, done, ctx, checks, *source};
    catalog_load(&l->catalog, bucket, "");
    return NULL;
}

err_t backup_list(const struct backup_source *source, backup_list_done *done, void *ctx)
{
    return start(source, false, done, ctx);
}

err_t backup_list_checked(const struct backup_source *source, backup_list_done *done, void *ctx)
{
    return start(source, true, done, ctx);
}
