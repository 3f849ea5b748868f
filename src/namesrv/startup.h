/* startup.h: decides when a name server that has just started knows all running brokers (N10).
 *
 * It waits, for at most waitSecondsForService,
 *   - one second, in which running Skylark brokers register again, unless only new ones register;
 *   - for each group that was up at its last stop, as long as that group's master answers a probe;
 *   - without a saved list, for as many masters as a returning broker has last heard of.
 * Thread: loop.
 *
 * The probe is GET_REPLICATION_STATUS, and a refusal also shows that the broker runs. Meanwhile the
 * name server closes a stock client's connection instead of refusing its request. After a refusal,
 * a Go producer without a route builds one from TBW102 at the next name server, and a Java client
 * stays with the same name server.
 */
#ifndef SKYLARK_NAMESRV_STARTUP_H
#define SKYLARK_NAMESRV_STARTUP_H

#include "codec/remoting/header.h"

struct namesrv;
struct startup;

/* `has_saved_list` says whether ns->members came from a file. */
struct startup *startup_new(struct namesrv *ns, bool has_saved_list);
void startup_free(struct startup *startup);

/* Notes an accepted registration, before ns->members does. `is_first`: that broker was not in the
 * route table before. */
void startup_note_registration(struct startup *startup, const struct register_broker_header *header,
                               bool is_first);
/* Returns whether routes and lists may still lack a running broker. */
bool startup_is_waiting(const struct startup *startup);
/* Returns how many broker groups it knows to be missing and still waits for. */
size_t startup_missing_groups(const struct startup *startup);

#endif
