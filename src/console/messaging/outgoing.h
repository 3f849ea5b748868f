/* outgoing.h: the messages that a publish asks for. No I/O. Thread: loop. */
#ifndef SKYLARK_CONSOLE_MESSAGING_OUTGOING_H
#define SKYLARK_CONSOLE_MESSAGING_OUTGOING_H

#include "console/api/request.h"

enum { OUTGOING_PROPERTIES_MAX_BYTES = 32000 };

struct outgoing_message {
    struct slice properties; /* Without UNIQ_KEY. */
    struct slice body;
    struct slice event_id; /* p is NULL if it is no CloudEvent. */
    struct slice id;       /* For the caller to set. */
    struct slice dedup_id; /* For the caller to set, from Idempotency-Key. */
};

struct outgoing {
    BEAN_LIST(struct outgoing_message) messages;
    bool is_cloudevents;
};

/* The results are in the input's arena. Errors: USAGE for an option; INVALID for a CloudEvent or
 * a missing body; NOT_SUPPORTED for an event format other than JSON. */
err_t outgoing_read(struct api_input *input, const struct api_request *request,
                    struct outgoing *out) MUST_CHECK;

/* Returns whether a Content-Type is worth the property datacontenttype. */
bool outgoing_keeps_content_type(struct slice type);

#endif
