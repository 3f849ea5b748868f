/* Surveys etcd's members, for GET_ETCD_MEMBERS and for the metrics. Requests that arrive during a
 * survey share it. */
#include "failover/node.h"

#include "codec/body/body_etcd.h"
#include "etcd/etcd.h"
#include "rpc/reply.h"

#include <inttypes.h>
#include <stdio.h>

enum { REFRESH_MS = 10000 };

static struct slice format_id(struct arena *arena, uint64_t id)
{
    char text[2 * sizeof id + 1];
    snprintf(text, sizeof text, "%" PRIx64, id);
    return id ? arena_copy(arena, slice_text(text)) : slice_of(NULL, 0);
}

static void on_surveyed(void *ctx, const struct etcd_member *members, size_t count)
{
    struct etcd_inquiry *inquiry = ctx, ended = *inquiry;
    struct arena arena = ARENA_EMPTY;
    struct etcd_report report = {{arena_take(&arena, count * sizeof *report.rows.items), count}};
    for (size_t i = 0; i < count; i++) {
        report.rows.items[i] = (struct etcd_report_row){
            .cluster_id = format_id(&arena, members[i].cluster_id),
            .id = format_id(&arena, members[i].id),
            .name = arena_copy(&arena, members[i].name),
            .address = arena_copy(&arena, members[i].address),
            .endpoint = arena_copy(&arena, members[i].endpoint),
            .problem = arena_copy(&arena, members[i].problem),
            .is_learner = members[i].is_learner,
            .is_open = members[i].is_open,
            .is_closed = members[i].is_closed,
            .certificate_end_ms = members[i].certificate_end_ms,
        };
    }
    *inquiry =
        (struct etcd_inquiry){.latest = report, .arena = arena, .refresh_ms = ended.refresh_ms};
    for (size_t i = 0; i < ended.count; i++)
        reply_bean(ended.calls[i], NULL, NULL, &etcd_report_bean, &report);
    arena_done(&ended.arena);
}

static void start_survey(struct failover *node)
{
    struct etcd_inquiry *inquiry = &node->etcd_inquiry;
    if (inquiry->survey) return;
    inquiry->refresh_ms = node_now(node) + REFRESH_MS;
    inquiry->survey = etcd_survey(node->view.etcd, ETCD_REPORT_WAIT_MS, on_surveyed, inquiry);
}

void etcd_members_refresh(struct failover *node)
{
    if (!node->view.is_removed && node_now(node) >= node->etcd_inquiry.refresh_ms)
        start_survey(node);
}

void etcd_members_handle(struct failover *node, struct call *call)
{
    struct etcd_inquiry *inquiry = &node->etcd_inquiry;
    if (inquiry->count == ETCD_INQUIRY_CALLS_MAX) {
        call_fail(call, err_new(ERR_BUSY, "%d requests already wait for etcd's members; retry",
                                ETCD_INQUIRY_CALLS_MAX));
        return;
    }
    inquiry->calls[inquiry->count++] = call;
    start_survey(node);
}

void etcd_members_done(struct failover *node)
{
    struct etcd_inquiry *inquiry = &node->etcd_inquiry;
    etcd_survey_cancel(inquiry->survey);
    arena_done(&inquiry->arena);
    for (size_t i = 0; i < inquiry->count; i++)
        call_fail(inquiry->calls[i], err_new(ERR_NOT_AVAILABLE, "the replica has stopped"));
}
