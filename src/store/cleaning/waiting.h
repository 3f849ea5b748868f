/* waiting.h: the tier's retention for timers, delay levels, transactions and MQTT's copies (T12).
 *
 * Their records expire when they no longer wait, whatever their age. A round's list counts once the
 * log is final as far as it reached then, because a crash can take back later deliveries.
 * Thread: the store's loop.
 *
 * The log keeps a delivery until the progress that includes it has been saved, so a start does not
 * deliver the message again from the tier.
 */
#ifndef SKYLARK_STORE_CLEANING_WAITING_H
#define SKYLARK_STORE_CLEANING_WAITING_H

#include "base/map.h"
#include "store/cleaning/cutoff.h"

/* First come the topics whose messages are stored again when they are due, and then MQTT's. The
 * last topic has only the outcomes of transactions. */
enum { WAITING_DEFERRED_TOPICS = 3, WAITING_MESSAGE_TOPICS = 5, WAITING_TOPICS = 6 };

extern const char *const waiting_topics[WAITING_TOPICS];

/* Starts zeroed. Each map leads from queue_key() to a struct cutoff. */
struct waiting_lists {
    struct map listed, pending, settled;
    int64_t pending_log_end;
};

/* Returns whether the topic is one of those. Thread: any. */
bool waiting_is_topic(struct slice topic);

/* Adds a queue to this round's list. Its records stay from either offset on. */
void waiting_add(struct waiting_lists *lists, struct slice key, int64_t queue_offset,
                 int64_t log_offset);

/* Ends this round's list, and settles those that have become final. */
void waiting_end_list(struct waiting_lists *lists, int64_t log_end, int64_t log_final);

/* Returns the queue's cutoff. Nothing expires of a queue that is not in the settled list. */
struct cutoff waiting_cutoff(const struct waiting_lists *lists, struct slice key);

/* Releases the lists, and leaves them zeroed. */
void waiting_done(struct waiting_lists *lists);

#endif
