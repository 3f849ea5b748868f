/* cold.h - what a reader needs and is not in memory: noticed before it is touched, and fetched by a worker.
 * Why      the loop must not wait for a disk: neither in a read call, nor in a page fault while it looks at a map
 * Shape    a reading function of the store that meets such bytes gives up, and `met` says where it stood; whoever asked lets them be
 *          fetched and asks again. What was met first is what counts.
 * Ahead    a reader that goes on where the last fetch ended gets twice as much the next time, up to AHEAD_MAX; while the loop is busy, what such
 *          readers get can be bounded (past_share.h)
 * Threads  loop; a job runs on a worker and touches nothing but itself
 * Owns     the pin of the file in which bytes were met */
#ifndef SKYLARK_STORE_COLD_H
#define SKYLARK_STORE_COLD_H

#include "base/list.h"
#include "store/log/mapped_file.h"
#include "store/read/past_share.h"
#include "store/read/residency.h"
#include "store/read/scattered.h"
#include "store/store.h"

enum { STREAMS_MAX = 16, KNOWN_MAX = 64 };
enum { NEAR_BYTES = 64 << 10 };     /* Records that are further apart, as among many queues, are worth cold_check_together(). */
enum { READ_TRIES = 3 };            /* a second apart; then bytes that the disk does not give count as damaged */

/* Where a reader stood: in a mapped file (of the log, of a compaction log), or else in a file of a queue. */
struct cold_place {
    struct mapped_file *file;       /* mapped, pinned; NULL: `path` */
    struct damage *damage;          /* of the mapped file: where bytes are noted that the disk does not give */
    char path[PATH_BYTES];
    int64_t at;                     /* as the file's positions count; of `path`: its byte */
    size_t bytes;
};

/* One who reads on and on. */
struct cold_stream {
    const struct mapped_file *file;
    int64_t end;                    /* position up to which it was asked for */
    size_t ahead;                   /* doubles while he goes on; who is no further from `end` is he */
};

struct cold {
    struct tasks *tasks;
    struct fs *fs;
    bool waits;                     /* the disk is waited for: while the store is opened */
    bool queue_waits;               /* … while a queue is read that could not be fetched */
    bool met;
    bool met_gap;                   /* and it was no place, but entries that are being made again (mend.h) */
    bool met_tier;                  /* or something that `reader` has to fetch */
    struct tier_reader *reader;     /* NULL: the tier has not been read yet */
    struct cold_place place;
    struct scattered further;       /* records that the same read wants behind `place` */
    struct slice known[KNOWN_MAX];  /* Records of the current read that are in the page cache. */
    size_t known_count, known_next;
    struct past_share share;
    struct timer timer;             /* the next look, while somebody waits for his share */
    struct list waiting;            /* jobs that are still to be given away */
    struct list parked;             /* of those who met a gap: no worker gets them */
    struct list failed;             /* jobs that are tried again … */
    struct timer again_timer;       /* … then */
    struct list running;
    size_t running_count;
    struct cold_stream stream[STREAMS_MAX];
    size_t next_stream;
    void (*ended)(void *ctx);       /* a job is over */
    void *ctx;
    struct residency residency;
};

void cold_init(struct cold *c, struct fs *fs, struct tasks *tasks, void (*ended)(void *ctx), void *ctx);
/* Whether the bytes of a mapped file can be looked at; if not they are what was met. `end`: see residency_check(). Should the disk not
 * give them, `damage` has their place then; ask it first. */
bool cold_is_warm(struct cold *c, struct mapped_file *f, int64_t at, int64_t bytes, int64_t end, struct damage *damage);
/* Checks up to KNOWN_MAX records together, in the order in which cold_is_warm() will be asked for
 * them. The result replaces the previous one; a read ends by clearing it with a count of 0. */
void cold_check_together(struct cold *c, const struct scattered_record *records, size_t count);
/* The read that stopped at a cold record also wants this one, which lies behind it. It is fetched by
 * the same job, unless it is near enough for read-ahead. */
void cold_want_also(struct cold *c, struct mapped_file *f, int64_t at, int64_t bytes);
/* A file of a queue has to be read from this byte on, or opened. */
void cold_meet_queue(struct cold *c, const char *path, int64_t at);
/* Who asks for this to be fetched waits until cold_mended(). */
void cold_meet_gap(struct cold *c);
void cold_mended(struct cold *c);
/* The tier's reader has met something, and knows what. */
static inline void cold_meet_tier(struct cold *c) { c->met = c->met_tier = true; }
/* As cold_fetch(), for that reader. The job waits for cold_finish(), unless cold_cancel() frees it and calls `cancelled`. */
struct cold_job *cold_park(struct cold *c, struct store_fetch *f, void (*cancelled)(void *ctx), void *ctx);
/* Ends the fetch of a parked job, and frees the job. `error` may be NULL. */
void cold_finish(struct cold_job *job, const char *error);
/* What was met does not matter. */
void cold_forget(struct cold *c);
/* The turn is over. `written`: where the log ends. */
void cold_turn_ended(struct cold *c, int64_t written);

/* Lets what was met be fetched; then f->done. */
void cold_fetch(struct cold *c, struct store_fetch *f);
/* f->done will not run. */
void cold_cancel(struct store_fetch *f);
/* f->done runs now for all who wait; jobs may still be running. */
void cold_end(struct cold *c);
static inline bool cold_is_idle(const struct cold *c) { return !c->running_count; }

#endif
