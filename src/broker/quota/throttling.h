/* throttling.h: who was throttled lately, and by which limit. Thread: broker loop. */
#ifndef SKYLARK_BROKER_QUOTA_THROTTLING_H
#define SKYLARK_BROKER_QUOTA_THROTTLING_H

#include "base/err.h"
#include "base/slice.h"

struct broker;
struct call;
struct gauge;

enum { THROTTLED_LATELY_MS = 10000 };

enum throttled_kind { THROTTLED_SENDS, THROTTLED_GROUP, THROTTLED_MQTT_CLIENT };

/* What `why` can ask about. */
struct throttled {
    enum throttled_kind kind;
    struct slice topic; /* Ignored for an MQTT client. */
    struct slice name;  /* The group or the client id; empty for sends. */
};

/* Returns a clause such as "user a exceeds the send quota of 5 messages per second", valid in this
 * loop iteration, or NULL if it was not throttled in the last THROTTLED_LATELY_MS. */
const char *throttling_explain(const struct broker *b, const struct throttled *who);
/* Returns such a clause, or the text of any refusal, as the caller may see it: without the name and
 * the limit of another user. */
const char *throttling_redact(const struct broker *b, const struct call *call, const char *text);

/* --- for this directory --- */

/* Records that the gauge delays a request for the next `wait_ms`. */
void throttling_note(struct broker *b, const struct throttled *who, const struct gauge *gauge,
                     int64_t wait_ms);
/* Counts a refusal, and returns it as BUSY. */
err_t throttling_refuse(struct broker *b, const struct gauge *gauge) MUST_CHECK;
void throttling_expire(struct broker *b);

#endif
