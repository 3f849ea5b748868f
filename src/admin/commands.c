/* The table of commands: one row a noun, one a family of mqadmin's. */
#include "admin/command.h"

#include <string.h>

/* Short forms first: they are what --help begins with. */
#define LISTS(X) \
    X(topic_list_commands) X(topic_view_commands) X(topic_change_commands) X(topic_restore_commands) \
    X(topic_resize_commands) \
    X(topic_purge_commands) X(topic_delete_commands) X(topic_perm_commands) X(topic_stats_commands) X(lite_commands) \
    X(static_commands) X(group_list_commands) X(group_view_commands) X(group_change_commands) \
    X(group_consumer_commands) X(group_exclusion_commands) \
    X(group_reset_commands) X(group_class_commands) X(scale_commands) X(message_find_commands) \
    X(message_read_commands) X(message_send_commands) X(message_trace_commands) \
    X(message_rt_commands) X(message_browse_commands) X(message_body_commands) \
    X(message_story_commands) X(dlq_commands) X(message_queue_commands) X(timer_show_commands) \
    X(message_dump_commands) X(transaction_commands) X(broker_status_commands) \
    X(history_commands) X(member_can_stop_commands) \
    X(member_forget_commands) X(cluster_adopt_commands) X(cluster_repair_commands) \
    X(definitions_file_commands) X(retire_commands) X(broker_resource_commands) \
    X(broker_config_commands) X(broker_care_commands) X(broker_engine_commands) \
    X(replica_status_commands) X(replica_change_commands) X(replica_replace_commands) X(controller_commands) \
    X(container_commands) X(user_commands) X(acl_commands) X(acl_test_commands) \
    X(acl_import_commands) X(account_copy_commands) X(audit_commands) X(client_commands) \
    X(connection_commands) \
    X(route_commands) X(group_status_commands) X(monitor_commands) X(why_commands) \
    X(why_bridge_commands) X(why_mqtt_commands) X(doctor_commands) X(top_commands) \
    X(export_commands) X(export_metrics_commands) X(mirror_commands) X(rule_commands) \
    X(webhook_commands) X(mqtt_commands) X(backup_commands) X(quota_commands) \
    X(quota_usage_commands)

#define DECLARE(list) extern const struct command list[];
#define ELEMENT(list) list,
LISTS(DECLARE)
static const struct command *const lists[] = {LISTS(ELEMENT)};

const struct command *command_at(size_t i)
{
    for (size_t l = 0; l < sizeof lists / sizeof *lists; l++)
        for (const struct command *c = lists[l]; c->name; c++)
            if (!i--) return c;
    return NULL;
}

bool command_is_mqadmin(const struct command *c)
{
    const char *upper = strpbrk(c->name, "ABCDEFGHIJKLMNOPQRSTUVWXYZ");
    return !strchr(c->name, ' ') && (upper || !strcmp(c->name, "producer"));
}
