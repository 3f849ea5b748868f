/* body_loss.h: a change that is not made yet, and the messages that it would take away
 * (docs/internals/protocol/change-preview.md).
 *
 * Texts are borrowed, and lists live in the caller's arena. Thread: any.
 */
#ifndef SKYLARK_CODEC_BODY_LOSS_H
#define SKYLARK_CODEC_BODY_LOSS_H

#include "codec/body/bean.h"

/* After this many rows, one row of LOSS_OTHER_TOPICS stands for the remaining topics. */
enum { LOSS_ROWS_MAX = 10000 };
#define LOSS_OTHER_TOPICS SLICE("*")
#define LOSS_NOT_READABLE " loses the read permission; its consumers stop while its messages age"
#define DEFAULT_MODE_KEY "defaultMessageRequestMode"

struct change_preview {
    struct slice attributes; /* "+key=value,-key" */
    struct slice settings;   /* Lines of "key=value". */
    struct slice unset_keys; /* Separated by commas. */
    bool deletes_topic;
    bool sets_read_queues;
    int32_t read_queues;
    int32_t write_queues; /* 0: unchanged */
    int64_t timeout_ms;
    struct slice pulling_group; /* It gets mode PULL for the topic. */
    bool binds_lite_topic;      /* The group is not deleted, but becomes a lite group. */
    bool cleans_unused_topics;
    bool forbids_reading;
    bool removes_heir; /* The group is not deleted, but loses subscription.heir. */
};

struct loss_row {
    struct slice topic;
    struct slice group;  /* If present, the row counts only what this group has not consumed. */
    struct slice effect; /* The end of a sentence, such as "will expire". */
    int64_t messages;    /* -1: unknown */
};

/* A warning about a change that takes no stored message. */
struct loss_note {
    struct slice topic;
    struct slice group; /* It has passed messages that come back. Absent: a limit is very small. */
    struct slice text;  /* A sentence without its full stop. */
    int64_t messages;   /* -1 for a limit. */
};

struct loss_report {
    bool keeps_less; /* Also true if no stored message is affected yet. */
    BEAN_LIST(struct loss_row) rows;
    BEAN_LIST(struct loss_note) notes;
    struct slice shortened; /* The old and new values of a retention that keeps less. */
    struct slice restored;  /* What a longer one brings back, if some messages are gone. */
};

extern const struct bean change_preview_bean, loss_report_bean;

#endif
