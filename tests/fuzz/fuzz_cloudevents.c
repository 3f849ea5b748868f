/* Header lines and a body. No event sets a system property but KEYS, and each can be sent on. */
#include "fuzz/fuzz.h"

#include "codec/stored/properties.h"
#include "event/attributes.h"
#include "event/cloudevents.h"

enum { HEADERS_MAX = 80 };

static err_t decode(struct slice lines, struct slice body, struct arena *arena,
                    struct cloudevents_messages *out)
{
    struct cloudevents_header headers[HEADERS_MAX] = {0};
    struct cloudevents_request request = {.headers = headers, .body = body};
    struct slice line;
    while (request.header_count < HEADERS_MAX && slice_split(&lines, '\n', &line)) {
        struct cloudevents_header *header = &headers[request.header_count++];
        slice_split(&line, ':', &header->name);
        header->value = line;
    }
    return cloudevents_decode(&request, arena, out);
}

static void expect_no_system_property(struct slice properties)
{
    struct slice name, value;
    while (properties_next(&properties, &name, &value))
        FUZZ_EXPECT(attribute_of(name) != ATTRIBUTE_EXTENSION || slice_eq(name, SLICE("KEYS")) ||
                    slice_eq(name, EXTENSIONS_PROPERTY));
}

/* An encoded event may exceed a limit, because it can gain a content type and a level. */
static void send_on(const struct cloudevents_message *decoded, enum cloudevents_form form)
{
    struct message message = {.properties = decoded->properties, .body = decoded->body};
    struct event event;
    struct buf headers = BUF_EMPTY, body = BUF_EMPTY;
    struct cloudevents_messages again = {0};
    event_open(&event, &message);
    err_t e = cloudevents_encode(&event, form, NULL, &headers, &body);
    FUZZ_EXPECT(!e || form == CLOUDEVENTS_BINARY);
    if (!e) {
        e = decode(buf_slice(&headers), buf_slice(&body), &event.arena, &again);
        if (e)
            FUZZ_EXPECT(strstr(err_text(e), "limit") || strstr(err_text(e), "nesting"));
        else
            FUZZ_EXPECT(again.count == 1 && slice_eq(again.items[0].id, decoded->id));
    }
    err_free(e);
    buf_done(&headers);
    buf_done(&body);
    event_close(&event);
}

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
    struct slice body = slice_of(p, n), lines = fuzz_take(&body);
    struct arena arena = ARENA_EMPTY;
    struct cloudevents_messages messages = {0};
    err_free(decode(lines, body, &arena, &messages));
    for (size_t i = 0; i < messages.count; i++) {
        expect_no_system_property(messages.items[i].properties);
        send_on(&messages.items[i], CLOUDEVENTS_BINARY);
        send_on(&messages.items[i], CLOUDEVENTS_STRUCTURED);
    }
    arena_done(&arena);
    return 0;
}
