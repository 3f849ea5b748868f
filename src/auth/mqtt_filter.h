/* mqtt_filter.h: ACL resources that are MQTT topic filters, such as "Topic:meters/${username}/#".
 *
 * No RocketMQ topic has such a name, so a server that does not know filters stores the entry, and
 * it matches nothing there. Internal to this module. Thread: any.
 */
#ifndef SKYLARK_AUTH_MQTT_FILTER_H
#define SKYLARK_AUTH_MQTT_FILTER_H

#include "auth/internal.h"

/* Of one user. A decision about an MQTT message compares all of them. */
enum { ACL_FILTERS_MAX = 256 };

/* Returns whether the resource is meant as a filter. */
bool acl_filter_is_meant(const struct resource *resource);

/* Returns what is wrong with a resource that is meant as a filter, or NULL. */
const char *acl_filter_problem(const struct resource *resource);

/* Returns whether a valid filter matches every topic that `need` names. A placeholder's value that
 * is empty, or has '/', '+' or '#', matches nothing in an Allow, and everything in a Deny. */
bool acl_filter_covers(struct slice filter, bool is_deny, struct slice user,
                       const struct mqtt_need *need);

#endif
