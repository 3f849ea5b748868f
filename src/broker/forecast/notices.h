/* notices.h: logs what a change takes away, whichever client or broker it came from.
 * Thread: broker loop. */
#ifndef SKYLARK_BROKER_FORECAST_NOTICES_H
#define SKYLARK_BROKER_FORECAST_NOTICES_H

#include "broker/state.h"

/* For topics_options.replacing. */
void notices_topic_replacing(void *broker, const struct topic *now,
                             const struct topic_config *next);

/* Call it when a topic was created or changed. It warns of a rule that may be a slip. */
void notices_topic_changed(struct broker *b, const struct topic *topic);

/* Call it before a group gets mode PULL for a topic. */
void notices_switching_to_pull(struct broker *b, struct slice group, struct slice topic);

#endif
