/* absences.h: what a group has passed while one of its subscriptions had no consumer.
 *
 * The broker cannot tell a removed tag from an application that is down. So it notes where the
 * subscription ended in each queue. If a consumer asks for those messages again within
 * subscriptionClassReservedMillis, catch_up.c copies them to the retry topic. Thread: broker loop.
 */
#ifndef SKYLARK_BROKER_CLASSES_SHARE_ABSENCES_H
#define SKYLARK_BROKER_CLASSES_SHARE_ABSENCES_H

#include "broker/classes/share/share_state.h"

/* A broker keeps this many records, with this many bytes of filters in all. */
enum { ABSENCES_MAX = 4096, ABSENCE_BYTES_MAX = 4 << 20 };

/* One topic of an ended subscription. A message was missed if it matches `filters[0]` and none of
 * the later filters, which are those that were served meanwhile. */
struct absence {
    struct list_node node;
    struct classes *table;
    char *group;
    char *stored_as;         /* of the class that the subscription was in */
    uint64_t token;          /* names its two cursors; it is even */
    int64_t left_ms;         /* when the subscription lost its last consumer */
    int64_t ended_ms;        /* when the group began to pass its messages */
    bool only_retries;       /* No other consumer read the topic, so its offsets have stayed. */
    bool only_counts;        /* The consumers are ordered, or read no retry topic. */
    struct variant *filters; /* Each has one topic. */
    size_t filter_count;

    /* Once a consumer has returned: its filter, its storage name, and how it reads. */
    struct variant returned;
    char *reader;
    bool pops;

    uint64_t removed_version; /* not 0: it is freed when the class file has this version */
};

enum absence_cursor { CURSOR_NEXT, CURSOR_END };

/* The subscribed topic, %RETRY%group, and the two kinds of pop retry topic. */
enum { ABSENCE_TOPICS = 4 };

static inline struct slice absence_topic(const struct absence *absence)
{
    return absence->filters[0].set->filters[0].topic;
}

/* --- absences.c --- */

/* Adds a record without filters or cursors. `token` 0 stands for a new one. */
struct absence *absence_add(struct classes *table, struct slice group, struct slice stored_as,
                            uint64_t token);

/* Appends a filter. Errors: INVALID. */
err_t absence_add_filter(struct absence *absence, const struct class_filter *filter) MUST_CHECK;

/* Notes the consumer that has returned. Errors: INVALID. */
err_t absence_set_reader(struct absence *absence, const struct class_filter *filter,
                         struct slice reader, bool pops) MUST_CHECK;

/* Replaces `out` by the name of a cursor, or by that of one of the record's ABSENCE_TOPICS. */
void absence_put_cursor(const struct absence *absence, enum absence_cursor cursor, struct buf *out);
void absence_put_topic(const struct absence *absence, int index, struct buf *out);

/* Takes the record out of use. Its cursors stay until the class file no longer names them. */
void absence_remove(struct absence *absence);

/* Notes the end of the class's variant at `index`. The first `kept` variants stay. Those from there
 * to `index` have just been noted, and keep the messages that they have in common with this one. */
void absences_begin(const struct subscription_class *class, size_t kept, size_t index,
                    int64_t left_ms);

/* Starts to catch up if the consumer subscribes to messages that its group has missed. */
void absences_note_member(struct classes *table, const struct member *member);

/* A superseded class takes its offsets with it, so its group has none in a topic that only it read.
 * A consumer that chose its own start there could read the whole topic again. This gives a reader
 * without an offset the one at which the subscription ended. */
void absences_restore_offset(const struct classes *table, struct slice group,
                             const struct group_queue *queue);

/* Skips the missed messages before an offset that an operator has set. */
void absences_note_reset(struct classes *table, const struct group_queue *queue, int64_t offset);

/* Removes the records of a deleted group. */
void absences_forget_group(struct classes *table, struct slice group);

/* Expires and frees records, and continues to catch up. Returns whether that is unfinished. */
bool absences_tend(struct classes *table);

/* Frees all records, and leaves their cursors. */
void absences_done(struct classes *table);

/* --- catch_up.c --- */

/* Begins the next batch, unless one is in progress. Returns false if nothing is left to copy. */
bool catch_up_continue(struct absence *absence);

/* Returns whether the message is to be copied. It counts one that the consumer cannot take. */
bool catch_up_takes(const struct transfer *t, const struct message *m, struct slice origin);

/* Begins to store the copy. Errors: as copies_store(). */
err_t catch_up_copy(const struct transfer *t, const struct message *m, append_done *done,
                    void *ctx) MUST_CHECK;

#endif
