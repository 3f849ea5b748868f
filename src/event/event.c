#include "event/event_internal.h"

#include "base/printable.h"
#include "base/utf8.h"
#include "codec/bytes/base64.h"
#include "codec/bytes/compress.h"
#include "codec/handle/message_id.h"
#include "codec/stored/properties.h"
#include "codec/stored/reserved_properties.h"
#include "event/cloudevents.h"
#include "event/syntax.h"

/* The members besides the attributes, in the order in which the whole object lists them. */
enum member {
    MEMBER_TOPIC = ATTRIBUTE_EXTENSION,
    MEMBER_TAG,
    MEMBER_KEYS,
    MEMBER_MESSAGE_GROUP,
    MEMBER_PROPERTIES,
    MEMBER_DATA,
    MEMBER_DATA_BASE64,
    MEMBER_COUNT,
};

static const char *const member_names[MEMBER_COUNT - MEMBER_TOPIC] = {
    "topic", "tag", "keys", "messageGroup", "properties", "data", "data_base64",
};

struct event_members {
    struct slice stored[ATTRIBUTE_EXTENSION]; /* Properties that are valid as these attributes. */
    bool is_cloudevent;
    bool is_known[MEMBER_COUNT];
    const struct json_value *values[MEMBER_COUNT];
    const struct json_value *extensions, *object;
    const char *data_fault;
};

void event_open(struct event *event, const struct message *message)
{
    *event = (struct event){.message = message, .arena = ARENA_UNLIMITED};
}

void event_close(struct event *event)
{
    arena_done(&event->arena);
    buf_done(&event->inflated);
}

static struct event_members *members_of(struct event *event)
{
    if (event->members) return event->members;
    struct event_members *m = arena_take(&event->arena, sizeof *m);
    struct slice rest = event->message->properties, name, value;
    while (properties_next(&rest, &name, &value)) {
        enum attribute a = name.p[0] >= 'a' ? attribute_of(name) : ATTRIBUTE_EXTENSION;
        if (a != ATTRIBUTE_EXTENSION) m->stored[a] = attribute_fault(a, value) ? SLICE("") : value;
    }
    m->is_cloudevent = true;
    for (enum attribute a = 0; a < ATTRIBUTE_SUBJECT; a++)
        m->is_cloudevent &= m->stored[a].n > 0;
    event->members = m;
    return m;
}

static struct slice property(const struct event *event, const char *name)
{
    return properties_get(event->message->properties, slice_text(name));
}

/* Moves the bytes of a buffer into the event. */
static struct slice keep(struct event *event, struct buf *text)
{
    struct slice kept = arena_copy(&event->arena, buf_slice(text));
    buf_done(text);
    return kept;
}

/* Replaces bytes that are not UTF-8 by U+FFFD. */
static struct slice as_utf8(struct event *event, struct slice text)
{
    if (utf8_is_valid(text)) return text;
    struct buf repaired = BUF_EMPTY;
    while (text.n) {
        uint32_t c;
        size_t n = utf8_decode(text, &c);
        buf_put_slice(&repaired, n ? slice_of(text.p, n) : SLICE("\xEF\xBF\xBD"));
        text = slice_skip(text, n ? n : 1);
    }
    return keep(event, &repaired);
}

static struct json_value *new_value(struct event *event, enum json_type type, struct slice text)
{
    struct json_value *value = arena_take(&event->arena, sizeof *value);
    value->type = type;
    value->text = text;
    return value;
}

/* Returns NULL for an empty text. */
static struct json_value *new_string(struct event *event, struct slice text)
{
    return text.n ? new_value(event, JSON_TEXT, as_utf8(event, text)) : NULL;
}

/* An object or an array under construction. */
struct container {
    struct json_value *value, **link;
};

static struct container new_container(struct event *event, enum json_type type)
{
    struct json_value *value = new_value(event, type, SLICE(""));
    return (struct container){value, &value->first};
}

/* Adds a shallow copy of the child, unless that is NULL. */
static void add_child(struct event *event, struct container *parent, struct slice name,
                      const struct json_value *child)
{
    if (!child) return;
    struct json_value *copy = arena_take(&event->arena, sizeof *copy);
    *copy = *child;
    copy->name = name;
    copy->next = NULL;
    *parent->link = copy;
    parent->link = &copy->next;
    parent->value->count++;
}

/* --- attributes --- */

static struct slice plain_id(struct event *event)
{
    struct slice id = property(event, "UNIQ_KEY");
    if (id.n) return as_utf8(event, id);
    char *text = arena_take(&event->arena, MESSAGE_ID_TEXT);
    const struct message *m = event->message;
    return slice_of(text, offset_id_format(&m->store_host, m->log_offset, text));
}

static struct slice plain_source(struct event *event)
{
    struct buf source = BUF_EMPTY;
    buf_put_text(&source, "/topics/");
    percent_encode(event->message->topic, is_unreserved, &source);
    return keep(event, &source);
}

static struct slice plain_type(struct event *event)
{
    struct slice tag = property(event, "TAGS");
    return attribute_fault(ATTRIBUTE_TYPE, tag) ? SLICE("rocketmq.message") : tag;
}

static struct slice plain_time(struct event *event)
{
    char *text = arena_take(&event->arena, TIME_TEXT_MAX);
    struct slice time = slice_text(time_text(event->message->born_ms, text));
    return attribute_fault(ATTRIBUTE_TIME, time) ? SLICE("") : time;
}

struct slice event_attribute(struct event *event, enum attribute attribute)
{
    const struct event_members *m = members_of(event);
    if (m->is_cloudevent) return m->stored[attribute];
    switch (attribute) {
    case ATTRIBUTE_SPECVERSION: return SLICE("1.0");
    case ATTRIBUTE_ID: return plain_id(event);
    case ATTRIBUTE_SOURCE: return plain_source(event);
    case ATTRIBUTE_TYPE: return plain_type(event);
    case ATTRIBUTE_TIME: return plain_time(event);
    default: return SLICE("");
    }
}

/* Any producer can write the property, so only what is valid as an extension counts. */
static void add_extension(struct event *event, struct container *extensions, struct slice name,
                          const struct json_value *value)
{
    if (!value || extensions->value->count == CLOUDEVENTS_ATTRIBUTES_MAX) return;
    if (!attribute_name_is_valid(name) || attribute_of(name) != ATTRIBUTE_EXTENSION) return;
    if (attribute_value_fault(ATTRIBUTE_EXTENSION, value)) return;
    if (!json_value_member(extensions->value, name)) add_child(event, extensions, name, value);
}

static void add_stored_extensions(struct event *event, struct container *extensions)
{
    struct slice text = properties_get(event->message->properties, EXTENSIONS_PROPERTY);
    struct json_fault fault;
    const struct json_value *stored = json_value_read(text, JSON_SHALLOW, &event->arena, &fault);
    for (const struct json_value *v = stored ? stored->first : NULL; v; v = v->next)
        add_extension(event, extensions, v->name, v);
}

const struct json_value *event_extensions(struct event *event)
{
    struct event_members *m = members_of(event);
    if (m->extensions) return m->extensions;
    struct container extensions = new_container(event, JSON_OBJECT);
    if (m->is_cloudevent) {
        add_stored_extensions(event, &extensions);
    } else {
        struct slice group = property(event, "__SHARDINGKEY"), keys = property(event, "KEYS");
        add_extension(event, &extensions, SLICE("partitionkey"), new_string(event, group));
        add_extension(event, &extensions, SLICE("rocketmqkeys"), new_string(event, keys));
    }
    m->extensions = extensions.value;
    return m->extensions;
}

/* --- the body --- */

err_t event_body(struct event *event, struct slice *out)
{
    const struct message *m = event->message;
    if (m->sys_flag & SYS_FLAG_COMPRESSED && !event->is_inflated) {
        buf_clear(&event->inflated);
        err_t e = decompress_body(m->sys_flag, m->body, EVENT_INFLATED_MAX_BYTES, &event->inflated);
        if (e) return err_in(e, "cannot inflate the body");
        event->is_inflated = true;
    }
    struct slice stored = event->is_inflated ? buf_slice(&event->inflated) : m->body;
    *out = body_without_stand_in(stored, m->properties);
    return NULL;
}

struct slice event_declared_type(struct event *event)
{
    return members_of(event)->stored[ATTRIBUTE_DATACONTENTTYPE];
}

static struct slice guess_type(struct slice body)
{
    if (json_is_valid(body)) return SLICE("application/json");
    if (body.n && utf8_is_valid(body)) return SLICE("text/plain; charset=utf-8");
    return SLICE("application/octet-stream");
}

err_t event_content_type(struct event *event, struct slice *out)
{
    struct slice type = event_declared_type(event), body = {0};
    if (!type.n) {
        err_t e = event_body(event, &body);
        if (e) return e;
        type = guess_type(body);
    }
    *out = type;
    return NULL;
}

/* curl declares this type for every body unless it is told another, so it proves nothing. */
static bool may_be_json(struct slice type)
{
    return !type.n || media_type_is_json(type) ||
           equals_in_any_case(media_type_of(type), "application/x-www-form-urlencoded");
}

static void set_data_fault(struct event *event, err_t e)
{
    struct slice text = slice_text(err_text(e));
    char *copy = arena_take(&event->arena, text.n + 1);
    event->members->data_fault = slice_place(&copy, text);
    err_free(e);
}

static err_t make_data(struct event *event, struct slice body, const struct json_value **out)
{
    struct slice type = event_declared_type(event);
    if (!body.n) {
        event->members->data_fault = "the body is empty";
        return NULL;
    }
    if (may_be_json(type)) {
        struct json_fault fault;
        *out = json_value_read(body, 0, &event->arena, &fault);
        if (*out) return NULL;
        if (fault.is_limit) return error_at(body, fault.offset, "the body has %s", fault.reason);
        set_data_fault(event,
                       error_at(body, fault.offset, "the body is not JSON: %s", fault.reason));
    } else {
        set_data_fault(event,
                       err_new(ERR_INVALID, "the body's type is %s, not JSON", QUOTED(type)));
    }
    *out = utf8_is_valid(body) ? new_value(event, JSON_TEXT, body) : NULL;
    return NULL;
}

static const struct json_value *make_data_base64(struct event *event, struct slice body)
{
    if (utf8_is_valid(body)) return NULL;
    struct buf text = BUF_EMPTY;
    base64_encode(BASE64_STANDARD, body, &text);
    return new_value(event, JSON_TEXT, keep(event, &text));
}

const char *event_data_fault(const struct event *event)
{
    return event->members ? event->members->data_fault : NULL;
}

/* --- members --- */

static const struct json_value *make_keys(struct event *event)
{
    struct container keys = new_container(event, JSON_ARRAY);
    struct slice rest = property(event, "KEYS"), key;
    while (slice_split(&rest, ' ', &key))
        add_child(event, &keys, SLICE(""), new_string(event, key));
    return keys.value->count ? keys.value : NULL;
}

static const struct json_value *make_properties(struct event *event)
{
    struct container properties = new_container(event, JSON_OBJECT);
    struct slice rest = event->message->properties, name, value;
    while (properties_next(&rest, &name, &value)) {
        struct json_value string = {.type = JSON_TEXT, .text = as_utf8(event, value)};
        add_child(event, &properties, as_utf8(event, name), &string);
    }
    return properties.value;
}

static const struct json_value *make_from_properties(struct event *event, int member)
{
    switch (member) {
    case MEMBER_TOPIC: return new_string(event, event->message->topic);
    case MEMBER_TAG: return new_string(event, property(event, "TAGS"));
    case MEMBER_KEYS: return make_keys(event);
    case MEMBER_MESSAGE_GROUP: return new_string(event, property(event, "__SHARDINGKEY"));
    case MEMBER_PROPERTIES: return make_properties(event);
    default: return new_string(event, event_attribute(event, (enum attribute)member));
    }
}

static err_t make_member(struct event *event, int member, const struct json_value **out)
{
    struct slice text = {0};
    if (member == ATTRIBUTE_DATACONTENTTYPE) {
        err_t e = event_content_type(event, &text);
        if (!e) *out = new_string(event, text);
        return e;
    }
    if (member < MEMBER_DATA) {
        *out = make_from_properties(event, member);
        return NULL;
    }
    err_t e = event_body(event, &text);
    if (e) return e;
    if (member == MEMBER_DATA) return make_data(event, text, out);
    *out = make_data_base64(event, text);
    return NULL;
}

static struct slice member_name(int member)
{
    if (member < MEMBER_TOPIC) return attribute_name((enum attribute)member);
    return slice_text(member_names[member - MEMBER_TOPIC]);
}

/* Returns MEMBER_COUNT for an extension. */
static int member_of(struct slice name)
{
    int member = 0;
    while (member < MEMBER_COUNT && !slice_eq(name, member_name(member)))
        member++;
    return member;
}

static err_t get_member(struct event *event, int member, const struct json_value **out)
{
    struct event_members *m = members_of(event);
    if (!m->is_known[member]) {
        err_t e = make_member(event, member, &m->values[member]);
        if (e) return e;
        m->is_known[member] = true;
    }
    *out = m->values[member];
    return NULL;
}

bool event_may_have(struct slice name)
{
    return member_of(name) < MEMBER_COUNT || attribute_name_is_valid(name);
}

err_t event_member(struct event *event, struct slice name, const struct json_value **out)
{
    int member = member_of(name);
    if (member < MEMBER_COUNT) return get_member(event, member, out);
    *out = json_value_member(event_extensions(event), name);
    return NULL;
}

static void add_extensions(struct event *event, struct container *object)
{
    for (const struct json_value *v = event_extensions(event)->first; v; v = v->next)
        if (member_of(v->name) == MEMBER_COUNT) add_child(event, object, v->name, v);
}

err_t event_object(struct event *event, const struct json_value **out)
{
    struct event_members *m = members_of(event);
    if (!m->object) {
        struct container object = new_container(event, JSON_OBJECT);
        for (int member = 0; member < MEMBER_COUNT; member++) {
            const struct json_value *value = NULL;
            err_t e = get_member(event, member, &value);
            if (e) return e;
            if (member == MEMBER_TOPIC) add_extensions(event, &object);
            add_child(event, &object, member_name(member), value);
        }
        m->object = object.value;
    }
    *out = m->object;
    return NULL;
}

err_t event_check_steps(const struct event *event)
{
    if (event->steps <= EVENT_STEPS_MAX) return NULL;
    return err_new(ERR_INVALID, "the message needs more than %d comparisons", EVENT_STEPS_MAX);
}
