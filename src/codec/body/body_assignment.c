#include "codec/body/body_assignment.h"

#include "codec/body/body_heartbeat.h"

#define ROW(kind, member, wire, type, more) {wire, offsetof(struct kind, member), &bean_##type, more, false}

static const char *const mode_names[] = {"PULL", "POP", NULL};

static const struct bean_field query_rows[] = {
    ROW(assignment_query, client_id, "clientId", text, NULL),
    ROW(assignment_query, group, "consumerGroup", text, NULL),
    ROW(assignment_query, model, "messageModel", choice, message_model_names),
    ROW(assignment_query, strategy, "strategyName", text, NULL),
    ROW(assignment_query, topic, "topic", text, NULL),
};
static const struct assignment_query blank_query = {.model = MODEL_NONE};
const struct bean assignment_query_bean = BEAN(struct assignment_query, query_rows, &blank_query);

static const struct bean_field assignment_rows[] = {
    ROW(assignment, queue, "messageQueue", part, &message_queue_bean),
    ROW(assignment, mode, "mode", choice, mode_names),
};
static const struct bean assignment_bean = BEAN(struct assignment, assignment_rows, NULL);

static const struct bean_field list_rows[] = {
    ROW(assignment_list, assignments, "messageQueueAssignments", list, &assignment_bean),
};
const struct bean assignment_list_bean = BEAN(struct assignment_list, list_rows, NULL);

static const struct bean_field mode_rows[] = {
    ROW(request_mode, group, "consumerGroup", text, NULL),
    ROW(request_mode, mode, "mode", choice, mode_names),
    ROW(request_mode, share, "popShareQueueNum", i32, NULL),
    ROW(request_mode, topic, "topic", text, NULL),
};
const struct bean request_mode_bean = BEAN(struct request_mode, mode_rows, NULL);

static const struct bean_table_of groups_of_topic = {&request_mode_bean, offsetof(struct request_mode, group)};
static const struct bean_field groups_row = ROW(topic_modes, groups, "", table, &groups_of_topic);
static const struct bean_named_of topics_of_table = {&groups_row, offsetof(struct topic_modes, topic), sizeof(struct topic_modes)};
static const struct bean_field table_rows[] = {
    ROW(request_mode_table, topics, "messageRequestModeMap", named, &topics_of_table),
};
const struct bean request_mode_table_bean = BEAN(struct request_mode_table, table_rows, NULL);

static const struct bean_field sticky_queue_rows[] = {
    ROW(sticky_queue, broker, "brokerName", text, NULL),
    ROW(sticky_queue, owner, "owner", i32, NULL),
    ROW(sticky_queue, queue_id, "queueId", i32, NULL),
};
static const struct bean sticky_queue_bean = BEAN(struct sticky_queue, sticky_queue_rows, NULL);

static const struct bean_field sticky_table_rows[] = {
    ROW(sticky_table, class_name, "class", text, NULL),
    ROW(sticky_table, clients, "clients", texts, NULL),
    ROW(sticky_table, group, "consumerGroup", text, NULL),
    ROW(sticky_table, queues, "queues", list, &sticky_queue_bean),
    ROW(sticky_table, topic, "topic", text, NULL),
};
const struct bean sticky_table_bean = BEAN(struct sticky_table, sticky_table_rows, NULL);

static const struct bean_field sticky_file_rows[] = {
    ROW(sticky_file, tables, "tables", list, &sticky_table_bean),
};
const struct bean sticky_file_bean = BEAN(struct sticky_file, sticky_file_rows, NULL);

int sticky_queue_compare(const void *a, const void *b)
{
    const struct sticky_queue *x = a, *y = b;
    int order = slice_compare(x->broker, y->broker);
    return order ? order : (x->queue_id > y->queue_id) - (x->queue_id < y->queue_id);
}

err_t sticky_table_check(const struct sticky_table *t)
{
    for (size_t i = 1; i < t->clients.count; i++)
        if (slice_compare(t->clients.items[i - 1], t->clients.items[i]) >= 0)
            return err_new(ERR_BODY, "the clients of a sticky assignment are not sorted");
    for (size_t i = 0; i < t->queues.count; i++) {
        const struct sticky_queue *q = &t->queues.items[i];
        if (i && sticky_queue_compare(q - 1, q) >= 0)
            return err_new(ERR_BODY, "the queues of a sticky assignment are not sorted");
        if (q->owner < 0 || (size_t)q->owner >= t->clients.count)
            return err_new(ERR_BODY, "a queue of a sticky assignment has an unknown owner");
    }
    return NULL;
}
