/* host_list.h: a list of host names and IPv4 addresses. No I/O. */
#ifndef SKYLARK_CLUSTER_INIT_HOST_LIST_H
#define SKYLARK_CLUSTER_INIT_HOST_LIST_H

#include "base/buf.h"

enum { HOST_LIST_MAX = 64, HOST_BYTES = 254 };

/* Names are in lower case, and need no quoting in a path, a URL, a script or a unit. */
struct host_list {
    char names[HOST_LIST_MAX][HOST_BYTES];
    size_t count;
};

/* Returns whether the host is an IPv4 address. */
bool host_is_address(const char *host);
/* Appends a host. Errors: USAGE, if it is invalid or already listed. */
err_t host_list_add(struct host_list *list, struct slice name) MUST_CHECK;
/* Removes the host, if it is listed. */
void host_list_remove(struct host_list *list, const char *host);
/* Returns whether the host is listed. */
bool host_list_has(const struct host_list *list, const char *host);
/* Writes each host with the suffix, and the separator between them. */
void host_list_join(const struct host_list *list, const char *suffix, char separator,
                    struct buf *out);

#endif
