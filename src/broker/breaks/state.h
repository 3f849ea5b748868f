/* state.h: the state that the files of this directory share. Thread: broker loop. */
#ifndef SKYLARK_BROKER_BREAKS_STATE_H
#define SKYLARK_BROKER_BREAKS_STATE_H

#include "broker/breaks/table.h"
#include "broker/feature.h"

/* The time within which running consumers are expected to pull again after a break. */
enum { BREAK_RETURN_MS = 10 * 60 * 1000 };

enum { BREAK_DAY_MS = 24 * 3600 * 1000, BREAK_KEPT_DAYS = 30 };

struct breaks {
    struct break_table table;
    struct saver saver;
    struct timer save;
    enum break_kind start_kind;
    struct map lookups[2];    /* The sets of offsets that were looked up lately, and before that. */
    int64_t lookups_since_ms; /* monotonic */
    struct buf key;
};

static inline bool breaks_is_slave(const struct broker *b)
{
    return b->first_role.kind == BROKER_SLAVE;
}

/* Saves within a second, for changes that come in bursts. */
void breaks_save_soon(struct broker *b);

/* Returns the topic's newest break, or NULL. */
struct topic_break *breaks_newest(const struct broker *b, struct slice topic);

/* Records that the group had this offset before the break. */
void breaks_note_stale_offset(struct broker *b, struct topic_break *point,
                              const struct group_queue *queue, int64_t offset);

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

/* Records that no broadcasting client has pulled a queue of the topic. */
void broadcasters_reset_topic(struct broker *b, struct slice topic);

/* Forgets the clients that have been away too long, and those of `group` unless it is empty. */
void broadcasters_forget(struct broker *b, struct slice group);

#endif
