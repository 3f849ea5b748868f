#include "broker/why/inquiry.h"

#include "broker/accounts/access.h"
#include "broker/disk/disk.h"
#include "broker/disk/tier_reads.h"
#include "broker/feature.h"
#include "rpc/reply.h"

#include <stdlib.h>

/* After this many waits for the disk, the diagnosis does without reading messages. */
enum { DISK_WAITS_MAX = 64 };

struct inquiry {
    struct broker *broker;
    struct call *call;
    struct buf names; /* the group and the topic of `subject` */
    struct group_queue subject;
    struct access_explanation permission;
    inquiry_explain *explain;
    struct survey_waiter surveyed;
    struct disk_wait disk;
    int disk_waits;
    struct list_node in_queue;
};

/* A list of groups asks for hundreds of diagnoses at once, and each can take milliseconds. So the
 * loop starts one in each iteration. */
struct inquiries {
    struct list waiting;
    struct timer pause; /* armed from a diagnosis until the next iteration */
};

static void inquiry_free(struct inquiry *inquiry)
{
    buf_done(&inquiry->names);
    buf_done(&inquiry->permission.reason);
    free(inquiry);
}

static void find_known_topics(struct diagnosis *diagnosis)
{
    struct offsets *table = diagnosis->broker->offsets;
    struct slice *topics = NULL;
    const struct group_offsets *offsets = NULL;
    while ((offsets = offsets_next_of_group(table, diagnosis->group, offsets))) {
        if (!offsets->count) continue;
        struct slice *topic = arena_list_add(&diagnosis->answer->arena, (void **)&topics,
                                             &diagnosis->known_topic_count, sizeof *topic);
        if (topic) *topic = offsets->topic;
    }
    diagnosis->known_topics = topics;
}

static void answer_inquiry(struct inquiry *inquiry, bool stopping)
{
    if (stopping) {
        call_drop(inquiry->call);
        inquiry_free(inquiry);
        return;
    }
    struct answer_text answer = ANSWER_EMPTY;
    struct diagnosis diagnosis = {
        .broker = inquiry->broker,
        .group = inquiry->subject.group,
        .call = inquiry->call,
        .answer = &answer,
        .skips_messages = inquiry->disk_waits >= DISK_WAITS_MAX,
    };
    if (inquiry->subject.topic.p) {
        diagnosis.only = &inquiry->subject;
        diagnosis.known_topics = &inquiry->subject.topic;
        diagnosis.known_topic_count = 1;
    } else if (diagnosis_needs_known_topics(diagnosis.broker, diagnosis.group)) {
        find_known_topics(&diagnosis);
    }
    answer_permission(&answer, &inquiry->permission);
    diagnosis_run(&diagnosis);
    inquiry->explain(&diagnosis);
    findings_report(&diagnosis);
    if (store_is_cold(inquiry->broker->store) && !tier_read_gives_up(inquiry->broker)) {
        inquiry->disk_waits++;
        disk_wait(inquiry->broker, &inquiry->disk);
    } else {
        reply_bean(inquiry->call, NULL, NULL, &why_bean, &answer.why);
        inquiry_free(inquiry);
    }
    answer_done(&answer);
}

static void on_fetched(struct disk_wait *wait, bool stopping)
{
    answer_inquiry(LIST_OWNER(wait, struct inquiry, disk), stopping);
}

static void answer_queued(struct list_node *node, bool stopping)
{
    list_remove(node);
    answer_inquiry(LIST_OWNER(node, struct inquiry, in_queue), stopping);
}

static void answer_next(void *ctx)
{
    struct broker *broker = ctx;
    struct inquiries *all = feature_inquiries(broker);
    if (list_empty(&all->waiting)) return;
    timer_start(broker->tasks, &all->pause, 0);
    answer_queued(list_first(&all->waiting), false);
}

static void answer_or_queue(struct inquiry *inquiry)
{
    struct broker *broker = inquiry->broker;
    if (broker->stopping) {
        answer_inquiry(inquiry, false);
        return;
    }
    struct inquiries *all = feature_inquiries(broker);
    list_add(&all->waiting, &inquiry->in_queue);
    if (!all->pause.armed) answer_next(broker);
}

static void on_surveyed(struct survey_waiter *waiter, bool stopping)
{
    struct inquiry *inquiry = LIST_OWNER(waiter, struct inquiry, surveyed);
    if (stopping) {
        answer_inquiry(inquiry, true);
    } else {
        answer_or_queue(inquiry);
    }
}

void inquiry_start(struct broker *broker, struct call *call, const struct group_queue *subject,
                   inquiry_explain *explain)
{
    struct access_explanation permission;
    err_t e = access_explain(broker, call, subject->group, subject->topic, ACTION_SUB, &permission);
    if (e) {
        call_fail(call, e);
        return;
    }
    struct inquiry *inquiry = must_zero(sizeof *inquiry);
    inquiry->permission = permission;
    inquiry->broker = broker;
    inquiry->call = call;
    inquiry->explain = explain;
    inquiry->surveyed.done = on_surveyed;
    inquiry->disk.go_on = on_fetched;
    inquiry->disk.tier_timeout_ms = TIER_WAIT_LISTING_MS;
    buf_put_slice(&inquiry->names, subject->group);
    buf_put_slice(&inquiry->names, subject->topic);
    buf_put_u8(&inquiry->names, 0); /* Even empty names get an address. */
    inquiry->subject = *subject;
    inquiry->subject.group.p = inquiry->names.p;
    if (subject->topic.p) inquiry->subject.topic.p = inquiry->names.p + subject->group.n;
    struct member_group *members = members_consumers(&broker->members, subject->group);
    if (members) {
        survey_start(broker, members, &inquiry->surveyed);
    } else {
        answer_or_queue(inquiry);
    }
}

static err_t open_inquiries(struct broker *broker)
{
    struct inquiries *all = feature_inquiries(broker);
    list_init(&all->waiting);
    timer_init(&all->pause, answer_next, broker);
    return NULL;
}

static void stop_inquiries(struct broker *broker)
{
    struct inquiries *all = feature_inquiries(broker);
    timer_stop(broker->tasks, &all->pause);
    LIST_EACH(&all->waiting, node) {
        answer_queued(node, true);
    }
}

const struct feature inquiries_feature = {
    .state_bytes = sizeof(struct inquiries),
    .open = open_inquiries,
    .stop = stop_inquiries,
};
