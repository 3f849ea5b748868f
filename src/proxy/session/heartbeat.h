/* heartbeat.h: consumers that call a proxy which does not have their settings. Thread: loop. */
#ifndef SKYLARK_PROXY_SESSION_HEARTBEAT_H
#define SKYLARK_PROXY_SESSION_HEARTBEAT_H

#include "proxy/state.h"

/* Sets request->client for such a consumer, unless memory is short or the group is invalid. */
void heartbeat_admit_consumer(struct request *request, int32_t type,
                              const struct v2_resource *group);

#endif
