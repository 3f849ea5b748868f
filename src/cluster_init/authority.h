/* authority.h: makes a cluster's keys and certificates, all as PEM text. No file I/O. */
#ifndef SKYLARK_CLUSTER_INIT_AUTHORITY_H
#define SKYLARK_CLUSTER_INIT_AUTHORITY_H

#include "cluster_init/host_list.h"

/* Apple's systems refuse a server certificate that is valid for more than 825 days. */
enum { AUTHORITY_DAYS = 7300, AUTHORITY_HOST_DAYS = 820 };

struct key_pair {
    struct buf key, certificate;
};

/* Wipes and releases both texts. */
void key_pair_done(struct key_pair *pair);
/* Checks that the certificate belongs to the key, and that `authority` signed it. Gives the days
 * until it expires. Errors: CONFIG. */
err_t key_pair_check(const struct key_pair *pair, const struct key_pair *authority,
                     int *out_days) MUST_CHECK;
/* Returns whether the certificate is readable, and lacks one of the names or addresses. */
bool key_pair_lacks_name(const struct key_pair *pair, const struct host_list *names);
/* Gives `pair` a new certificate for the host `name` and the shared `addresses`, and a key unless
 * it has one. If `pair` is `authority`, the certificate is that of a new authority. Errors: CONFIG.
 */
err_t authority_issue(const struct key_pair *authority, const char *name,
                      const struct host_list *addresses, struct key_pair *pair) MUST_CHECK;

#endif
