/* growth.h: the bytes that a heartbeat would add to the table of members.
 * Thread: broker loop. */
#ifndef SKYLARK_BROKER_MEMBERS_GROWTH_H
#define SKYLARK_BROKER_MEMBERS_GROWTH_H

#include "broker/members/members.h"

size_t members_consumer_growth(struct members *m, struct client *c,
                               const struct heartbeat_consumer *h);
size_t members_producer_growth(struct members *m, struct client *c, struct slice group);

#endif
