/* lost_rights.h: what a user may do before a change of its account, and not after it.
 *
 * Decisions are compared, not entries: a new Deny or a smaller network takes a right away, and the
 * removal of an entry that another one covers does not. Thread: any.
 */
#ifndef SKYLARK_AUTH_LOST_RIGHTS_H
#define SKYLARK_AUTH_LOST_RIGHTS_H

#include "auth/auth.h"

/* Appends the words that complete "the user loses ...", such as "Pub, Sub on Topic:Orders; Sub on
 * Group:billing", and returns the number of resources concerned. The text names up to 20 of them.
 * ACLs that cannot be compared count as one, and the text says so. NULL is an empty ACL. */
size_t rights_lost(const struct acl_info *before, const struct acl_info *after, struct buf *out);
/* As rights_lost(), and also compares type and status. NULL is a user who does not exist.
 * Both come from auth_find(). A disabled user loses the rights that enabling it would restore. */
size_t rights_lost_by_account(const struct account *before, const struct account *after,
                              struct buf *out);

#endif
