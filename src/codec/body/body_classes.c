#include "codec/body/body_classes.h"

#define ROW(kind, member, wire, type, more)                                                        \
    {                                                                                              \
        wire, offsetof(struct kind, member), &bean_##type, more, false                             \
    }

static const struct bean_field filter_rows[] = {
    ROW(class_filter, expression, "expression", text, NULL),
    ROW(class_filter, type, "expressionType", text, NULL),
    ROW(class_filter, topic, "topic", text, NULL),
};
const struct bean class_filter_bean = BEAN(struct class_filter, filter_rows, NULL);

static const struct bean_field queue_rows[] = {
    ROW(class_queue, broker_offset, "brokerOffset", i64, NULL),
    ROW(class_queue, consumer_offset, "consumerOffset", i64, NULL),
    ROW(class_queue, in_flight, "inFlight", i64, NULL),
    ROW(class_queue, queue_id, "queueId", i32, NULL),
    ROW(class_queue, topic, "topic", text, NULL),
};
static const struct bean queue_bean = BEAN(struct class_queue, queue_rows, NULL);

static const struct bean_field variant_rows[] = {
    ROW(class_variant, collector, "collector", text, NULL),
    ROW(class_variant, consumers, "consumers", i64, NULL),
    ROW(class_variant, filters, "subscriptions", list, &class_filter_bean),
};
static const struct bean variant_bean = BEAN(struct class_variant, variant_rows, NULL);

static const struct bean_field report_rows[] = {
    ROW(class_report, age_ms, "ageMillis", i64, NULL),
    ROW(class_report, clients, "clients", texts, NULL),
    ROW(class_report, empty_ms, "emptyMillis", i64, NULL),
    ROW(class_report, expires_in_ms, "expiresInMillis", i64, NULL),
    ROW(class_report, gone, "gone", bool, NULL),
    ROW(class_report, heirs, "heirs", texts, NULL),
    ROW(class_report, id, "id", text, NULL),
    ROW(class_report, lacks_heir, "lacksHeir", bool, NULL),
    ROW(class_report, lag, "lag", i64, NULL),
    ROW(class_report, queues, "queues", list, &queue_bean),
    ROW(class_report, is_replaced, "replaced", bool, NULL),
    ROW(class_report, stored_as, "storedAs", text, NULL),
    ROW(class_report, filters, "subscriptions", list, &class_filter_bean),
    ROW(class_report, successors, "successors", texts, NULL),
    ROW(class_report, variants, "variants", list, &variant_bean),
};
static const struct bean report_bean = BEAN(struct class_report, report_rows, NULL);

static const struct bean_field list_rows[] = {
    ROW(class_list, classes, "classes", list, &report_bean),
    ROW(class_list, consistency, "consistency", text, NULL),
    ROW(class_list, drop.is_counted, "dropCounted", bool, NULL),
    ROW(class_list, drop.given_up, "dropGivesUp", i64, NULL),
    ROW(class_list, drop.inherited, "dropPassesOn", i64, NULL),
    ROW(class_list, drop.unchecked, "dropUnchecked", i64, NULL),
    ROW(class_list, drop.waiting, "dropWaiting", i64, NULL),
    ROW(class_list, group, "group", text, NULL),
    ROW(class_list, limit, "limit", i32, NULL),
    ROW(class_list, set_for_group, "setForGroup", bool, NULL),
};
const struct bean class_list_bean = BEAN(struct class_list, list_rows, NULL);
