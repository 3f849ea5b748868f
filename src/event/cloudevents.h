/* cloudevents.h: CloudEvents 1.0 over HTTP, to and from messages, mapped as RocketMQ EventBridge
 * maps them. The data is the body; the attributes of the specification are properties of the same
 * names; KEYS is the id; extensions are a JSON object in the property USEREXT_KEY. Threads: any. */
#ifndef SKYLARK_EVENT_CLOUDEVENTS_H
#define SKYLARK_EVENT_CLOUDEVENTS_H

#include "event/event.h"

enum {
    CLOUDEVENTS_BATCH_MAX = 1000,
    CLOUDEVENTS_ATTRIBUTES_MAX = 64,             /* Of one event. */
    CLOUDEVENTS_ATTRIBUTES_MAX_BYTES = 16 << 10, /* Of one event, as properties. */
};

enum cloudevents_form {
    CLOUDEVENTS_NONE, /* The request is not a CloudEvent. */
    CLOUDEVENTS_BINARY,
    CLOUDEVENTS_STRUCTURED,
    CLOUDEVENTS_BATCH,
};

/* One HTTP header. Names are compared in any case. */
struct cloudevents_header {
    struct slice name, value;
};

struct cloudevents_request {
    const struct cloudevents_header *headers; /* At least Content-Type and all ce-* headers. */
    size_t header_count;
    struct slice body;
};

struct cloudevents_message {
    struct slice id;         /* The event's id. */
    struct slice properties; /* KEYS is the only system property among them. */
    struct slice body;       /* Empty if the event has no data. */
};

struct cloudevents_messages {
    struct cloudevents_message *items;
    size_t count; /* 0 for an empty batch. */
};

/* Returns the form that Content-Type names; else BINARY if the request has any ce-* header. */
enum cloudevents_form cloudevents_form_of(const struct cloudevents_request *request);

/* Decodes all events of a request, or none. The results live in the arena and borrow from the
 * request's body. Errors: INVALID, with position and reason; NOT_SUPPORTED for an event format
 * other than JSON (HTTP's 415). */
err_t cloudevents_decode(const struct cloudevents_request *request, struct arena *arena,
                         struct cloudevents_messages *out) MUST_CHECK;

/* Data that is sent in place of the event's own: the result of a transform. */
struct cloudevents_data {
    struct slice content_type, bytes;
};

/* Encodes an event in BINARY or STRUCTURED form. Appends Content-Type and the ce-* headers to
 * `out_headers` as "name: value\r\n" lines of printable ASCII, and the body to `out_body`; nothing
 * on failure. `data` may be NULL. Errors: those of event_body(); INVALID for a content type that
 * the form cannot carry. */
err_t cloudevents_encode(struct event *event, enum cloudevents_form form,
                         const struct cloudevents_data *data, struct buf *out_headers,
                         struct buf *out_body) MUST_CHECK;

#endif
