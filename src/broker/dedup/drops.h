/* drops.h: the last messages that were not stored because they were duplicates.
 * Thread: broker loop. */
#ifndef SKYLARK_BROKER_DEDUP_DROPS_H
#define SKYLARK_BROKER_DEDUP_DROPS_H

#include "broker/dedup/dedup.h"
#include "broker/dedup/index.h"

enum { DEDUP_DROPS_MAX = 4096, DEDUP_DROP_TEXT = 80 };

/* Longer texts are cut. */
struct dedup_drop {
    uint64_t topic_number, hash;
    struct dedup_attempt attempt;
    int64_t count;           /* of the drops in a row that this client had with this key */
    int64_t dropped_ms;      /* monotonic; its reply was not written earlier */
    uint64_t received_bytes; /* of its connection by then */
    char message_id[DEDUP_DROP_TEXT], first_id[DEDUP_DROP_TEXT];
    char dedup_id[DEDUP_DROP_TEXT]; /* empty if the message id and the content decided */
};

/* Counts, logs and remembers the duplicates of a send. */
void dedup_drops_add(struct broker *b, const struct dedup_send *send);
/* Returns the topic's last drop with this message id, or with any if it is empty; or NULL. */
const struct dedup_drop *dedup_drops_find(const struct broker *b, struct slice topic,
                                          struct slice message_id);
/* Returns the last drop of an item's key if that came from the same connection, or else NULL. */
const struct dedup_drop *dedup_drops_find_earlier(const struct broker *b,
                                                  const struct dedup_send *send,
                                                  const struct dedup_item *item);
/* Writes the client's address. Returns NULL unless it has repeated an id in the last hour. */
const char *dedup_repeater_format(const struct broker *b, const struct dedup_repeater *repeater,
                                  char out[static ADDR_TEXT_MAX]);

#endif
