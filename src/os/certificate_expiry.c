#include "os/certificate_expiry.h"

#include <pthread.h>
#include <stdlib.h>

struct loaded {
    struct loaded *next;
    const char *path;
    int64_t end_ms[CERTIFICATE_AUTHORITY + 1]; /* By use. */
};

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct loaded *all;

static struct loaded **find_link(const char *path)
{
    struct loaded **link = &all;
    while (*link && (*link)->path != path)
        link = &(*link)->next;
    return link;
}

void certificate_expiry_put(const char *path, enum certificate_use use, int64_t end_ms)
{
    pthread_mutex_lock(&lock);
    struct loaded **link = find_link(path);
    if (!*link) *link = must_zero(sizeof **link);
    (*link)->path = path;
    (*link)->end_ms[use] = end_ms;
    pthread_mutex_unlock(&lock);
}

void certificate_expiry_remove(const char *path)
{
    pthread_mutex_lock(&lock);
    struct loaded **link = find_link(path), *found = *link;
    if (found) *link = found->next;
    pthread_mutex_unlock(&lock);
    free(found);
}

int64_t certificate_expiry_first(enum certificate_use use, struct buf *out_path)
{
    pthread_mutex_lock(&lock);
    const struct loaded *first = NULL;
    for (const struct loaded *other = all; other; other = other->next) {
        if (other->end_ms[use] && (!first || other->end_ms[use] < first->end_ms[use]))
            first = other;
    }
    int64_t end_ms = first ? first->end_ms[use] : 0;
    if (first) buf_put_text(out_path, first->path);
    pthread_mutex_unlock(&lock);
    return end_ms;
}

void certificate_expiry_put_metrics(struct metric_page *page, const struct metrics *metrics)
{
    static const char *const names[] = {"own", "authority"};
    struct buf paths = BUF_EMPTY;
    for (enum certificate_use use = CERTIFICATE_OWN; use <= CERTIFICATE_AUTHORITY; use++) {
        int64_t end_ms = certificate_expiry_first(use, &paths);
        struct slice name = slice_text(names[use]);
        if (end_ms)
            metric_page_put_for(page, metrics, METRIC_CERTIFICATE_END, &name, end_ms / 1000);
    }
    buf_done(&paths);
}
