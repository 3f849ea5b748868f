/* download.h: reads a range of a stream, several objects at a time, and delivers them in order.
 * Thread: the bucket's loop. */
#ifndef SKYLARK_BACKUP_DOWNLOAD_H
#define SKYLARK_BACKUP_DOWNLOAD_H

#include "backup/bucket.h"

enum { DOWNLOAD_WINDOW = 8 };

/* Embedded in its owner, who sets the first five members. */
struct download {
    struct bucket *bucket;
    const char *prefix;
    const struct backup_point *point;
    /* The reply's tag is the object's number. An error ends the download. */
    err_t (*take)(struct download *download, struct bucket_reply *reply);
    /* Takes e, after which all requests of the bucket are cancelled. */
    void (*done)(struct download *download, err_t e);

    enum backup_stream stream;
    int64_t delivered, requested, end;
    struct bucket_reply arrived[DOWNLOAD_WINDOW];
    bool has_arrived[DOWNLOAD_WINDOW];
};

/* Reads the objects [first, end). If there are none, `done` runs at once. */
void download_start(struct download *download, enum backup_stream stream, int64_t first,
                    int64_t end);
/* Releases what has arrived and was not delivered. */
void download_done(struct download *download);

#endif
