/* key.h: decides which messages are the same, and which records are remembered.
 *
 * A message has the same key in its send request and in its record, whatever the broker adds on the
 * way (invariant DD3). Keys are valid in this process only. No I/O. Thread: the hasher's owner.
 */
#ifndef SKYLARK_BROKER_DEDUP_KEY_H
#define SKYLARK_BROKER_DEDUP_KEY_H

#include "base/buf.h"
#include "codec/message.h"

/* Zero-initialized, it lacks only `delay_levels`. It must not be moved. */
struct dedup_hasher {
    int32_t delay_levels; /* A higher level is stored as this one. */
    struct gcm128_context *ghash;
    uint64_t secret[2];
    struct buf properties, text;
};

enum dedup_kind {
    DEDUP_EXEMPT,  /* It has no id, or is a deliberate copy. */
    DEDUP_MESSAGE, /* It is delivered, at once or later. This includes a transaction's commit. */
    DEDUP_HALF,
    DEDUP_RECALL,
};

struct dedup_key {
    uint64_t words[2];
    enum dedup_kind kind;
    bool has_body; /* The body's checksum is a part of it; false with DEDUP_ID. */
};

void dedup_hasher_done(struct dedup_hasher *hasher);

/* Returns the key of a record, or of a message that is being sent, whose record_bytes is 0. */
struct dedup_key dedup_key_of(struct dedup_hasher *hasher, const struct message *m);
/* Returns the key that a recall of this record of the timer topic has. */
struct dedup_key dedup_key_of_recall(struct dedup_hasher *hasher, const struct message *timer);
/* Returns the hash under which a table has the key's record of that kind. */
uint64_t dedup_key_hash(const struct dedup_key *key, enum dedup_kind kind);
/* Returns whether two messages are the same, whatever their kinds. Bodies are compared in full. */
bool dedup_key_matches(const struct dedup_key *a, struct slice a_body, const struct dedup_key *b,
                       struct slice b_body);

/* Walks the messages of a record: itself, or those of a batch that was stored as one. `*rest`
 * begins as the record's body, and `*m` keeps the previous message. */
bool dedup_next_message(const struct message *record, struct slice *rest, struct message *m);

#endif
