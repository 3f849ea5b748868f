/* letters.h: the state of the commands on a group's dead letters. letters.c reads them,
 * letters_resend.c and letters_settle.c act on those of each round, and letters_export.c writes
 * them. Thread: loop. */
#ifndef SKYLARK_ADMIN_MESSAGE_LETTERS_H
#define SKYLARK_ADMIN_MESSAGE_LETTERS_H

#include "admin/message/edit.h"
#include "admin/message/scan.h"

/* The actions from LETTERS_RESEND on change the letters' marks. */
enum letters_action {
    LETTERS_SHOW,
    LETTERS_EXPORT,
    LETTERS_RESEND,
    LETTERS_REPLAY,
    LETTERS_DISMISS
};

/* The marks of one queue when the command began (codec/stored/letter_marks.h). */
struct queue_marks {
    struct slice ranges;
    bool are_kept; /* False for Apache RocketMQ and Skylark 0.2.0. */
};

struct letter_id {
    struct slice text;
    bool is_found;
};

struct letters_route {
    struct slice topic;
    struct topic_route route;
};

struct letters {
    struct scan scan;
    struct span *span; /* Of this round. */
    struct slice group;
    enum letters_action action;
    struct message_edit *edit; /* Of `dlq edit`, which sends one letter; else NULL. */
    bool is_csv;
    bool wants_pending;        /* Letters that are marked are left out. */
    bool has_left_out;         /* There was such a letter. */
    struct queue_marks *marks; /* One for each span. */
    int64_t from, total;       /* The first queue offset, and the letters from there on. */
    int32_t limit;
    struct letter_id *ids; /* Sorted. Without any, all letters are wanted. */
    size_t id_count, ids_found, offset_ids_found;
    struct founds found; /* All that are to be shown, or this round's that are to be sent. */
    size_t found_bytes;
    int64_t exported, exported_bytes; /* Written already, and no longer in `found`. */
    FILE *output;                     /* Of --output, from the first part to the last. */

    int32_t rate;         /* Letters per second; 0: no limit. */
    int64_t next_send_us; /* On the clock of job_mono_ms(). */
    size_t next_letter;   /* In `found`. */
    int64_t wanted, sent, marked;
    struct table *resent; /* Of letters that were named. */
    BEAN_LIST(struct letters_route) routes;
    struct {
        const struct found *items[SCAN_RECORDS_MAX];
        size_t next, count;
    } batch; /* For letters_settle_batch(). */
};

static inline struct queue_marks *letters_marks_of(const struct letters *l, const struct span *span)
{
    return &l->marks[span - l->scan.spans.items];
}

/* The first phases of the commands. */
void letters_export(struct job *j);
void letters_dismiss(struct job *j);
void letters_show(struct job *j);
void letters_edit(struct job *j);
void letters_resend(struct job *j);

/* Reads on, or ends the job. */
void letters_begin_round(struct job *j);
/* Lists the letters that were not reached, and returns whether there are any. */
bool letters_report_rest(struct job *j, const struct letters *l);

/* Returns how many letters are sent at a time. */
int32_t letters_batch_size(const struct letters *l);
/* Sends l->found, and continues with letters_begin_round(). */
void letters_resend_found(struct job *j);
/* Acts on the next batch of l->found when the rate allows it, or ends the round. */
void letters_pace_batch(struct job *j);
/* Has the broker settle l->batch, and continues with letters_pace_batch(). */
void letters_settle_batch(struct job *j);
/* Counts a letter as sent. `stored` may be NULL. */
void letters_note_sent(struct job *j, struct letters *l, const struct found *f,
                       const struct send_reply_header *stored);
/* Adds the error of a request about one letter to the job's failures. */
void letters_note_failure(struct job *j, const struct reply *r, const struct found *f);
/* Gives up the queue. Its rest begins with this letter, which may not have been taken. */
void letters_stop_at(struct span *span, const struct found *f);
/* Returns "pending", "resent" or "dismissed"; p is NULL if the broker keeps no marks. */
struct slice letters_state_name(const struct letters *l, const struct found *f);

/* Returns whether an export can be written in parts, and so has no limit. */
bool letters_can_stream(const struct job *j);
/* Writes l->found and empties it. Returns false if it has failed the job. */
bool letters_export_found(struct job *j, struct letters *l);

/* These end the job. */
void letters_report_resent(struct job *j, struct letters *l);
void letters_report_export(struct job *j, struct letters *l);

#endif
