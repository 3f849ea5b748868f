/* body_topic_restore.h: the bodies of RESTORE_TOPIC and GET_TOPIC_RESTORE, and their reply
 * (src/broker/topic_restore/README.md). Times are ms since 1970, or 0. Thread: any. */
#ifndef SKYLARK_CODEC_BODY_BODY_TOPIC_RESTORE_H
#define SKYLARK_CODEC_BODY_BODY_TOPIC_RESTORE_H

#include "codec/body/body_topic_config.h"

/* The marker of a topic that is being restored. Such a topic takes no sends. */
#define ATTRIBUTE_RESTORING "restoring"
/* A restore has stored only waiting messages, which the topic's queues do not show. */
#define ATTRIBUTE_RESTORED_WAITING "restored.waiting"

/* The numbers are on the wire and in the marker. */
enum restore_step { RESTORE_NONE, RESTORE_PLAN, RESTORE_MESSAGES, RESTORE_WAITING };

struct topic_restore_request {
    struct slice topic, target;
    struct slice from_broker, lineage; /* Empty: the broker's own. */
    int64_t time_ms, point;
    int32_t step;
    struct slice marker; /* After RESTORE_PLAN, the target must have it. */
    int64_t log_offset;  /* For RESTORE_WAITING: that of the report of RESTORE_MESSAGES. */
};

struct topic_restore_report {
    struct slice broker;
    struct topic_config *target; /* NULL: it does not exist. */
    bool target_has_messages;
    struct slice marker;
    int32_t step; /* RESTORE_NONE if this leader is not restoring the target. */
    bool is_finished;
    int64_t bytes, total_bytes;

    /* The rest is set when the step is finished. */
    struct topic_config *config; /* NULL: the backup does not have the topic. */
    int64_t point, point_ms;
    bool is_deleted;    /* The search has gone back to before a deletion. */
    int64_t deleted_ms; /* When an earlier topic of this name was deleted. */
    int64_t ended_ms;   /* The deletion up to which the log is read beyond the point. */
    bool lacks_end;     /* Messages between the point and the deletion may be missing. */
    int64_t messages, missing, offsets, waiting;
    int64_t dead_letters, given_up, live_retries, light_entries; /* These are left out. */
    bool may_repeat; /* The log no longer shows which waiting messages an earlier run stored. */
    int64_t log_offset;
};

/* One broker group's part of a marker. */
struct marked_share {
    int64_t point, log_offset;
    struct slice broker;
};

/* Returns RESTORE_NONE if the text is no marker. */
int32_t restore_marker_step(struct slice marker);
/* Cuts the step and the source off a marker, and returns the source. */
struct slice restore_marker_take_source(struct slice *rest);
/* After that, cuts off the next share. Returns false at the end. */
bool restore_marker_take_share(struct slice *rest, struct marked_share *out);

extern const struct bean topic_restore_request_bean, topic_restore_report_bean;

#endif
