/* topic_reader.h: streams the records of a point in bounded portions: those of some topics in the
 * tier, then the compacted ones, then the log. Thread: the loop of the source's
 * tasks; workers decode. */
#ifndef SKYLARK_BACKUP_TOPIC_READER_H
#define SKYLARK_BACKUP_TOPIC_READER_H

#include "backup/backup.h"
#include "backup/files.h"

struct topic_reader;

/* Each function gets `ctx`. */
struct topic_reader_host {
    /* Reads the state of the point that was found. Thread: worker. */
    err_t (*read_state)(void *ctx, const struct backup_files *files);
    /* Returns whether the record belongs into the portion. Thread: worker. */
    bool (*selects)(void *ctx, const struct message *record);
    /* Ends a search or a read, in a later turn. Takes e. `records` stays until the next call. */
    void (*done)(void *ctx, err_t e, struct slice records);
    /* Runs once after topic_reader_free(), perhaps at once: no worker uses `ctx` any more. */
    void (*released)(void *ctx);
};

struct topic_reader_status {
    int64_t point, point_ms; /* Both are 0 if the search has found no point. */
    int64_t bytes, total_bytes;
};

/* With `lineage` 0, the group must have exactly one that is no copy. Errors: CONFIG. */
err_t topic_reader_new(const struct backup_source *source, int64_t lineage,
                       const struct topic_reader_host *host, void *ctx,
                       struct topic_reader **out) MUST_CHECK;
/* After it `done` does not run. */
void topic_reader_free(struct topic_reader *r);

/* Finds the point with this number, or with 0 the last one up to the time, and reads its state. */
void topic_reader_find(struct topic_reader *r, int64_t number, int64_t time_ms);
/* After a search has found a point, reads the state of a later one, which the status then shows. */
void topic_reader_peek(struct topic_reader *r, int64_t number);
/* Appends that later point's log to the found point's, and returns the offset at which it joins.
 * Returns -1 if it does not continue that log. */
int64_t topic_reader_extend(struct topic_reader *r);
/* Returns to the found point. Call it before the first portion. */
void topic_reader_end_peek(struct topic_reader *r);
/* Names the topics to read from the tier, in order, before a pass. They stay until `released`. */
void topic_reader_set_tiered(struct topic_reader *r, const struct slice *topics, size_t count);
/* Starts to read the next portion, which may be empty. Returns false at the end. */
bool topic_reader_next(struct topic_reader *r);
/* Continues at the start of the log file that has this offset, or else with the tier. */
void topic_reader_seek_log(struct topic_reader *r, int64_t log_offset);
struct topic_reader_status topic_reader_status(const struct topic_reader *r);

#endif
