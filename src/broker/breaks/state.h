/* state.h: the state that the files of this directory share. Thread: broker loop. */
#ifndef SKYLARK_BROKER_BREAKS_STATE_H
#define SKYLARK_BROKER_BREAKS_STATE_H

#include "broker/breaks/table.h"
#include "broker/feature.h"

/* The time within which running consumers are expected to pull again after a break. */
enum { BREAK_RETURN_MS = 10 * 60 * 1000 };

struct breaks {
    struct break_table table;
    struct saver saver;
    enum break_kind start_kind;
    struct map lookups[2];    /* The sets of offsets that were looked up lately, and before that. */
    int64_t lookups_since_ms; /* monotonic */
    struct buf key;
};

/* Returns the topic's oldest break, or NULL. On a slave it always returns NULL. */
struct topic_break *breaks_of_topic(struct broker *b, struct slice topic);

/* Returns a key of topic_break.readers, valid until `key` is used again. `client_id` is NULL for
 * the group as a whole. */
struct slice breaks_reader_key(struct broker *b, const struct group_queue *queue,
                               const char *client_id);

/* Changes the saved fields of a reader. */
void breaks_set_reader(struct broker *b, const struct topic_break *point,
                       struct break_reader *reader, int64_t stale_offset, bool is_verified);

/* Forgets the older set of lookups, and begins a new one. */
void breaks_rotate_lookups(struct broker *b);

#endif
