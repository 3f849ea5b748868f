/* letters.h: the state of `dlq show` and `dlq resend`. letters.c reads the dead letters, and
 * letters_resend.c sends those of each round. Thread: loop. */
#ifndef SKYLARK_ADMIN_MESSAGE_LETTERS_H
#define SKYLARK_ADMIN_MESSAGE_LETTERS_H

#include "admin/message/scan.h"

enum { LETTERS_ROUTES_MAX = 32 };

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
    bool resends;
    int64_t from, total; /* The first queue offset, and the letters from there on. */
    int32_t limit;
    struct letter_id *ids; /* Sorted. Without any, all letters are wanted. */
    size_t id_count, ids_found, offset_ids_found;
    struct founds found; /* All that are to be shown, or this round's that are to be sent. */
    size_t found_bytes;

    int32_t rate;         /* Letters per second; 0: no limit. */
    int64_t next_send_us; /* On the clock of job_mono_ms(). */
    size_t next_letter;   /* In `found`. */
    int64_t wanted, sent;
    struct table *resent; /* Of letters that were named. */
    struct letters_route routes[LETTERS_ROUTES_MAX];
    size_t route_count;
};

/* The first phases of the two commands. */
void letters_show(struct job *j);
void letters_resend(struct job *j);

/* Reads on, or ends the job. */
void letters_begin_round(struct job *j);
/* Lists the letters that were not reached, and returns whether there are any. */
bool letters_report_rest(struct job *j, const struct letters *l);

/* Returns how many letters are sent at a time. */
int32_t letters_batch_size(const struct letters *l);
/* Sends l->found, and continues with letters_begin_round(). */
void letters_resend_found(struct job *j);
/* Ends the job. */
void letters_report_resent(struct job *j, struct letters *l);

#endif
