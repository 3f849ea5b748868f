#include "codec/body/body_story.h"

#define FIELD(kind, member, wire, type, ...)                                                       \
    {                                                                                              \
        wire, offsetof(struct story_##kind, member), &bean_##type, __VA_ARGS__                     \
    }

static const struct bean_field copy_fields[] = {
    FIELD(copy, due_ms, "dueTimestamp", i64, NULL),
    FIELD(copy, excerpt, "excerpt", text, NULL),
    FIELD(copy, group, "group", text, NULL),
};
static const struct bean copy_bean = BEAN(struct story_copy, copy_fields, NULL);

static const struct bean_field reader_fields[] = {
    FIELD(reader, is_acknowledged, "acknowledged", bool, NULL),
    FIELD(reader, is_broadcasting, "broadcasting", bool, NULL),
    FIELD(reader, class_id, "classId", text, NULL),
    FIELD(reader, class_joined_ms, "classJoinTimestamp", i64, NULL),
    FIELD(reader, committed_offset, "committedOffset", i64, NULL),
    FIELD(reader, filter, "filter", text, NULL),
    FIELD(reader, filter_type, "filterType", text, NULL),
    FIELD(reader, group, "group", text, NULL),
    FIELD(reader, may_be_skipped, "maybeSkipped", bool, NULL),
    FIELD(reader, popped_ms, "popTimestamp", i64, NULL),
    FIELD(reader, popped_by, "poppedBy", text, NULL),
    FIELD(reader, pulled_offset, "pulledOffset", i64, NULL),
    FIELD(reader, queue_id, "queueId", i32, NULL),
    FIELD(reader, queue_offset, "queueOffset", i64, NULL),
    FIELD(reader, redeliveries, "redeliveries", i32, NULL),
    FIELD(reader, is_skipped, "skipped", bool, NULL),
    FIELD(reader, topic, "topic", text, NULL),
    FIELD(reader, visible_ms, "visibleTimestamp", i64, NULL),
};
static const struct bean reader_bean = BEAN(struct story_reader, reader_fields, NULL);

static const char *const transaction_names[] = {"open", "ended", NULL};
static const struct story_facts blank = {.transaction = STORY_TRANSACTION_UNKNOWN};
static const struct bean_field facts_fields[] = {
    FIELD(facts, copies, "copies", list, &copy_bean),
    FIELD(facts, is_partial, "partial", bool, NULL),
    FIELD(facts, readers, "readers", list, &reader_bean),
    FIELD(facts, transaction, "transaction", choice, transaction_names),
};
const struct bean story_facts_bean = BEAN(struct story_facts, facts_fields, &blank);
