/* shards.h: what the key `shards` changes in the configuration of each broker, and which
 * combinations may start. Thread: main. */
#ifndef SKYLARK_APP_LAUNCH_SHARDS_H
#define SKYLARK_APP_LAUNCH_SHARDS_H

#include "app/launch/launch.h"

/* Sets the name, ports and paths of shard `index`, which is at least 1, in `c`. `base` has the
 * configured keys, without changes by request. A port that a request has changed in `c` stays. */
void shards_derive(const struct config *base, size_t index, struct config *c);

/* Adds the settings that several shards cannot honour, and the shards whose data would no longer be
 * served. */
void shards_preflight(struct launch *l);

/* Returns whether the commit log of this shard has a record, or cannot be read. */
bool shards_has_records(const struct config *c);

#endif
