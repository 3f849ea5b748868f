/* signed_hosts.h: the hosts from which a super user has lately made a slave's request.
 *
 * The classic and the controller's stream carry no credentials. With authentication on, a master
 * takes a signed request on its main port as proof that the host runs a slave. Thread: broker loop.
 */
#ifndef SKYLARK_BROKER_SIGNED_HOSTS_H
#define SKYLARK_BROKER_SIGNED_HOSTS_H

#include "base/addr.h"

/* Slaves of both kinds repeat such a request every 10 s or sooner. */
enum { SIGNED_HOSTS_MAX = 64, SIGNED_HOST_MS = 60000 };

struct signed_hosts {
    struct {
        struct addr address;
        int64_t until_ms;
    } hosts[SIGNED_HOSTS_MAX];
    size_t count;
};

/* Notes a host. If the table is full, the one that has been silent for longest gives way. */
void signed_hosts_note(struct signed_hosts *table, const struct addr *host, int64_t now_ms);

/* Returns whether the host was noted within SIGNED_HOST_MS, whatever the port. */
bool signed_hosts_has(const struct signed_hosts *table, const struct addr *host, int64_t now_ms);

#endif
