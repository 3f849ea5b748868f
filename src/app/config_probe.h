/* config_probe.h: what `skylark config check` says about the object store. Thread: main. */
#ifndef SKYLARK_APP_CONFIG_PROBE_H
#define SKYLARK_APP_CONFIG_PROBE_H

#include "app/launch/launch.h"

/* Tests the store below each shard's prefix and prints what it found, or why it made no test.
 * A failure becomes a finding. Blocks. */
void config_probe_object_store(struct launch *l, bool is_wanted);

#endif
