#include "codec/body/body_quota.h"

#include "base/json_member.h"
#include "base/units.h"

#include <stdio.h>

const struct quota_limit_names quota_limit_names[QUOTA_LIMITS] = {
    [QUOTA_MESSAGES_IN] = {"messagesIn", "messages-in"},
    [QUOTA_BYTES_IN] = {"bytesIn", "bytes-in"},
    [QUOTA_MESSAGES_OUT] = {"messagesOut", "messages-out"},
    [QUOTA_BYTES_OUT] = {"bytesOut", "bytes-out"},
    [QUOTA_CONNECTIONS] = {"connections", "connections"},
    [QUOTA_WAITING] = {"waiting", "waiting"},
    [QUOTA_TOPICS] = {"topics", "topics"},
    [QUOTA_GROUPS] = {"groups", "groups"},
    [QUOTA_RETAINED_BYTES] = {"retainedBytes", "retained-bytes"},
};

static const char *const prefixes[QUOTA_SUBJECT_TYPES] = {"user/", "topic/", "group/"};
static const char *const default_keys[QUOTA_SUBJECT_TYPES] = {"default-user", "default-topic",
                                                              "default-group"};

struct slice quota_key_format(struct quota_subject subject, char out[static QUOTA_KEY_BYTES])
{
    if (subject.name.n) {
        snprintf(out, QUOTA_KEY_BYTES, "%s%.*s", prefixes[subject.type], SLICE_ARG(subject.name));
    } else {
        snprintf(out, QUOTA_KEY_BYTES, "%s", default_keys[subject.type]);
    }
    return slice_text(out);
}

static bool is_valid_name(struct slice name)
{
    for (size_t i = 0; i < name.n; i++) {
        if (name.p[i] < ' ') return false;
    }
    return name.n && name.n <= QUOTA_NAME_MAX_BYTES;
}

err_t quota_key_parse(struct slice key, struct quota_subject *out)
{
    for (enum quota_subject_type type = 0; type < QUOTA_SUBJECT_TYPES; type++) {
        struct slice prefix = slice_text(prefixes[type]);
        struct slice name = slice_starts(key, prefix) ? slice_skip(key, prefix.n) : SLICE("");
        if (!is_valid_name(name) && !slice_eq(key, slice_text(default_keys[type]))) continue;
        *out = (struct quota_subject){type, name};
        return NULL;
    }
    return err_new(ERR_INVALID,
                   "the subject of a quota is user/NAME, topic/NAME, group/NAME, default-user, "
                   "default-topic or default-group; a name has 1 to %d bytes and no control "
                   "characters",
                   QUOTA_NAME_MAX_BYTES);
}

static bool is_in_bytes(enum quota_limit limit)
{
    return limit == QUOTA_BYTES_IN || limit == QUOTA_BYTES_OUT || limit == QUOTA_RETAINED_BYTES;
}

bool quota_value_parse(enum quota_limit limit, struct slice text, int64_t *out)
{
    bool is_unlimited = slice_eq(text, SLICE("unlimited"));
    if (is_unlimited || slice_eq(text, SLICE("default"))) {
        *out = is_unlimited ? QUOTA_UNLIMITED : QUOTA_UNSET;
        return true;
    }
    int64_t number;
    if (!amount_parse(text, is_in_bytes(limit) ? UNIT_BYTES : UNIT_NONE, &number)) return false;
    if (number < 1 || number > QUOTA_VALUE_MAX) return false;
    *out = number;
    return true;
}

const char *quota_value_syntax(enum quota_limit limit)
{
    return is_in_bytes(limit) ? "a size from 1 to 1024G, such as 10M, or 'unlimited' or 'default'"
                              : "a whole number from 1 to 2^40, or 'unlimited' or 'default'";
}

static enum quota_limit find_limit(struct slice field)
{
    enum quota_limit limit = 0;
    while (limit < QUOTA_LIMITS && !slice_eq(field, slice_text(quota_limit_names[limit].field)))
        limit++;
    return limit;
}

/* The row's `more` points to the value of a limit that is left out. */
static const int64_t unset = QUOTA_UNSET, keep = QUOTA_KEEP;

static void read_values(struct json *j, const struct bean_field *field, void *member)
{
    struct quota_values *values = member;
    if (!json_object(j)) return;
    while (json_next(j)) {
        enum quota_limit limit = find_limit(json_key(j));
        if (limit == QUOTA_LIMITS) {
            if (field->more == &keep) json_fail(j, "unknown limit");
            json_skip(j);
            continue;
        }
        int64_t value = 0;
        if (!slice_to_i64(json_skip(j), &value) || value < QUOTA_UNLIMITED ||
            value > QUOTA_VALUE_MAX) {
            json_fail(j, "a limit must be an integer from -1 to 2^40");
        }
        values->of[limit] = value;
    }
}

static void write_values(struct json_out *w, const struct bean_field *field, const void *member)
{
    const struct quota_values *values = member;
    json_put_object(w);
    for (enum quota_limit limit = 0; limit < QUOTA_LIMITS; limit++) {
        if (values->of[limit] == *(const int64_t *)field->more) continue;
        json_member_i64(w, quota_limit_names[limit].field, values->of[limit]);
    }
    json_put_object_end(w);
}

static bool is_never_absent(const struct bean_field *field, const void *member)
{
    (void)field;
    (void)member;
    return false;
}

static const struct bean_type values_type = {read_values, write_values, is_never_absent};

static const struct bean_field entry_rows[] = {
    {"limits", offsetof(struct quota_entry, values), &values_type, &unset},
    {"subject", offsetof(struct quota_entry, key), &bean_text},
};
static const struct bean entry_bean = BEAN(struct quota_entry, entry_rows, NULL);

static const struct bean_field change_rows[] = {
    {"limits", offsetof(struct quota_entry, values), &values_type, &keep},
    {"subject", offsetof(struct quota_entry, key), &bean_text},
};
static const struct quota_entry no_change = {.values.of = {[0 ... QUOTA_LIMITS - 1] = QUOTA_KEEP}};
const struct bean quota_change_bean = BEAN(struct quota_entry, change_rows, &no_change);

static const struct bean_field list_rows[] = {
    {"partial", offsetof(struct quota_list, is_partial), &bean_bool},
    {"quotas", offsetof(struct quota_list, quotas), &bean_list, &entry_bean},
};
const struct bean quota_list_bean = BEAN(struct quota_list, list_rows, NULL);

static const struct bean_field reply_rows[] = {
    {"warning", offsetof(struct quota_reply, warning), &bean_text},
};
const struct bean quota_reply_bean = BEAN(struct quota_reply, reply_rows, NULL);

static const struct bean_field creator_rows[] = {
    {"name", offsetof(struct creator_entry, name), &bean_text},
    {"type", offsetof(struct creator_entry, type), &bean_text},
    {"user", offsetof(struct creator_entry, user), &bean_text},
};
const struct bean creator_entry_bean = BEAN(struct creator_entry, creator_rows, NULL);

static const struct bean_field creator_list_rows[] = {
    {"creators", offsetof(struct creator_list, creators), &bean_list, &creator_entry_bean},
};
const struct bean creator_list_bean = BEAN(struct creator_list, creator_list_rows, NULL);

void quota_spec_encode(const struct quota_values *values, struct buf *out)
{
    struct json_out w;
    json_out_init(&w, out, JSON_RAW);
    write_values(&w, &entry_rows[0], values);
}

err_t quota_spec_decode(struct slice spec, struct quota_values *out)
{
    struct arena arena = ARENA_EMPTY;
    struct quota_values values = {0};
    struct json j;
    json_begin(&j, spec, &arena);
    read_values(&j, &entry_rows[0], &values);
    err_t e = json_end(&j, "quota");
    if (!e) *out = values;
    arena_done(&arena);
    return e;
}

struct quota_values quota_no_change(void)
{
    return no_change.values;
}

err_t quota_change_decode(struct slice body, struct arena *arena, struct quota_entry *out)
{
    struct quota_entry change;
    err_t e = bean_decode(&quota_change_bean, body, arena, "quota", &change);
    if (!e) e = quota_entry_check(&change);
    if (!e) *out = change;
    return e;
}

static bool limit_applies(enum quota_limit limit, enum quota_subject_type type)
{
    if (type == QUOTA_GROUP) return limit == QUOTA_MESSAGES_OUT || limit == QUOTA_BYTES_OUT;
    return type == QUOTA_USER || limit < QUOTA_CONNECTIONS;
}

err_t quota_entry_check(const struct quota_entry *entry)
{
    struct quota_subject subject = {0};
    err_t e = quota_key_parse(entry->key, &subject);
    for (enum quota_limit limit = 0; !e && limit < QUOTA_LIMITS; limit++) {
        int64_t value = entry->values.of[limit];
        if (value == QUOTA_UNSET || value == QUOTA_KEEP) continue;
        if (limit_applies(limit, subject.type)) continue;
        if (subject.type == QUOTA_GROUP)
            return err_new(ERR_INVALID,
                           "a consumer group has the limits messages-out and bytes-out, not %s",
                           quota_limit_names[limit].option);
        return err_new(ERR_INVALID, "the limit %s applies to users, not to topics",
                       quota_limit_names[limit].option);
    }
    return e;
}
