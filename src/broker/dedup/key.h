/* key.h: decides which messages are the same, and which records are remembered.
 *
 * A message has the same key in its send request and in its record, whatever the broker adds on the
 * way (invariant DD3). Keys are valid in this process only. No I/O. Thread: the hasher's owner.
 */
#ifndef SKYLARK_BROKER_DEDUP_KEY_H
#define SKYLARK_BROKER_DEDUP_KEY_H

#include "base/buf.h"
#include "codec/message.h"

/* Zero-initialized, it lacks only `delay_levels`. */
struct dedup_hasher {
    int32_t delay_levels; /* A higher level is stored as this one. */
    struct buf properties, text;
};

enum dedup_kind {
    DEDUP_EXEMPT,  /* It has no id, or is a deliberate copy. */
    DEDUP_MESSAGE, /* It is delivered, at once or later. This includes a transaction's commit. */
    DEDUP_HALF,
    DEDUP_RECALL,
};

/* What a message's identity depends on. */
struct dedup_content {
    struct slice body, properties;
    int32_t flag, sys_flag;
    bool is_request; /* The broker has not added its properties yet. */
};

struct dedup_key {
    uint64_t hash; /* See DEDUP_CONTENT_BITS. */
    enum dedup_kind kind;
    bool has_own_id; /* Its sender has set a DEDUP_ID. */
};

void dedup_hasher_done(struct dedup_hasher *hasher);

/* Returns the key of a record. Its body_crc counts unless record_bytes is 0. */
struct dedup_key dedup_key_of(struct dedup_hasher *hasher, const struct message *m);
/* Returns the key of a message that is being sent, whose record_bytes is 0. */
struct dedup_key dedup_key_of_request(struct dedup_hasher *hasher, const struct message *m);
/* Returns the key that a recall of this record of the timer topic has. */
struct dedup_key dedup_key_of_recall(struct dedup_hasher *hasher, const struct message *timer);
/* Returns whether two messages are the same, whatever their kinds. It relies on no hash. */
bool dedup_is_same(struct dedup_hasher *hasher, struct dedup_content a, struct dedup_content b);

static inline struct dedup_content dedup_content_of(const struct message *m)
{
    return (struct dedup_content){m->body, m->properties, m->flag, m->sys_flag, false};
}

/* Returns the hash under which a table has the key's record of that kind. */
static inline uint64_t dedup_key_hash(const struct dedup_key *key, enum dedup_kind kind)
{
    return key->hash ^ (kind * UINT64_C(0x9E3779B97F4A7C15));
}

/* Walks the messages of a record: itself, or those of a batch that was stored as one. `*rest`
 * begins as the record's body, and `*m` keeps the previous message. */
bool dedup_next_message(const struct message *record, struct slice *rest, struct message *m);

#endif
