/* Every JSON body and configuration file that is read by rows. What decodes, encodes; and that decodes again. */
#include "fuzz/fuzz.h"

#include "codec/body/body_assignment.h"
#include "codec/body/body_batch_ack.h"
#include "codec/body/body_classes.h"
#include "codec/body/body_connection.h"
#include "codec/body/body_quota_usage.h"
#include "codec/route_layout.h"
#include "codec/subscription_set.h"
#include "codec/body/body_group_config.h"
#include "codec/body/body_guests.h"
#include "codec/body/body_open_connections.h"
#include "codec/body/body_resources.h"
#include "codec/body/body_heartbeat.h"
#include "codec/body/body_host.h"
#include "codec/body/body_lists.h"
#include "codec/body/body_lite.h"
#include "codec/body/body_progress.h"
#include "codec/body/body_queue.h"
#include "codec/body/body_quota.h"
#include "codec/body/body_topic_restore.h"
#include "codec/body/body_register.h"
#include "codec/body/body_loss.h"
#include "codec/body/body_etcd.h"
#include "codec/body/body_members.h"
#include "codec/body/body_replication.h"
#include "codec/body/body_route.h"
#include "codec/body/body_running.h"
#include "codec/body/body_stats.h"
#include "codec/body/body_subscription.h"
#include "codec/body/body_summary.h"
#include "codec/body/body_topic_config.h"
#include "codec/body/body_transaction.h"
#include "codec/body/body_why.h"
#include "codec/body/body_audit.h"
#include "codec/body/body_story.h"
#include "codec/body/body_waiting.h"
#include "codec/mqtt/status/body.h"
#include "meta/group_spec.h"
#include "meta/member_spec.h"
#include "meta/settings_spec.h"
#include "meta/topic_spec.h"

static const struct bean *const beans[] = {
    &cluster_info_bean, &consume_stats_bean, &consumer_connections_bean, &consumer_list_bean, &data_version_bean,
    &group_deletions_bean, &topic_spec_bean, &group_spec_bean, &settings_spec_bean,
    &group_config_bean, &group_config_list_bean, &group_list_bean, &group_table_bean, &heartbeat_bean, &kv_table_bean,
    &lock_reply_bean, &lock_request_bean, &member_group_reply_bean, &offset_list_bean, &offset_table_bean,
    &producer_connections_bean, &queue_mapping_bean, &mapped_topic_bean, &host_facts_bean, &register_body_bean, &route_broker_bean, &subscription_bean,
    &topic_config_bean, &topic_config_list_bean, &topic_list_bean, &topic_route_bean, &topic_stats_bean,
    &topic_table_bean, &consumer_status_bean, &time_spans_bean, &broker_progress_bean, &corrections_bean, &group_subscription_bean,
    &producer_table_bean, &open_transactions_bean, &why_bean, &batch_ack_bean, &assignment_list_bean,
    &audit_list_bean, &story_facts_bean, &waiting_list_bean,
    &traffic_bean, &topic_summaries_bean, &group_summaries_bean, &group_queues_bean,
    &consumer_summaries_bean,
    &usage_report_bean,
    &quota_list_bean, &quota_change_bean, &quota_reply_bean, &creator_list_bean,
    &topic_restore_request_bean, &topic_restore_report_bean,
    &change_preview_bean, &loss_report_bean, &etcd_report_bean,
    &cluster_members_bean, &stranded_definitions_bean, &drain_report_bean, &member_spec_bean,
    &class_list_bean, &sticky_file_bean, &sticky_table_bean, &replication_status_bean,
    &client_running_bean, &guest_list_bean, &open_connections_bean, &resource_use_bean, &running_info_bean, &consume_result_bean, &lite_subscriptions_bean, &lite_overview_bean, &lite_parent_bean, &lite_topic_info_bean, &lite_client_info_bean, &lite_group_info_bean,
    &mqtt_broker_report_bean, &mqtt_session_rows_bean, &mqtt_retained_rows_bean,
    &mqtt_session_report_bean, &mqtt_kick_report_bean,
};

static void try_bean(const struct bean *b, struct slice text)
{
    struct arena arena = ARENA_EMPTY, second = ARENA_EMPTY;
    arena.limit = 4 << 20;
    void *value = calloc(1, b->size);
    err_t e = bean_decode(b, text, &arena, "fuzz", value);
    if (!e) {
        struct buf out = BUF_EMPTY;
        bean_encode(b, value, JSON_RAW, &out);
        e = bean_decode(b, buf_slice(&out), &second, "what was written", value);
        FUZZ_EXPECT(!e);
        buf_done(&out);
    }
    err_free(e);
    free(value);
    arena_done(&arena);
    arena_done(&second);
}

static void try_layout(struct slice text)
{
    struct arena arena = ARENA_EMPTY;
    struct route_layout layout = {1, text};
    struct write_ranges ranges = {0};
    bool is_valid = route_layout_parse(text, &(struct slice){0}, &layout);
    err_t e = write_ranges_build(&(struct topic_route){.layout = &layout}, &arena, &ranges);
    FUZZ_EXPECT(!is_valid || err_code(e) != ERR_BODY);
    FUZZ_EXPECT(ranges.queue_count <= LAYOUT_QUEUES_MAX);
    err_free(e);
    arena_done(&arena);
}

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
    uint8_t *copy = fuzz_copy(p, n);
    for (size_t i = 0; i < sizeof beans / sizeof *beans; i++) try_bean(beans[i], slice_of(copy, n));
    try_layout(slice_of(copy, n));
    struct subscription_set *set = NULL;
    err_free(subscription_set_parse(slice_of(p, n), &set));
    free(set);
    free(copy);
    return 0;
}
