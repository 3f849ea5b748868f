/* listing.h: asks each master for a summary of all its topics, groups or consumers.
 *
 * A Skylark broker answers one request. Any other is asked for the names, and then about each name,
 * LISTING_WAVE names at a time. Negative numbers are unknown. Thread: loop.
 */
#ifndef SKYLARK_ADMIN_SUMMARY_LISTING_H
#define SKYLARK_ADMIN_SUMMARY_LISTING_H

#include "admin/command.h"
#include "codec/body/body_summary.h"

/* A Java broker refuses requests while 10,000 are waiting. */
enum { LISTING_WAVE = 512 };

/* What one broker said. */
struct listing {
    struct reply *reply;         /* to the request for the list; if it failed, there are no rows */
    const struct reply *partial; /* the first failed request about one name; NULL if none */
    struct topic_summaries topics;
    struct group_summaries groups;
    struct consumer_summaries consumers;
};

struct listings;

/* How one kind of list is obtained. */
struct listing_kind {
    struct request summaries;
    err_t (*read_summaries)(struct job *job, struct listing *listing);
    struct request names;
    /* Creates the rows, and returns their number in *out_count. */
    err_t (*read_names)(struct job *job, const struct listings *all, struct listing *listing,
                        size_t *out_count);
    /* Asks about one row, with `tag` in each request. */
    void (*ask_row)(struct job *job, struct listing *listing, size_t row, const void *tag);
    /* Takes the answer to the `nth` request of ask_row(). Returns false if it is a failure. */
    bool (*take_row)(struct job *job, struct listing *listing, size_t row, size_t nth,
                     const struct reply *reply);
};

struct listings {
    BEAN_LIST(struct listing) list; /* one for each master of job->brokers */

    /* Private. */
    struct listing_kind kind;
    size_t by_name_max;
    size_t *row_counts;
    size_t next_listing;
    size_t next_row;
    void *state;
    job_phase *next;
};

/* Fills *out, which lies in the job's memory, and runs `next`. job->state is kept. A broker without
 * summaries is asked about single names only if it has at most `by_name_max`. */
void listings_ask(struct job *job, const struct listing_kind *kind, size_t by_name_max,
                  struct listings *out, job_phase *next);

/* As listings_ask(), for rows that the caller has put into `rows`: it asks only about single names,
 * which needs no right to list. Each broker gets a copy of the groups. */
void listings_ask_named(struct job *job, const struct listing_kind *kind,
                        const struct group_summaries *rows, struct listings *out, job_phase *next);

/* Calls listings_ask_named(). */
void listings_of_named_groups(struct job *job, const struct group_summaries *rows,
                              struct listings *out, job_phase *next);

/* These three call listings_ask(). The rows are in `topics`, `groups`, and `consumers`. */
void listings_of_topics(struct job *job, struct topic_summaries_header wanted, size_t by_name_max,
                        struct listings *out, job_phase *next);
void listings_of_groups(struct job *job, struct group_summaries_header wanted, size_t by_name_max,
                        struct listings *out, job_phase *next);
void listings_of_consumers(struct job *job, struct listings *out, job_phase *next);

/* Adds the brokers that failed, wholly or in part, to the job's failures. */
void listings_note_failures(struct job *job, const struct listings *all);

/* Adds a failure which says that the caller may not see `count` of `what` at this broker. */
void listing_note_hidden(struct job *job, const struct listing *listing, int64_t count,
                         const char *what);

/* Ends the job: well if a broker has answered, else with the error of one. */
void listings_end(struct job *job, const struct listings *all);

/* Calls listings_end() for a job whose state is its listings. */
void listings_end_with_state(struct job *job);

/* Returns whether the broker does not know the request. */
bool reply_is_unsupported(const struct reply *reply);

/* Decodes the body of a good answer. Returns false, and notes no failure, if it cannot. */
bool reply_peek(struct job *job, const struct reply *reply, const struct bean *bean, void *out);

#endif
