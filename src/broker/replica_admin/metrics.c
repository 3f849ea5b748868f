/* Turns a replication status into metrics (docs/reference/metrics.md). */
#include "broker/replica_admin/status.h"
#include "object_store/metrics.h"
#include "os/certificate_expiry.h"
#include "os/scrape.h"

#include <inttypes.h>
#include <stdio.h>

enum { LABEL_MAX = 72 };

struct output {
    const struct metrics *metrics;
    struct metric_page *page;
};

static void put(const struct output *out, enum metric which, const struct slice *labels,
                int64_t value)
{
    metric_page_put_for(out->page, out->metrics, which, labels, value);
}

static struct slice id_label(int64_t id, char text[static LABEL_MAX])
{
    snprintf(text, LABEL_MAX, "%" PRId64, id);
    return slice_text(text);
}

static void put_counters(const struct output *out, const struct replication_status *status)
{
    const struct replication_totals *totals = &status->totals;
    put(out, METRIC_REPLICATION_BYTES, LABELS(SLICE("sent")), totals->sent_bytes);
    put(out, METRIC_REPLICATION_BYTES, LABELS(SLICE("received")), totals->received_bytes);
    const struct {
        const char *kind;
        int64_t count;
    } faults[] = {
        {"stranger", totals->strangers},
        {"impossible_report", totals->impossible_reports},
        {"diverged", totals->diverged},
        {"stale_epoch", totals->stale_epochs},
        {"corrupt_frame", totals->corrupt_frames},
        {"store_failure", totals->store_failures},
        {"slow_replica", totals->slow_replicas},
        {"repaired_record", totals->repaired_records},
        {"unrepaired_record", totals->unrepaired_records},
    };
    for (size_t i = 0; i < sizeof faults / sizeof *faults; i++) {
        put(out, METRIC_REPLICATION_FAULTS, LABELS(slice_text(faults[i].kind)), faults[i].count);
    }
}

/* A member that has never started has no address, but counts for etcd's majority. */
static void put_etcd_members(const struct output *out, const struct etcd_report *etcd)
{
    int64_t first_end_ms = 0;
    for (size_t i = 0; i < etcd->rows.count; i++) {
        const struct etcd_report_row *row = &etcd->rows.items[i];
        if (row->endpoint.n)
            put(out, METRIC_ETCD_MEMBER_UP, &row->endpoint, !row->problem.n);
        else if (!row->address.n && !row->is_learner)
            put(out, METRIC_ETCD_MEMBER_UP, &row->id, 0);
        if (row->certificate_end_ms > 0 &&
            (!first_end_ms || row->certificate_end_ms < first_end_ms))
            first_end_ms = row->certificate_end_ms;
    }
    if (first_end_ms) put(out, METRIC_CERTIFICATE_END, LABELS(SLICE("etcd")), first_end_ms / 1000);
}

static void put_failover(const struct output *out, const struct replication_status *status)
{
    const struct replication_totals *totals = &status->totals;
    bool has_leader = status->role == REPLICA_LEADER || status->connected;
    put(out, METRIC_REPLICATION_EPOCH, NULL, status->epoch);
    put(out, METRIC_REPLICATION_HAS_LEADER, NULL, has_leader);
    put(out, METRIC_REPLICATION_ETCD_UP, NULL, !status->etcd_unreachable);
    put(out, METRIC_REPLICATION_ETCD_STALE, NULL, status->etcd_stale);
    put_etcd_members(out, &status->etcd);
    put(out, METRIC_REPLICATION_ELECTIONS, LABELS(SLICE("clean")),
        totals->elections - totals->unclean_elections);
    put(out, METRIC_REPLICATION_ELECTIONS, LABELS(SLICE("unclean")), totals->unclean_elections);
}

static void put_leader(const struct output *out, const struct replication_status *status)
{
    char id[LABEL_MAX];
    put(out, METRIC_REPLICATION_IN_SYNC, NULL, replication_status_in_sync(status));
    put(out, METRIC_REPLICATION_MIN_IN_SYNC, NULL, status->min_in_sync);
    if (status->confirm_offset >= 0 && status->confirm_offset <= status->max_offset) {
        put(out, METRIC_REPLICATION_UNCONFIRMED, NULL, status->max_offset - status->confirm_offset);
    }
    for (size_t i = 0; i < status->replicas.count; i++) {
        const struct replica_status *replica = &status->replicas.items[i];
        if (status->mode == REPLICATION_FAILOVER && replica->connected)
            put(out, METRIC_REPLICATION_SLOW, LABELS(id_label(replica->id, id)), replica->is_slow);
        if (replica->removed || replication_status_is_self(status, replica)) continue;
        /* A classic slave has no id on the stream, so the address of its connection names it. */
        struct slice name =
            status->mode == REPLICATION_FAILOVER ? id_label(replica->id, id) : replica->address;
        put(out, METRIC_REPLICATION_CONNECTED, &name, replica->connected);
        if (replica->connected && replica->lag_bytes >= 0) {
            put(out, METRIC_REPLICATION_LAG, &name, replica->lag_bytes);
        }
    }
}

static void put_follower(const struct output *out, const struct replication_status *status,
                         struct slice name)
{
    put(out, METRIC_REPLICATION_CONNECTED, &name, status->connected);
    if (!status->connected || status->leader_offset < 0) return;
    int64_t lag_bytes = status->leader_offset - status->max_offset;
    put(out, METRIC_REPLICATION_LAG, &name, lag_bytes > 0 ? lag_bytes : 0);
}

static void put_tier(const struct output *out, const struct tier_report *tier)
{
    put(out, METRIC_TIER_BYTES, NULL, tier->stored_bytes);
    put(out, METRIC_TIER_CACHE, NULL, tier->cache_bytes);
    put(out, METRIC_TIER_CORRUPT, NULL, tier->corrupt_reads);
    put(out, METRIC_TIER_DROPPED, NULL, tier->dropped_bytes);
    put(out, METRIC_TIER_READ_ERRORS, NULL, tier->read_errors);
    put(out, METRIC_TIER_UPLOAD_AGE, NULL, tier->due_age_ms / 1000);
    put(out, METRIC_TIER_UPLOAD_DUE, NULL, tier->due_bytes);
    put(out, METRIC_TIER_VISIBLE, NULL, tier->is_visible);
    if (tier->objects)
        object_store_put_metrics(tier->objects->counts, "tier", out->metrics, out->page);
}

void replication_put_series(const struct replication_status *status, const struct metrics *metrics,
                            struct metric_page *page)
{
    struct output out = {metrics, page};
    if (status->tier.state.n) put_tier(&out, &status->tier);
    if (status->mode == REPLICATION_NONE) return;
    char id[LABEL_MAX];
    struct slice name = id_label(status->id, id);
    struct slice mode = slice_text(replication_mode_names[status->mode]);
    struct slice role = slice_text(replica_role_names[status->role]);
    put(&out, METRIC_REPLICATION_ROLE, LABELS(mode, role, name), 1);
    put_counters(&out, status);
    if (status->mode == REPLICATION_FAILOVER) put_failover(&out, status);
    if (replication_status_leads(status)) {
        put_leader(&out, status);
    } else {
        put_follower(&out, status, name);
    }
}

void replication_set_totals(const struct replication_status *status, struct metrics *metrics)
{
    const struct replication_totals *totals = &status->totals;
    metric_set(metrics, METRIC_REPLICATION_BYTES, totals->sent_bytes + totals->received_bytes);
    metric_set(metrics, METRIC_REPLICATION_ELECTIONS, totals->elections);
    metric_set(metrics, METRIC_REPLICATION_TRUNCATIONS, totals->truncations);
    metric_set(metrics, METRIC_REPLICATION_FAULTS,
               totals->strangers + totals->impossible_reports + totals->diverged +
                   totals->stale_epochs + totals->corrupt_frames + totals->store_failures +
                   totals->slow_replicas + totals->repaired_records + totals->unrepaired_records);
}

void replication_scrape(const struct config *cfg, const struct replication_status *status,
                        struct scrape *scrape)
{
    struct metrics metrics = {.base = NULL};
    struct metric_names names = {
        .cluster = cfg->broker.cluster,
        .node_type = "broker",
        .node_id = cfg->broker.name,
        .in_delta = cfg->metrics.in_delta,
        .labels = cfg->metrics.labels,
    };
    metrics_break_down_as(&metrics, &names, (size_t)cfg->metrics.limit);
    replication_put_series(status, &metrics, &scrape->page);
    certificate_expiry_put_metrics(&scrape->page, &metrics);
    metric_page_put_for(&scrape->page, &metrics, METRIC_REPLICATION_TRUNCATIONS, NULL,
                        status->totals.truncations);
    if (status->disk_used_percent >= 0) {
        metric_page_put_for(&scrape->page, &metrics, METRIC_DISK_USED, NULL,
                            status->disk_used_percent);
    }
    metrics_done(&metrics);
    scrape_done(scrape);
}
