/* readers.h: the rules that are more than a field of a header. Internal to this directory. */
#ifndef SKYLARK_AUTH_RULES_READERS_H
#define SKYLARK_AUTH_RULES_READERS_H

#include "auth/rules/rules.h"

/* One request whose needs are being reported. */
struct reading {
    const struct frame *frame;
    struct slice body;
    struct arena *arena; /* For the decoded body. */
    need_visitor *visit;
    void *ctx;
};

/* Reports the needs of one kind of request, as rule_visit_needs() does. */
typedef err_t need_reader(const struct reading *r);

need_reader needs_of_assignment, needs_of_batch_ack, needs_of_check_client, needs_of_check_queues,
    needs_of_clone_offset, needs_of_consume_stats, needs_of_end_transaction, needs_of_group_config,
    needs_of_group_list, needs_of_heartbeat, needs_of_lite_subscriptions, needs_of_locks,
    needs_of_nothing, needs_of_open_transactions, needs_of_query, needs_of_request_mode,
    needs_of_route, needs_of_send, needs_of_topic_list, needs_of_why_message, needs_of_browse,
    needs_of_waiting_messages, needs_of_topic_deletions, needs_of_group_deletions, needs_of_pull;

#endif
