/* user_traffic.h: GET_TRAFFIC for a user without Get on the cluster. Internal to this directory.
 * Thread: broker loop. */
#ifndef SKYLARK_BROKER_SUMMARY_USER_TRAFFIC_H
#define SKYLARK_BROKER_SUMMARY_USER_TRAFFIC_H

#include "broker/state.h"

/* Answers with the sends to the topics, and the deliveries and lag of the groups, whose statistics
 * the caller's lists show. Takes the call. */
void user_traffic_reply(struct broker *broker, struct call *call, bool with_history);

#endif
