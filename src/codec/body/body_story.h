/* body_story.h: the reply to GET_MESSAGE_STORY (docs/internals/protocol/message-inspection.md): the
 * copies of one message, and how far each consumer group is with it.
 *
 * Texts are borrowed, and lists live in the caller's arena. Thread: any.
 */
#ifndef SKYLARK_CODEC_BODY_STORY_H
#define SKYLARK_CODEC_BODY_STORY_H

#include "codec/body/bean.h"

enum { STORY_GROUPS_MAX = 64 };

struct story_copy {
    struct slice group;   /* Of a retry or dead letter; p is NULL otherwise. */
    struct slice excerpt; /* The record without its body, in base64: codec/stored/excerpt.h. */
    int64_t due_ms;       /* 0 unless the copy is delayed. */
};

/* A group or subscription class, at the newest copy that is meant for it. */
struct story_reader {
    struct slice group;
    struct slice class_id;            /* p is NULL unless the group has several classes. */
    int64_t class_joined_ms;          /* When the class joined older ones; 0 if it is the oldest. */
    struct slice filter_type, filter; /* p is NULL if the broker does not know the filter. */
    struct slice topic;               /* Where the copy is stored. */
    int32_t queue_id;
    int64_t queue_offset;
    int64_t committed_offset, pulled_offset; /* -1: none */
    bool is_broadcasting;
    bool is_acknowledged;
    bool is_skipped, may_be_skipped; /* Because of inconsistent subscriptions. */
    int64_t popped_ms, visible_ms;   /* 0 unless a pop has the copy in flight. */
    struct slice popped_by;
    int32_t redeliveries; /* Of an ordered pop. */
    bool hides_pops;      /* Not on the wire: the broker does not say what is in flight. */
};

enum story_transaction { STORY_TRANSACTION_UNKNOWN = -1, STORY_OPEN, STORY_ENDED };

struct story_facts {
    BEAN_LIST(struct story_copy) copies;
    BEAN_LIST(struct story_reader) readers;
    int32_t transaction; /* enum story_transaction */
    bool is_partial;     /* Groups or copies were left out. */
};

extern const struct bean story_facts_bean;

#endif
