/* rates.h: charges sends and MQTT messages to their rate quotas. Thread: broker loop. */
#ifndef SKYLARK_BROKER_QUOTA_RATES_H
#define SKYLARK_BROKER_QUOTA_RATES_H

#include "broker/quota/delay.h"

struct send_header;

enum quota_direction { QUOTA_IN, QUOTA_OUT };

struct quota_cost {
    int64_t messages;
    int64_t bytes; /* Of the bodies, as they are stored. */
};

/* Charges a send that is about to be stored. If its reply must wait, which a refusal does too, it
 * sets *reply_at_ms for quota_delay(). Errors: BUSY; nothing is charged then. */
err_t quota_charge_send(struct broker *b, const struct call *call, const struct send_header *header,
                        struct quota_cost cost, int64_t *reply_at_ms) MUST_CHECK;

/* Answers with that refusal at `reply_at_ms`. Takes the call and `e`. */
void quota_refuse_send(struct broker *b, struct call *call, err_t e, int64_t reply_at_ms);

/* After false from the functions below, nothing was charged. Try again after this time. */
enum { QUOTA_RETRY_MS = 50 };

/* Charges a rule's copy to its topic. */
bool quota_try_copy(struct broker *b, struct slice topic, size_t bytes);

struct quota_mqtt_message {
    struct slice user, client_id, topic;
    size_t bytes;
    bool cannot_wait; /* It is charged even if that makes a debt. */
};

bool quota_try_mqtt(struct broker *b, enum quota_direction direction,
                    const struct quota_mqtt_message *message);

#endif
