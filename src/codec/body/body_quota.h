/* body_quota.h: quotas in requests, in definitions and in config/quotas.json
 * (docs/internals/protocol/quota-requests.md). Thread: any. */
#ifndef SKYLARK_CODEC_BODY_BODY_QUOTA_H
#define SKYLARK_CODEC_BODY_BODY_QUOTA_H

#include "codec/body/bean.h"

enum quota_subject_type { QUOTA_USER, QUOTA_TOPIC, QUOTA_GROUP, QUOTA_SUBJECT_TYPES };

struct quota_subject {
    enum quota_subject_type type;
    struct slice name; /* Empty for the default of its type. */
};

/* The first four are rates per second. The others apply only to users. A consumer group has only
 * the two rates out. */
enum quota_limit {
    QUOTA_MESSAGES_IN,
    QUOTA_BYTES_IN,
    QUOTA_MESSAGES_OUT,
    QUOTA_BYTES_OUT,
    QUOTA_CONNECTIONS,
    QUOTA_WAITING,
    QUOTA_TOPICS,
    QUOTA_GROUPS,
    QUOTA_RETAINED_BYTES,
    QUOTA_LIMITS,
};

extern const struct quota_limit_names {
    const char *field;  /* "messagesIn" */
    const char *option; /* "messages-in" */
} quota_limit_names[QUOTA_LIMITS];

/* A value is one of these, or from 1 to QUOTA_VALUE_MAX. */
enum {
    QUOTA_UNSET = 0,      /* The default applies. */
    QUOTA_UNLIMITED = -1, /* The default does not apply. */
    QUOTA_KEEP = -2,      /* Only in a change, which does not name this limit. */
};
#define QUOTA_VALUE_MAX (INT64_C(1) << 40)

struct quota_values {
    int64_t of[QUOTA_LIMITS];
};

struct quota_entry {
    struct slice key; /* Such as "user/NAME", "group/NAME" or "default-topic". */
    struct quota_values values;
};

struct quota_list {
    bool is_partial; /* It has only the quotas that the caller may see. */
    BEAN_LIST(struct quota_entry) quotas;
};

enum { QUOTA_NAME_MAX_BYTES = 255, QUOTA_KEY_BYTES = QUOTA_NAME_MAX_BYTES + 16 };

/* The reply to PUT_QUOTA. */
struct quota_reply {
    struct slice warning; /* Why the quota has no effect for now; may be absent. */
};

/* A row of config/creators.json. */
struct creator_entry {
    struct slice name, type, user;
};

struct creator_list {
    BEAN_LIST(struct creator_entry) creators;
};

extern const struct bean quota_list_bean, quota_reply_bean, creator_entry_bean, creator_list_bean;
/* The body of PUT_QUOTA and DELETE_QUOTA: a struct quota_entry, which may use QUOTA_KEEP. */
extern const struct bean quota_change_bean;

/* Reads a value as a user writes it. */
bool quota_value_parse(enum quota_limit limit, struct slice text, int64_t *out);
/* Describes those texts, for an error message. */
const char *quota_value_syntax(enum quota_limit limit);

/* Writes the subject's key, and returns it. The key of a name that is too long does not parse. */
struct slice quota_key_format(struct quota_subject subject, char out[static QUOTA_KEY_BYTES]);
/* Reads a key. The name borrows from it. Errors: INVALID. */
err_t quota_key_parse(struct slice key, struct quota_subject *out) MUST_CHECK;

/* Appends a definition's spec, which has the limits that are set. */
void quota_spec_encode(const struct quota_values *values, struct buf *out);
/* Reads a spec, and skips the limits of later releases. Errors: BODY. */
err_t quota_spec_decode(struct slice spec, struct quota_values *out) MUST_CHECK;

/* Returns values that are all QUOTA_KEEP. */
struct quota_values quota_no_change(void);
/* Reads a change, and refuses an unknown limit. Errors: BODY, and as quota_entry_check(). */
err_t quota_change_decode(struct slice body, struct arena *arena,
                          struct quota_entry *out) MUST_CHECK;
/* Checks the key, and that each limit applies to the subject. Errors: INVALID. */
err_t quota_entry_check(const struct quota_entry *entry) MUST_CHECK;

#endif
