/* inspect.h - what the kernel, the disk and the certificate say about a server, for `skylark admin doctor`. The room's own. */
#ifndef SKYLARK_APP_INSPECT_H
#define SKYLARK_APP_INSPECT_H

#include "codec/body/body_host.h"

#include <limits.h>
#include <stdatomic.h>

/* Filled before the broker's loop runs. */
struct inspector {
    char store[PATH_MAX];
    char loop[256];      /* The name of the broker's loop. */
    bool is_first_shard; /* It reports the loops that all shards share. */
    atomic_bool busy;
};

/* Blocks. While one call runs others learn nothing, so that at most one worker is kept from the store. Thread: worker */
void inspect_host(void *inspector, struct host_facts *out);

#endif
