/* job.h: a series of steps of the tier, each after one request, one piece of work or one pause.
 *
 * A failed request is repeated with backoff, so a step sees only its result. Once the store is
 * closed no step runs, so a job keeps all that it owns in the tier. Thread: the store's loop.
 */
#ifndef SKYLARK_STORE_TIER_JOB_H
#define SKYLARK_STORE_TIER_JOB_H

#include "object_store/object_store.h"

struct tier;

typedef void tier_step(struct tier *t);
/* Thread: worker. */
typedef err_t tier_work(struct tier *t);

struct tier_job {
    struct tier *tier;
    struct object_call call;      /* The caller sets its key. */
    char after[OBJECT_KEY_BYTES]; /* For a listing. Empty: from the start. */
    err_t e;                      /* Of the work, or NOT_FOUND of a GET. The job owns it. */
    char *error;                  /* Why the job makes no progress, or NULL. */
    int64_t error_since_ms;

    struct work work;
    struct timer timer;
    tier_work *run;
    tier_step *next;
    bool is_running; /* A request or work. */
    bool repeats;    /* The timer starts the request again. */
    int64_t pause_ms, logged_ms;
};

void tier_job_init(struct tier_job *job, struct tier *t);
void tier_job_done(struct tier_job *job);

/* A GET of a whole object, a DELETE, or a LIST of objects. */
void tier_job_request(struct tier_job *job, enum object_method method, tier_step *next);
void tier_job_list_folders(struct tier_job *job, tier_step *next);
/* Never replaces an object. Borrows the body. */
void tier_job_put(struct tier_job *job, const struct buf *body, tier_step *next);
/* Downloads an object, and if it exists runs `open` on it. */
void tier_job_load(struct tier_job *job, tier_work *open, tier_step *next);
void tier_job_work(struct tier_job *job, tier_work *run, tier_step *next);
/* Also releases the last download. */
void tier_job_pause(struct tier_job *job, int64_t pause_ms, tier_step *next);
/* Reports the text, unless it is NULL, and goes on after a backoff. */
void tier_job_retry(struct tier_job *job, const char *error, tier_step *next);
/* Ends the report and the backoff. */
void tier_job_succeed(struct tier_job *job);
/* Returns the keys of a listing one by one, and then NULL. Each becomes `after`. */
const char *tier_job_next_key(struct tier_job *job, const struct buf *listing, size_t *at);

#endif
