/* cloudevents_encode.c: an event as an HTTP request, in binary or structured form. */
#include "event/cloudevents.h"

#include "base/utf8.h"
#include "codec/bytes/base64.h"
#include "event/event_internal.h"
#include "event/syntax.h"

#include <assert.h>

typedef void attribute_writer(struct slice name, const struct json_value *value, struct buf *out);

/* A schema describes the event's own data, so it is left out when that is replaced. */
static void put_attributes(struct event *event, bool has_own_data, attribute_writer *put,
                           struct buf *out)
{
    for (enum attribute a = 0; a < ATTRIBUTE_DATACONTENTTYPE; a++) {
        struct json_value value = {.type = JSON_TEXT, .text = event_attribute(event, a)};
        if (value.text.n && (has_own_data || a != ATTRIBUTE_DATASCHEMA))
            put(attribute_name(a), &value, out);
    }
    for (const struct json_value *v = event_extensions(event)->first; v; v = v->next)
        put(v->name, v, out);
}

/* Section 3.1.3.2 of the HTTP binding. */
static bool is_kept_in_header(uint8_t c)
{
    return c > ' ' && c <= '~' && c != '"' && c != '%';
}

static void put_header(struct slice name, const struct json_value *value, struct buf *out)
{
    buf_put_text(out, "ce-");
    buf_put_slice(out, name);
    buf_put_text(out, ": ");
    percent_encode(value->text, is_kept_in_header, out);
    buf_put_text(out, "\r\n");
}

static void put_content_type(struct slice type, struct buf *out)
{
    buf_put_text(out, "Content-Type: ");
    buf_put_slice(out, type);
    buf_put_text(out, "\r\n");
}

/* The first member is always specversion. */
static void put_member(struct slice name, const struct json_value *value, struct buf *out)
{
    buf_put_u8(out, attribute_of(name) == ATTRIBUTE_SPECVERSION ? '{' : ',');
    json_quote(name, out);
    buf_put_u8(out, ':');
    json_value_write(value, out);
}

static bool is_text_type(struct slice content_type)
{
    struct slice type = media_type_of(content_type);
    if (media_type_is_json(type)) return false;
    return starts_in_any_case(type, "text/") || has_suffix(type, SLICE("/xml")) ||
           has_suffix(type, SLICE("+xml"));
}

static void put_data(const struct cloudevents_data *data, struct buf *out)
{
    if (media_type_is_json(data->content_type) && json_is_valid(data->bytes)) {
        buf_put_text(out, ",\"data\":");
        buf_put_slice(out, data->bytes);
    } else if (is_text_type(data->content_type) && utf8_is_valid(data->bytes)) {
        buf_put_text(out, ",\"data\":");
        json_quote(data->bytes, out);
    } else {
        buf_put_text(out, ",\"data_base64\":\"");
        base64_encode(BASE64_STANDARD, data->bytes, out);
        buf_put_u8(out, '"');
    }
}

static void put_structured(struct event *event, bool has_own_data,
                           const struct cloudevents_data *data, struct buf *out)
{
    put_attributes(event, has_own_data, put_member, out);
    struct json_value type = {.type = JSON_TEXT, .text = data->content_type};
    if (data->bytes.n || event_declared_type(event).n)
        put_member(attribute_name(ATTRIBUTE_DATACONTENTTYPE), &type, out);
    if (data->bytes.n) put_data(data, out);
    buf_put_u8(out, '}');
}

static err_t check_type(struct slice type, enum cloudevents_form form)
{
    const char *fault = attribute_fault(ATTRIBUTE_DATACONTENTTYPE, type);
    if (!fault && form == CLOUDEVENTS_BINARY && starts_in_any_case(type, "application/cloudevents"))
        fault = "needs the structured form";
    return fault ? err_new(ERR_INVALID, "the content type %s %s", QUOTED(type), fault) : NULL;
}

err_t cloudevents_encode(struct event *event, enum cloudevents_form form,
                         const struct cloudevents_data *data, struct buf *out_headers,
                         struct buf *out_body)
{
    assert(form == CLOUDEVENTS_BINARY || form == CLOUDEVENTS_STRUCTURED);
    struct cloudevents_data sent = data ? *data : (struct cloudevents_data){0};
    err_t e = data ? NULL : event_body(event, &sent.bytes);
    if (!e && !data) e = event_content_type(event, &sent.content_type);
    if (!e) e = check_type(sent.content_type, form);
    if (e) return e;
    if (form == CLOUDEVENTS_BINARY) {
        put_content_type(sent.content_type, out_headers);
        put_attributes(event, !data, put_header, out_headers);
        buf_put_slice(out_body, sent.bytes);
    } else {
        put_content_type(SLICE("application/cloudevents+json; charset=utf-8"), out_headers);
        put_structured(event, !data, &sent, out_body);
    }
    return NULL;
}
