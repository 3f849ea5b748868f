/* subscription.h: tells brokers what a gRPC consumer subscribes to.
 *
 * A broker sees only the proxy's connection, so each pop and notification names its client and the
 * id of that client's subscription. The subscription itself is sent when the broker asks for it.
 * An Apache RocketMQ broker ignores these fields. Thread: proxy loop.
 */
#ifndef SKYLARK_PROXY_SUBSCRIPTION_H
#define SKYLARK_PROXY_SUBSCRIPTION_H

#include "codec/subscription_set.h"
#include "proxy/state.h"

/* The header fields that identify a consumer. All are empty if its subscription is not known. They
 * are valid until the client's subscription changes. */
struct subscriber_fields {
    struct slice client_id;
    struct slice subscription_id;
    struct slice subscription;
};

/* Sets the client's subscription to that of its settings. */
void subscription_from_settings(struct client *client, const struct v2_subscription *settings);

/* Adds the filter of a receive to the client's subscription. SDKs receive by a new subscription at
 * once, but send their settings only every few minutes. Returns false if the filter exceeds
 * the user's share of the tables. */
bool subscription_note_receive(struct client *client, struct slice group,
                               const struct class_filter *filter);

/* Returns the fields for a request on behalf of this client of the group. */
struct subscriber_fields subscription_fields(const struct proxy *proxy, struct slice client_id,
                                             struct slice group);

#endif
