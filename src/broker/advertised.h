/* advertised.h: the address that the broker advertises, and its changes while the broker runs.
 *
 * Routes carry brokerIP1 as it was written, which may be a host name. Message ids and records
 * need an IP address; they keep the previous one until the name is resolved. The listening ports
 * never change. Thread: broker loop.
 */
#ifndef SKYLARK_BROKER_ADVERTISED_H
#define SKYLARK_BROKER_ADVERTISED_H

#include "broker/options.h"

struct advertiser;

enum { BROKER_ADDRESS_MAX = 320 };
/* Writes "host:port" of the main port and of the replication port, as name servers are told. */
void broker_format_addresses(const struct broker_options *o, struct addr advertised,
                             char address[static BROKER_ADDRESS_MAX],
                             char ha[static BROKER_ADDRESS_MAX]);
/* Does the same with the address that a running broker has now. */
void broker_addresses(const struct broker *b, char address[static BROKER_ADDRESS_MAX],
                      char ha[static BROKER_ADDRESS_MAX]);
/* Checks the value that a request gives to a key; only brokerIP1 and brokerIP2 can fail.
 * Errors: CONFIG. */
err_t advertiser_check_value(struct slice key, struct slice value) MUST_CHECK;
/* Returns whether giving the key this value would change one of broker_addresses(). */
bool advertiser_would_change(const struct broker *b, struct slice key, struct slice value);

/* Follows a changed brokerIP1. The caller then registers with the name servers. */
void advertiser_follow_host(struct advertiser *a);
/* Follows a changed listenPort. The caller then registers with the name servers. */
void advertiser_follow_port(struct advertiser *a);

#endif
