#include "console/messaging/outgoing.h"

#include "base/utf8.h"
#include "codec/stored/properties.h"
#include "codec/stored/reserved_properties.h"
#include "event/cloudevents.h"

#include <strings.h>

#define CONTENT_TYPE SLICE("datacontenttype")

enum { CONTENT_TYPE_MAX_BYTES = 255 };

/* --- options --- */

static bool has_separator(struct slice text)
{
    return memchr(text.p, PROPERTY_NAME_END, text.n) || memchr(text.p, PROPERTY_END, text.n);
}

static err_t put_user_property(struct buf *out, struct slice pair)
{
    struct slice value = pair, name = {NULL, 0};
    slice_split(&value, '=', &name);
    if (!name.n || !value.n)
        return err_new(ERR_USAGE, "a property must be NAME=VALUE, and neither may be empty");
    if (slice_eq(name, SLICE("UNIQ_KEY")))
        return err_new(ERR_USAGE, "a property cannot set UNIQ_KEY: each message gets a new id");
    if (has_separator(pair))
        return err_new(ERR_USAGE, "a property must not contain the bytes 1 and 2");
    properties_put(out, name, value);
    return NULL;
}

/* The route's rules keep control characters out of all options but `property`. */
static err_t put_options(const struct api_input *input, struct buf *out)
{
    for (size_t i = 0; i < input->arguments.count; i++) {
        const struct api_argument *argument = &input->arguments.items[i];
        if (strcmp(argument->param->name, "property") != 0) continue;
        err_t e = put_user_property(out, argument->value);
        if (e) return e;
    }
    properties_put(out, SLICE("TAGS"), api_input_value(input, "tag"));
    properties_put(out, SLICE("__SHARDINGKEY"), api_input_value(input, "messageGroup"));
    properties_put(out, SLICE("TIMER_DELAY_MS"), api_input_value(input, "delayMs"));
    properties_put(out, SLICE("WAIT"), SLICE("true"));
    return NULL;
}

/* Puts the options behind the message's own properties. `keys` is added to an event's key. */
static err_t add_message(struct api_input *input, struct slice options,
                         const struct cloudevents_message *source, struct outgoing *out)
{
    struct buf text = BUF_EMPTY, keys = BUF_EMPTY;
    struct slice more_keys = api_input_value(input, "keys");
    if (more_keys.n) {
        buf_put_slice(&keys, properties_get(source->properties, SLICE("KEYS")));
        if (keys.n) buf_put_u8(&keys, ' ');
        buf_put_slice(&keys, more_keys);
        properties_put_without(&text, source->properties, SLICE("KEYS"));
    } else {
        buf_put_slice(&text, source->properties);
    }
    if (text.n && text.p[text.n - 1] != PROPERTY_END) buf_put_u8(&text, PROPERTY_END);
    buf_put_slice(&text, options);
    properties_put(&text, SLICE("KEYS"), buf_slice(&keys));
    if (!source->body.n) properties_put(&text, PROPERTY_EMPTY_BODY, SLICE("true"));
    bool fits = text.n <= OUTGOING_PROPERTIES_MAX_BYTES;
    if (fits)
        out->messages.items[out->messages.count++] = (struct outgoing_message){
            arena_copy(&input->arena, buf_slice(&text)),
            source->body.n ? source->body : EMPTY_BODY_STAND_IN, source->id};
    buf_done(&text);
    buf_done(&keys);
    return fits ? NULL
                : err_new(ERR_USAGE, "tags, keys and properties together must not exceed %d bytes",
                          OUTGOING_PROPERTIES_MAX_BYTES);
}

/* --- the body --- */

static bool starts_with_word(struct slice text, struct slice word)
{
    return text.n >= word.n && !strncasecmp((const char *)text.p, (const char *)word.p, word.n);
}

/* Copies Content-Type, the ce-* headers and the body, which the HTTP server frees soon. */
static struct cloudevents_request copy_request(struct arena *arena,
                                               const struct api_request *request)
{
    BEAN_LIST(struct cloudevents_header) headers = {NULL, 0};
    struct slice rest = request->fields, name, value;
    while (http_next_field(&rest, &name, &value)) {
        if (!starts_with_word(name, SLICE("ce-")) && !starts_with_word(name, SLICE("content-type")))
            continue;
        struct cloudevents_header *header =
            arena_list_add(arena, (void **)&headers.items, &headers.count, sizeof *header);
        *header = (struct cloudevents_header){arena_copy(arena, name), arena_copy(arena, value)};
    }
    return (struct cloudevents_request){headers.items, headers.count,
                                        arena_copy(arena, request->body)};
}

/* curl and browsers give the last two to any body, so they say nothing about it. */
bool outgoing_keeps_content_type(struct slice type)
{
    return type.n && type.n <= CONTENT_TYPE_MAX_BYTES && utf8_is_valid(type) &&
           !has_separator(type) && !starts_with_word(type, SLICE("application/octet-stream")) &&
           !starts_with_word(type, SLICE("application/x-www-form-urlencoded"));
}

static err_t read_plain(struct api_input *input, struct slice content_type, struct slice body,
                        struct cloudevents_messages *out)
{
    struct buf text = BUF_EMPTY;
    if (!body.n) return err_new(ERR_INVALID, "body is required");
    if (outgoing_keeps_content_type(content_type))
        properties_put(&text, CONTENT_TYPE, content_type);
    *out = (struct cloudevents_messages){arena_take(&input->arena, sizeof *out->items), 1};
    out->items[0].properties = arena_copy(&input->arena, buf_slice(&text));
    out->items[0].body = body;
    buf_done(&text);
    return NULL;
}

err_t outgoing_read(struct api_input *input, const struct api_request *request,
                    struct outgoing *out)
{
    struct cloudevents_request copy = copy_request(&input->arena, request);
    struct cloudevents_messages sources = {NULL, 0};
    struct outgoing read = {.is_cloudevents = cloudevents_form_of(&copy) != CLOUDEVENTS_NONE};
    struct buf options = BUF_EMPTY;
    err_t e = read.is_cloudevents ? cloudevents_decode(&copy, &input->arena, &sources)
                                  : read_plain(input, request->content_type, copy.body, &sources);
    if (!e) e = put_options(input, &options);
    read.messages.items =
        arena_take(&input->arena, (sources.count + 1) * sizeof *read.messages.items);
    for (size_t i = 0; !e && i < sources.count; i++) {
        e = add_message(input, buf_slice(&options), &sources.items[i], &read);
    }
    buf_done(&options);
    if (!e) *out = read;
    return e;
}
