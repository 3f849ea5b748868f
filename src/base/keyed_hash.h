/* keyed_hash.h: the hash of in-memory tables whose keys come from clients.
 *
 * Its key is drawn when the program or library is loaded, so a client cannot prepare names that
 * collide. It is not cryptographic. A value must never be stored or sent, or decide an order or an
 * assignment; map_hash() is the hash that stays the same. Thread: any.
 */
#ifndef SKYLARK_BASE_KEYED_HASH_H
#define SKYLARK_BASE_KEYED_HASH_H

#include "base/slice.h"

struct hash_key {
    uint64_t words[4];
};

/* Hashes with the key of this process. */
uint64_t keyed_hash(struct slice text);
/* Hashes with the given key, whose words must be random. */
uint64_t keyed_hash_with(const struct hash_key *key, struct slice text);

#endif
