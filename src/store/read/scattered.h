/* scattered.h - records of one read that lie far apart in the commit log.
 * Among many queues, the read-ahead behind one record does not reach the queue's next one. A read
 * that stops at a cold record lists those that it wanted next, and one job fetches them all. */
#ifndef SKYLARK_STORE_SCATTERED_H
#define SKYLARK_STORE_SCATTERED_H

#include "store/log/mapped_file.h"

enum { SCATTERED_MAX = 63 };

struct scattered_record {
    struct mapped_file *file; /* pinned */
    int64_t at;
    size_t bytes;
};

struct scattered {
    size_t count;
    struct scattered_record record[SCATTERED_MAX];
};

/* Does nothing if the list is full. */
void scattered_add(struct scattered *list, struct mapped_file *file, int64_t at, size_t bytes);
void scattered_clear(struct scattered *list);

/* Reads the records that are not in memory, each with up to `ahead` bytes behind it, and returns
 * the bytes that it asked the disk for. Errors are left to the read that needs the record.
 * Runs on a worker. */
size_t scattered_fetch(const struct scattered *list, size_t ahead);

#endif
