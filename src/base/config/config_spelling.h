/* config_spelling.h: the plain form of a configuration value. Thread: any. */
#ifndef SKYLARK_BASE_CONFIG_SPELLING_H
#define SKYLARK_BASE_CONFIG_SPELLING_H

#include "base/arena.h"

/* Returns the value as earlier releases and Apache RocketMQ read it: "72" for fileReservedTime=3d,
 * and "true" for "yes". A malformed value, and that of any other kind of key, is returned as it is.
 */
struct slice config_plain_value(struct slice key, struct slice value, struct arena *arena);

#endif
