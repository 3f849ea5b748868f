/* failover.h: one replica of a broker group that elects its leader through etcd.
 *
 * It takes the place of a broker in the process, and runs one only while it leads. README.md has
 * the states and invariants. Thread: the loop in the options. Creating and freeing block, and so
 * does a change of role while it opens or closes the store.
 */
#ifndef SKYLARK_FAILOVER_FAILOVER_H
#define SKYLARK_FAILOVER_FAILOVER_H

#include "broker/broker.h"
#include "codec/body/body_replication.h"

struct failover;

struct failover_options {
    const struct tls *etcd_tls;      /* Outlives the replica. NULL selects plaintext. */
    uint64_t (*secure_random)(void); /* For the group's secret. NULL uses the broker's seed. */
};

/* Returns whether the configuration asks for failover. */
bool failover_is_configured(const struct config *config);

/* Refuses to run a broker without failover on the store of a replica. Errors: CONFIG. */
err_t failover_check_alone(const struct config *config, struct fs *fs) MUST_CHECK;

/* Opens the store, listens, and starts joining the group. `options` may be NULL. */
err_t failover_new(const struct broker_options *broker, const struct failover_options *options,
                   struct failover **out) MUST_CHECK;

/* Hands the leadership over, forwards for clients whose route is outdated, and drains. `done` then
 * runs on the loop. */
void failover_stop(struct failover *node, void (*done)(void *ctx), void *ctx);

/* Makes a stop end without waiting for clients to refresh their routes. */
void failover_hurry(struct failover *node);

/* Closes the store and frees the replica. NULL is fine. */
err_t failover_free(struct failover *node) MUST_CHECK;

/* Fills in the metrics page and sends it back, as broker_scrape() does. */
void failover_scrape(struct failover *node, struct scrape *scrape);

/* A leader is ready when it takes messages, and a follower when it is in sync. */
void failover_health(struct failover *node, struct health *out);

/* Describes the replica and its group. Lists and texts are put into the arena. */
void failover_status(struct failover *node, struct arena *arena, struct replication_status *out);

/* Returns the address of the main port. */
struct addr failover_address(const struct failover *node);

/* Returns the port for other loops of the process. It is valid until failover_free(). */
struct local_port *failover_local_port(const struct failover *node);

#endif
