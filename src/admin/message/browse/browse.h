/* browse.h: what the files of `message browse` share. Thread: loop; a worker may
 * filter the records of a round.
 *
 * command.c reads the options; queues.c merges the queues by store time, and keyed.c asks the index
 * instead; page.c keeps the best rows. The state is allocated before job_keep(), and each round's
 * records are then forgotten.
 */
#ifndef SKYLARK_ADMIN_MESSAGE_BROWSE_BROWSE_H
#define SKYLARK_ADMIN_MESSAGE_BROWSE_BROWSE_H

#include "admin/message/browse/cursor.h"
#include "admin/message/scan.h"

enum { BROWSE_LIMIT_MAX = 500, BROWSE_PREVIEW_BYTES = 256 };

/* Orders messages in the direction of the page: the smaller rank comes first. */
struct rank {
    int64_t time, log_offset;
};

struct body_search {
    struct slice text;                     /* p is NULL without --contains. */
    bool ignores_case;                     /* Of ASCII letters. */
    int64_t unreadable;                    /* Bodies that could not be decompressed. */
    uint8_t excerpt[BROWSE_PREVIEW_BYTES]; /* From just before the latest match. */
    size_t excerpt_bytes;
};

struct page_row;
struct filter;
struct lane;

struct browse {
    struct scan scan;
    struct slice broker_name, tags, sql; /* p is NULL if the option is absent. */
    int32_t queue_id;                    /* -1: all */
    int64_t offset;                      /* -1: none */
    int64_t from_ms, to_ms;              /* The store times that are shown, both included. */
    bool starts_at_end;
    struct cursor cursor;  /* As given; without one, it has only the direction and the time. */
    struct filter *filter; /* `sql`, compiled between page_open() and page_close(). */

    struct body_search search;
    int32_t seconds; /* If not 0, only this time limits the scan. */

    int32_t limit;
    struct page_row **rows; /* Sorted by rank. There is room for `limit`. */
    size_t row_count;
    bool is_cut; /* A matching message did not fit. */
    int64_t scanned;
    int64_t passed, remaining; /* The offsets that the cursor has moved over, and those ahead. */
    struct opening opening;
    struct founds keyed; /* What the index has found. */

    struct lane *lanes; /* One for each span of the scan. */
    struct span *chosen[SCAN_SPANS_MAX];
    size_t chosen_count;
    size_t first_span; /* Wins among equals; taken modulo the number of spans. */
    int64_t stop_mono_ms;
};

/* --- body_search.c --- */

/* Returns whether the whole body has the text. What it decompresses counts in `opening`. */
bool body_search_matches(struct body_search *search, struct opening *opening,
                         const struct message *m);

/* --- page.c --- */

/* Allocates the rows. */
void page_init(struct job *j, struct browse *b);

struct rank rank_of(const struct browse *b, const struct message *m);
bool rank_is_before(struct rank x, struct rank y);

/* Compiles the SQL92 filter for one phase: a job can be freed between any two. Errors:
 * SUBSCRIPTION_PARSE. */
err_t page_open(struct browse *b) MUST_CHECK;
void page_close(struct browse *b);

/* Returns whether the message passes the filters of time, tag, SQL92 and body. */
bool page_matches(struct browse *b, const struct message *m);

/* Returns whether a message of this rank would get a row. */
bool page_has_room(const struct browse *b, struct rank rank);

/* The message that a row stands for. */
struct row_source {
    struct span *span;
    int64_t queue_offset;
};

/* Adds a row for the latest match; there must be room. Returns the source of the row that had to
 * go, whose `span` is NULL if none had to. */
struct row_source page_add(struct job *j, struct browse *b, const struct found *f, struct rank rank,
                           struct span *span);

/* Writes the result. A cursor with p NULL is null. */
void page_report(struct job *j, const struct browse *b, struct slice cursor,
                 struct slice older_cursor, bool has_more);

/* --- queues.c, keyed.c: each continues with j->brokers, and ends the job --- */

void browse_queues(struct job *j);
void browse_by_key(struct job *j);
void browse_by_id(struct job *j);

#endif
