#include "codec/body/body_loss.h"

static const struct bean_field preview_fields[] = {
    {"attributes", offsetof(struct change_preview, attributes), &bean_text},
    {"removesHeir", offsetof(struct change_preview, removes_heir), &bean_bool},
    {"bindsLiteTopic", offsetof(struct change_preview, binds_lite_topic), &bean_bool},
    {"cleansUnusedTopics", offsetof(struct change_preview, cleans_unused_topics), &bean_bool},
    {"deletesTopic", offsetof(struct change_preview, deletes_topic), &bean_bool},
    {"forbidsReading", offsetof(struct change_preview, forbids_reading), &bean_bool},
    {"pullingGroup", offsetof(struct change_preview, pulling_group), &bean_text},
    {"readQueueNums", offsetof(struct change_preview, read_queues), &bean_i32},
    {"setsReadQueueNums", offsetof(struct change_preview, sets_read_queues), &bean_bool},
    {"settings", offsetof(struct change_preview, settings), &bean_text},
    {"timeoutMillis", offsetof(struct change_preview, timeout_ms), &bean_i64},
    {"unsetKeys", offsetof(struct change_preview, unset_keys), &bean_text},
    {"writeQueueNums", offsetof(struct change_preview, write_queues), &bean_i32},
};
const struct bean change_preview_bean = BEAN(struct change_preview, preview_fields, NULL);

static const struct bean_field row_fields[] = {
    {"effect", offsetof(struct loss_row, effect), &bean_text},
    {"group", offsetof(struct loss_row, group), &bean_text},
    {"messages", offsetof(struct loss_row, messages), &bean_i64},
    {"topic", offsetof(struct loss_row, topic), &bean_text},
};
static const struct bean row_bean = BEAN(struct loss_row, row_fields, NULL);

static const struct bean_field note_fields[] = {
    {"group", offsetof(struct loss_note, group), &bean_text},
    {"messages", offsetof(struct loss_note, messages), &bean_i64},
    {"text", offsetof(struct loss_note, text), &bean_text},
    {"topic", offsetof(struct loss_note, topic), &bean_text},
};
static const struct bean note_bean = BEAN(struct loss_note, note_fields, NULL);

static const struct bean_field report_fields[] = {
    {"keepsLess", offsetof(struct loss_report, keeps_less), &bean_bool},
    {"notes", offsetof(struct loss_report, notes), &bean_list, &note_bean},
    {"restored", offsetof(struct loss_report, restored), &bean_text},
    {"rows", offsetof(struct loss_report, rows), &bean_list, &row_bean},
    {"shortened", offsetof(struct loss_report, shortened), &bean_text},
};
const struct bean loss_report_bean = BEAN(struct loss_report, report_fields, NULL);
