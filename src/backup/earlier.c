#include "backup/earlier.h"

#include "backup/files.h"
#include "base/log.h"

#include <inttypes.h>

enum { CLOCK_MARGIN_MS = 5000 };

static void search_lineage(struct earlier_state *s, const struct backup_lineage *lineage,
                           const struct backup_point *last, int64_t time_ms,
                           void (*done)(struct point_search *search, err_t e))
{
    int64_t oldest = lineage->newest.number ? lineage->newest.oldest : last->oldest;
    backup_point_done(&s->search.found);
    s->search = (struct point_search){
        .done = done,
        .bucket = s->bucket,
        .prefix = lineage->prefix,
        .low = oldest < last->number ? oldest : last->number,
        .high = last->number,
        .time_ms = time_ms,
    };
    point_search_start(&s->search);
}

/* --- this group's earlier point --- */

/* Damage to an older point must not prevent the restore of an intact one. Without their earlier
 * positions, the forwarders repeat all that the store has. Takes e. */
static void end_own_point(struct earlier_state *s, err_t e)
{
    if (e && err_code(e) != ERR_NOT_AVAILABLE && !s->options->repeat_from_ms) {
        log_warn("backup.repeats_everything error=\"%s\" text=\"all stored messages for other "
                 "groups are repeated; see --repeat-from\"",
                 err_text(e));
        err_free(e);
        e = NULL;
    }
    s->done(s, e);
}

static err_t take_changes(struct download *d, struct bucket_reply *reply)
{
    struct earlier_state *s = LIST_OWNER(d, struct earlier_state, download);
    if (!reply->error) buf_put_slice(&s->changes, reply->bytes);
    return bucket_take_error(reply);
}

static void on_state_read(struct download *d, err_t e)
{
    struct earlier_state *s = LIST_OWNER(d, struct earlier_state, download);
    struct backup_files files = {0};
    if (!e) e = backup_files_apply(&files, buf_slice(&s->changes), BACKUP_FILE_MAX_BYTES);
    if (!e) buf_put_slice(&s->forwarders, backup_files_get(&files, BACKUP_FORWARDERS));
    backup_files_done(&files);
    buf_wipe(&s->changes);
    end_own_point(s, e);
}

static void on_own_point(struct point_search *search, err_t e)
{
    struct earlier_state *s = LIST_OWNER(search, struct earlier_state, search);
    const struct backup_range *range = &search->found.streams[BACKUP_STATE];
    if (!e && !search->found.number) e = err_new(ERR_NOT_FOUND, "no such point is readable");
    if (e) {
        end_own_point(s, e);
        return;
    }
    s->download =
        (struct download){s->bucket, search->prefix, &search->found, take_changes, on_state_read};
    download_start(&s->download, BACKUP_STATE, range->first, range->end);
}

static void find_own_point(struct earlier_state *s)
{
    const struct backup_point *newest = &s->lineage->newest;
    int64_t oldest_ms = newest->number ? newest->oldest_ms : s->restored->oldest_ms;
    int64_t time_ms = s->time_ms - CLOCK_MARGIN_MS;
    if (time_ms < oldest_ms) {
        log_warn("backup.repeats_from_oldest wanted_ms=%" PRId64 " oldest_ms=%" PRId64
                 " text=\"messages for other groups are repeated from the oldest point on; see "
                 "--repeat-from\"",
                 time_ms, oldest_ms);
        time_ms = oldest_ms;
    }
    s->is_needed = true;
    search_lineage(s, s->lineage, s->restored, time_ms, on_own_point);
}

/* --- the other groups --- */

static void visit_next_group(struct earlier_state *s);

/* A lineage that began after the restored point lacks nothing. Of one whose points have expired,
 * nothing is known. */
static void on_other_point(struct point_search *search, err_t e)
{
    struct earlier_state *s = LIST_OWNER(search, struct earlier_state, search);
    const struct backup_point *newest = &s->cluster.lineages[s->visited - 1].newest;
    bool began_later = newest->oldest == 1 && newest->oldest_ms > s->restored->time_ms;
    if (e) {
        s->done(s, e);
        return;
    }
    int64_t time_ms = began_later ? s->restored->time_ms : search->found.time_ms;
    if (time_ms < s->time_ms) s->time_ms = time_ms;
    visit_next_group(s);
}

/* Later points do not count, because that group may be restored and running already. */
static void visit_next_group(struct earlier_state *s)
{
    char own[OBJECT_PREFIX_BYTES];
    object_group_prefix(s->options->source.cluster, s->options->source.broker_name, own);
    while (s->visited < s->cluster.count) {
        const struct backup_lineage *l = &s->cluster.lineages[s->visited++];
        if (slice_starts(slice_text(l->prefix), slice_text(own))) continue;
        if (l->error) s->time_ms = 0;
        if (!l->newest.number || (l->newest.is_copy && !s->restored->is_copy)) continue;
        search_lineage(s, l, &l->newest, s->restored->time_ms, on_other_point);
        return;
    }
    if (s->time_ms == INT64_MAX) {
        s->done(s, NULL);
    } else {
        find_own_point(s);
    }
}

static void on_cluster_loaded(struct catalog *catalog, err_t e)
{
    struct earlier_state *s = LIST_OWNER(catalog, struct earlier_state, cluster);
    if (e) {
        s->done(s, e);
    } else {
        visit_next_group(s);
    }
}

void earlier_state_read(struct earlier_state *s)
{
    char prefix[OBJECT_PREFIX_BYTES];
    s->time_ms = s->options->repeat_from_ms;
    if (s->time_ms) {
        find_own_point(s);
        return;
    }
    s->time_ms = INT64_MAX;
    s->cluster.done = on_cluster_loaded;
    s->cluster.keeps_refusals = true;
    object_group_prefix(s->options->source.cluster, s->options->source.broker_name, prefix);
    prefix[strcspn(prefix, "/") + 1] = 0;
    catalog_load(&s->cluster, s->bucket, prefix);
}

void earlier_state_done(struct earlier_state *s)
{
    catalog_done(&s->cluster);
    backup_point_done(&s->search.found);
    buf_done(&s->forwarders);
}
