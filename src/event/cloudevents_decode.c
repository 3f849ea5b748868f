/* cloudevents_decode.c: HTTP requests to messages, by the HTTP binding and the JSON format of
 * CloudEvents 1.0. */
#include "event/cloudevents.h"

#include "base/hex.h"
#include "codec/bytes/base64.h"
#include "codec/stored/properties.h"
#include "event/attributes.h"
#include "event/syntax.h"

/* The attributes of one event, while they are collected. */
struct draft {
    struct arena *arena;
    struct slice names[CLOUDEVENTS_ATTRIBUTES_MAX];
    size_t count;
    struct slice core[ATTRIBUTE_EXTENSION];
    struct buf extensions; /* A JSON object without its closing brace; or empty. */
    struct slice body;
};

static err_t keep(struct arena *arena, const struct buf *bytes, struct slice *out)
{
    *out = bytes->n ? arena_copy(arena, buf_slice(bytes)) : SLICE("");
    return out->p ? NULL : err_new(ERR_INVALID, "the events need too much memory");
}

/* Returns why the attribute is refused, as a predicate; NULL if it is added. */
static const char *add_attribute(struct draft *d, struct slice name, const struct json_value *value)
{
    if (!attribute_name_is_valid(name))
        return "needs a name of 1 to 64 of a-z and 0-9, except data";
    for (size_t i = 0; i < d->count; i++)
        if (slice_eq(d->names[i], name)) return "occurs twice";
    if (d->count == CLOUDEVENTS_ATTRIBUTES_MAX) return "exceeds the limit of 64 attributes";
    d->names[d->count++] = name;
    if (value->type == JSON_NULL) return NULL; /* The JSON format reads null as not set. */
    enum attribute attribute = attribute_of(name);
    const char *fault = attribute_value_fault(attribute, value);
    if (fault) return fault;
    if (attribute != ATTRIBUTE_EXTENSION) {
        d->core[attribute] = value->text;
        return NULL;
    }
    buf_put_u8(&d->extensions, d->extensions.n ? ',' : '{');
    json_quote(name, &d->extensions);
    buf_put_u8(&d->extensions, ':');
    json_value_write(value, &d->extensions);
    return NULL;
}

/* Returns the name of a required attribute that is missing; empty if none is. */
static struct slice find_missing(const struct draft *d)
{
    for (enum attribute a = 0; a < ATTRIBUTE_SUBJECT; a++)
        if (!d->core[a].n) return attribute_name(a);
    return SLICE("");
}

static err_t make_message(struct draft *d, struct cloudevents_message *out)
{
    struct buf properties = BUF_EMPTY;
    for (enum attribute a = 0; a < ATTRIBUTE_EXTENSION; a++)
        properties_put(&properties, attribute_name(a), d->core[a]);
    properties_put(&properties, SLICE("KEYS"), d->core[ATTRIBUTE_ID]);
    if (d->extensions.n) buf_put_u8(&d->extensions, '}');
    properties_put(&properties, EXTENSIONS_PROPERTY, buf_slice(&d->extensions));
    *out = (struct cloudevents_message){.id = d->core[ATTRIBUTE_ID], .body = d->body};
    err_t e = properties.n <= CLOUDEVENTS_ATTRIBUTES_MAX_BYTES
                  ? keep(d->arena, &properties, &out->properties)
                  : err_new(ERR_INVALID, "the attributes take %zu bytes; the limit is %d",
                            properties.n, CLOUDEVENTS_ATTRIBUTES_MAX_BYTES);
    buf_done(&properties);
    return e;
}

/* --- binary form --- */

static struct slice content_type_of(const struct cloudevents_request *request)
{
    for (size_t i = 0; i < request->header_count; i++)
        if (equals_in_any_case(request->headers[i].name, "content-type"))
            return slice_trim(request->headers[i].value);
    return SLICE("");
}

/* Removes the quotes and backslashes of an HTTP quoted string; other values are copied. */
static size_t unquote(struct slice value, uint8_t *to)
{
    bool is_quoted = value.n >= 2 && value.p[0] == '"' && value.p[value.n - 1] == '"';
    if (is_quoted) value = slice_of(value.p + 1, value.n - 2);
    size_t n = 0;
    for (size_t i = 0; i < value.n; i++) {
        if (is_quoted && value.p[i] == '\\' && i + 1 < value.n) i++;
        to[n++] = value.p[i];
    }
    return n;
}

/* A '%' that starts no escape is kept, because several official SDKs do not encode values. */
static size_t percent_decode(struct slice value, uint8_t *to)
{
    size_t n = 0;
    for (size_t i = 0; i < value.n; i++) {
        int byte = value.p[i] == '%' ? hex_byte(slice_skip(value, i + 1)) : -1;
        to[n++] = byte < 0 ? value.p[i] : (uint8_t)byte;
        if (byte >= 0) i += 2;
    }
    return n;
}

/* `room` has twice the value's length. A URI that is valid only with its escapes was not encoded
 * by its sender, and is kept as it came. */
static struct slice decode_value(enum attribute attribute, struct slice value, uint8_t *room)
{
    struct slice unquoted = slice_of(room, unquote(value, room));
    struct slice decoded = slice_of(room + value.n, percent_decode(unquoted, room + value.n));
    bool is_uri = attribute == ATTRIBUTE_SOURCE || attribute == ATTRIBUTE_DATASCHEMA;
    return is_uri && uri_fault_offset(decoded) < decoded.n ? unquoted : decoded;
}

/* Compares two media types without their parameters. */
static bool is_same_type(struct slice a, struct slice b)
{
    struct slice first, second;
    if (!slice_split(&a, ';', &first) || !slice_split(&b, ';', &second)) return false;
    first = slice_trim(first);
    second = slice_trim(second);
    for (size_t i = 0; i < first.n && i < second.n; i++)
        if (to_lower(first.p[i]) != to_lower(second.p[i])) return false;
    return first.n == second.n;
}

static err_t read_header(struct draft *d, const struct cloudevents_header *header,
                         struct slice content_type)
{
    struct slice name = slice_skip(header->name, 3), text = slice_trim(header->value);
    uint8_t *room = arena_take(d->arena, name.n + 2 * text.n + 1);
    if (!room) return err_new(ERR_INVALID, "the headers need too much memory");
    for (size_t i = 0; i < name.n; i++)
        room[i] = to_lower(name.p[i]);
    name.p = room;
    enum attribute attribute = attribute_of(name);
    struct json_value value = {.type = JSON_TEXT};
    value.text = decode_value(attribute, text, room + name.n);
    /* The binding forbids this header, but EventBridge's examples send it. */
    bool repeats_type = attribute == ATTRIBUTE_DATACONTENTTYPE && content_type.n;
    if (repeats_type && is_same_type(value.text, content_type)) return NULL;
    const char *fault = repeats_type ? "differs from Content-Type" : add_attribute(d, name, &value);
    return fault ? err_new(ERR_INVALID, "the header %s %s", QUOTED(header->name), fault) : NULL;
}

static err_t read_binary(struct draft *d, const struct cloudevents_request *request)
{
    for (size_t i = 0; i < request->header_count; i++) {
        const struct cloudevents_header *header = &request->headers[i];
        err_t e = starts_in_any_case(header->name, "ce-")
                      ? read_header(d, header, content_type_of(request))
                      : NULL;
        if (e) return e;
    }
    struct json_value type = {.type = JSON_TEXT, .text = content_type_of(request)};
    const char *fault = type.text.n ? add_attribute(d, SLICE("datacontenttype"), &type) : NULL;
    if (fault) return err_new(ERR_INVALID, "the header \"Content-Type\" %s", fault);
    struct slice missing = find_missing(d);
    if (missing.n)
        return err_new(ERR_INVALID, "the header \"ce-%.*s\" is missing", SLICE_ARG(missing));
    d->body = request->body;
    return NULL;
}

/* --- the JSON format; positions count from the start of the request's body --- */

static err_t refuse_member(struct slice body, const struct json_value *member, const char *fault)
{
    return error_at(body, (size_t)(member->source.p - body.p), "%s %s", QUOTED(member->name),
                    fault);
}

static err_t read_base64(struct draft *d, struct slice body, const struct json_value *member)
{
    struct buf bytes = BUF_EMPTY;
    err_t e = member->type == JSON_TEXT && base64_decode(BASE64_STANDARD, member->text, &bytes)
                  ? keep(d->arena, &bytes, &d->body)
                  : refuse_member(body, member, "is not a string in base64");
    buf_done(&bytes);
    return e;
}

/* Without datacontenttype, data is JSON. */
static err_t read_data(struct draft *d, struct slice body, const struct json_value *data,
                       const struct json_value *base64)
{
    bool has_data = data && data->type != JSON_NULL;
    if (base64 && base64->type != JSON_NULL)
        return has_data ? refuse_member(body, base64, "cannot be combined with \"data\"")
                        : read_base64(d, body, base64);
    struct slice type = d->core[ATTRIBUTE_DATACONTENTTYPE];
    if (data && (!type.n || media_type_is_json(type)))
        d->body = data->source;
    else if (has_data && data->type == JSON_TEXT)
        d->body = data->text;
    else if (has_data)
        return refuse_member(body, data, "must be a string unless its type is JSON");
    return NULL;
}

static const char *set_once(const struct json_value **slot, const struct json_value *member)
{
    if (*slot) return "occurs twice";
    *slot = member;
    return NULL;
}

/* Reads one level of a part of the body. */
static err_t read_json(struct arena *arena, struct slice body, struct slice part,
                       enum json_type type, const struct json_value **out)
{
    struct json_fault fault;
    size_t start = part.n ? (size_t)(part.p - body.p) : 0;
    *out = json_value_read(part, JSON_SHALLOW, arena, &fault);
    if (!*out) return error_at(body, start + fault.offset, "%s", fault.reason);
    if ((*out)->type == type) return NULL;
    return error_at(body, start, "a JSON %s was expected", type == JSON_ARRAY ? "array" : "object");
}

static err_t read_structured(struct draft *d, struct slice body, struct slice part)
{
    const struct json_value *object, *data = NULL, *base64 = NULL;
    err_t e = read_json(d->arena, body, part, JSON_OBJECT, &object);
    if (e) return e;
    for (const struct json_value *member = object->first; member; member = member->next) {
        const char *fault;
        if (slice_eq(member->name, SLICE("data")))
            fault = set_once(&data, member);
        else if (slice_eq(member->name, SLICE("data_base64")))
            fault = set_once(&base64, member);
        else
            fault = add_attribute(d, member->name, member);
        if (fault) return refuse_member(body, member, fault);
    }
    struct slice missing = find_missing(d);
    if (missing.n)
        return error_at(body, (size_t)(object->source.p - body.p), "%s is missing in the object",
                        QUOTED(missing));
    return read_data(d, body, data, base64);
}

/* `json` is NULL for the binary form. */
static err_t decode_event(const struct cloudevents_request *request, const struct slice *json,
                          struct arena *arena, struct cloudevents_message *out)
{
    struct draft d = {.arena = arena, .body = SLICE("")};
    err_t e = json ? read_structured(&d, request->body, *json) : read_binary(&d, request);
    if (!e) e = make_message(&d, out);
    buf_done(&d.extensions);
    return e;
}

static err_t reserve_messages(struct arena *arena, size_t count, struct cloudevents_messages *out)
{
    if (count > CLOUDEVENTS_BATCH_MAX)
        return err_new(ERR_INVALID, "the batch has %zu events; the limit is %d", count,
                       CLOUDEVENTS_BATCH_MAX);
    out->items = arena_take(arena, (count + 1) * sizeof *out->items);
    out->count = count;
    return out->items ? NULL : err_new(ERR_INVALID, "the events need too much memory");
}

static err_t decode_batch(const struct cloudevents_request *request, struct arena *arena,
                          struct cloudevents_messages *out)
{
    const struct json_value *array;
    err_t e = read_json(arena, request->body, request->body, JSON_ARRAY, &array);
    if (!e) e = reserve_messages(arena, array->count, out);
    if (e) return e;
    size_t i = 0;
    for (const struct json_value *element = array->first; element; element = element->next) {
        e = decode_event(request, &element->source, arena, &out->items[i++]);
        if (e) return err_in(e, "event %zu", i);
    }
    return NULL;
}

enum cloudevents_form cloudevents_form_of(const struct cloudevents_request *request)
{
    struct slice type = content_type_of(request);
    if (starts_in_any_case(type, "application/cloudevents-batch")) return CLOUDEVENTS_BATCH;
    if (starts_in_any_case(type, "application/cloudevents")) return CLOUDEVENTS_STRUCTURED;
    for (size_t i = 0; i < request->header_count; i++)
        if (starts_in_any_case(request->headers[i].name, "ce-")) return CLOUDEVENTS_BINARY;
    return CLOUDEVENTS_NONE;
}

err_t cloudevents_decode(const struct cloudevents_request *request, struct arena *arena,
                         struct cloudevents_messages *out)
{
    enum cloudevents_form form = cloudevents_form_of(request);
    bool is_json = form == CLOUDEVENTS_STRUCTURED || form == CLOUDEVENTS_BATCH;
    struct slice type = content_type_of(request);
    if (is_json && !media_type_is_json(type))
        return err_new(ERR_NOT_SUPPORTED, "the event format %s is not supported: use +json",
                       QUOTED(type));
    struct cloudevents_messages messages = {0};
    err_t e = form == CLOUDEVENTS_BATCH ? decode_batch(request, arena, &messages)
                                        : reserve_messages(arena, 1, &messages);
    struct slice body = request->body;
    if (!e && form != CLOUDEVENTS_BATCH)
        e = decode_event(request, is_json ? &body : NULL, arena, messages.items);
    if (e) return err_in(e, "invalid CloudEvent");
    *out = messages;
    return NULL;
}
