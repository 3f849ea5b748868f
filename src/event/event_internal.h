/* event_internal.h: what patterns, paths and the encoder need of an event beyond event.h. */
#ifndef SKYLARK_EVENT_EVENT_INTERNAL_H
#define SKYLARK_EVENT_EVENT_INTERNAL_H

#include "event/attributes.h"
#include "event/event.h"

/* Says whether some event can have a member of this name. */
bool event_may_have(struct slice name);

/* Returns an attribute other than datacontenttype; empty if the event has none. It is UTF-8. */
struct slice event_attribute(struct event *event, enum attribute attribute);

/* Returns the valid extensions as an object. */
const struct json_value *event_extensions(struct event *event);

/* Returns the media type that the message declares; empty if it declares none. */
struct slice event_declared_type(struct event *event);

/* Returns why the member `data` is not parsed JSON; NULL if it is, or was never asked for. */
const char *event_data_fault(const struct event *event);

/* Counts work. Returns false once the event has had more than EVENT_STEPS_MAX. */
static inline bool event_spend(struct event *event, size_t steps)
{
    event->steps += (int64_t)steps;
    return event->steps <= EVENT_STEPS_MAX;
}

/* Returns the steps that `count` comparisons with this text cost. */
static inline size_t comparison_steps(size_t count, struct slice text)
{
    return count * (1 + text.n / 64);
}

/* Returns an INVALID error if event_spend() has refused; else NULL. */
err_t event_check_steps(const struct event *event) MUST_CHECK;

#endif
