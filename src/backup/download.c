#include "backup/download.h"

static void request_more(struct download *d);

static void release_slot(struct download *d, int64_t slot)
{
    err_free(bucket_take_error(&d->arrived[slot]));
    buf_done(&d->arrived[slot].memory);
    d->has_arrived[slot] = false;
}

static err_t deliver_next(struct download *d)
{
    char key[OBJECT_KEY_BYTES];
    int64_t slot = d->delivered % DOWNLOAD_WINDOW;
    backup_object_key(d->prefix, d->point, d->stream, d->delivered++, key);
    d->arrived[slot].key = key;
    err_t e = d->take(d, &d->arrived[slot]);
    d->arrived[slot].key = NULL;
    release_slot(d, slot);
    return e;
}

static void on_object(void *ctx, struct bucket_reply *reply)
{
    struct download *d = ctx;
    err_t e = NULL;
    d->arrived[reply->tag % DOWNLOAD_WINDOW] = *reply;
    d->has_arrived[reply->tag % DOWNLOAD_WINDOW] = true;
    *reply = (struct bucket_reply){0};
    while (!e && d->has_arrived[d->delivered % DOWNLOAD_WINDOW])
        e = deliver_next(d);
    if (!e) {
        request_more(d);
        return;
    }
    bucket_cancel(d->bucket);
    download_done(d);
    d->done(d, e);
}

static void request_more(struct download *d)
{
    for (; d->requested < d->end && d->requested < d->delivered + DOWNLOAD_WINDOW; d->requested++) {
        char key[OBJECT_KEY_BYTES];
        backup_object_key(d->prefix, d->point, d->stream, d->requested, key);
        bucket_start(d->bucket,
                     &(struct bucket_request){OBJECT_GET, key, .tag = d->requested, on_object, d});
    }
    if (d->delivered == d->end) d->done(d, NULL);
}

void download_start(struct download *download, enum backup_stream stream, int64_t first,
                    int64_t end)
{
    download->stream = stream;
    download->delivered = download->requested = first;
    download->end = end;
    request_more(download);
}

void download_done(struct download *download)
{
    for (int64_t slot = 0; slot < DOWNLOAD_WINDOW; slot++)
        release_slot(download, slot);
}
