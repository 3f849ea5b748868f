/* Deletes the objects that no kept point needs, and finds the points that may go next. */
#include "backup/writer_state.h"

#include "store/clock_step.h"

enum { DELETIONS_MAX = 8, ROUNDS_PER_RESERVED_TIME = 24, SWEEPS_PER_FULL_SWEEP = 48 };

static void list_more(struct backup_writer *w, const char *after);
static void delete_more(struct backup_writer *w);

void expiry_done(struct expiry *expiry)
{
    backup_point_done(&expiry->view);
    backup_point_done(&expiry->search.found);
    backup_point_done(&expiry->oldest);
    buf_done(&expiry->listing);
}

static void on_searched(struct point_search *search, err_t e)
{
    struct expiry *x = LIST_OWNER(search, struct expiry, search);
    err_drop(e, "the next round searches again");
    /* Points that were deleted during a stall must expire with the next commit. */
    if (search->found.number || x->oldest.number > x->view.oldest)
        backup_point_copy(&x->oldest, &search->found);
    backup_point_done(&search->found);
    x->is_running = false;
}

static int64_t reserved_ms(const struct backup_writer *w)
{
    int64_t ms = w->options.host->reserved_ms(w->options.ctx);
    return ms > BACKUP_RESERVED_MIN_MS ? ms : BACKUP_RESERVED_MIN_MS;
}

static bool is_search_due(const struct backup_writer *w)
{
    int64_t last_ms = w->session.expiry.searched_ms;
    return !last_ms ||
           tasks_mono_ms(w->tasks) - last_ms >= reserved_ms(w) / ROUNDS_PER_RESERVED_TIME;
}

/* The last point before the reserved time stays, because it is the state at that time. */
static void search_oldest(struct backup_writer *w)
{
    struct expiry *x = &w->session.expiry;
    x->is_running = false;
    if (!is_search_due(w)) return;
    x->searched_ms = tasks_mono_ms(w->tasks);
    x->search = (struct point_search){
        .done = on_searched,
        .bucket = w->bucket,
        .prefix = w->session.prefix,
        .low = x->view.oldest + 1,
        .high = x->view.number,
        .time_ms = tasks_wall_ms(w->tasks) - reserved_ms(w),
    };
    if (x->search.time_ms < store_clock_stepped_ms(w->store)) return;
    x->is_running = x->search.low <= x->search.high && x->view.oldest_ms <= x->search.time_ms;
    if (x->is_running) point_search_start(&x->search);
}

static void on_deleted(void *ctx, struct bucket_reply *reply)
{
    struct backup_writer *w = ctx;
    (void)reply;
    w->session.expiry.deletions--;
    delete_more(w);
}

/* Expired data lies at the start of a listing. Only earlier writers leave garbage elsewhere, so
 * most sweeps stop at the first page that ends with a needed object. */
static bool wants_next_page(const struct session *s)
{
    const struct expiry *x = &s->expiry;
    if (!x->has_more || !x->last_key) return false;
    if (x->stream == BACKUP_POINTS || x->sweeps % SWEEPS_PER_FULL_SWEEP == 2) return true;
    return backup_is_garbage(s->prefix, &x->view, x->stream, x->last_key);
}

static void delete_more(struct backup_writer *w)
{
    struct expiry *x = &w->session.expiry;
    for (const char *key; x->deletions < DELETIONS_MAX && (key = bucket_next_key(&x->rest));) {
        x->last_key = key;
        if (!backup_is_garbage(w->session.prefix, &x->view, x->stream, key)) continue;
        x->deletions++;
        bucket_start(w->bucket,
                     &(struct bucket_request){OBJECT_DELETE, key, .done = on_deleted, w});
    }
    if (x->deletions) return;
    if (wants_next_page(&w->session)) {
        list_more(w, x->last_key);
    } else if (x->stream > 0) {
        x->stream--;
        list_more(w, NULL);
    } else {
        search_oldest(w);
    }
    buf_done(&x->listing);
}

static void on_listed(void *ctx, struct bucket_reply *reply)
{
    struct backup_writer *w = ctx;
    struct expiry *x = &w->session.expiry;
    x->listing = reply->memory;
    reply->memory = BUF_EMPTY;
    x->rest = reply->bytes;
    x->has_more = reply->has_more;
    x->last_key = NULL;
    delete_more(w);
}

static void list_more(struct backup_writer *w, const char *after)
{
    char key[OBJECT_KEY_BYTES];
    backup_directory_key(w->session.prefix, w->session.expiry.stream, key);
    bucket_start(w->bucket,
                 &(struct bucket_request){OBJECT_LIST, key, after, .done = on_listed, w});
}

void expiry_start(struct backup_writer *w)
{
    struct expiry *x = &w->session.expiry;
    if (x->is_running || w->is_expiry_paused || (!x->wants_sweep && !is_search_due(w))) return;
    x->is_running = true;
    x->wants_sweep = false;
    x->sweeps++;
    backup_point_copy(&x->view, &w->session.newest);
    x->stream = BACKUP_POINTS; /* They go before their data. */
    list_more(w, NULL);
}

void expiry_set_oldest(struct backup_point *point, const struct backup_point *oldest)
{
    point->oldest = oldest->number;
    point->oldest_ms = oldest->time_ms;
    point->oldest_tier = oldest->tier;
    for (int i = 0; i < BACKUP_STREAMS; i++)
        point->streams[i].kept = oldest->streams[i].first;
}

/* --- a full bucket --- */

/* One listing may succeed at the end of an outage. After two, it is the uploads that are refused.
 */
static void on_stall_checked(void *ctx, struct bucket_reply *reply)
{
    struct backup_writer *w = ctx;
    struct session *s = &w->session;
    struct expiry *x = &s->expiry;
    x->is_running = false;
    if (!x->stall_check_ms) return;
    x->stall_check_ms = tasks_mono_ms(w->tasks) + BACKUP_CHECK_MS;
    if (bucket_newest_point(reply->bytes) != s->newest.number) return; /* BK3 */
    if (!x->stall_checks++ || w->is_expiry_paused || health_is_auditing(w)) return;
    if (x->oldest.number > s->newest.oldest) {
        expiry_set_oldest(&s->newest, &x->oldest);
        if (s->phase == PHASE_UPLOADING && s->has_news) expiry_set_oldest(&s->next, &x->oldest);
        x->wants_sweep = true;
    }
    writer_pin_tier(w);
    expiry_start(w);
}

void expiry_watch_stall(struct backup_writer *w)
{
    struct session *s = &w->session;
    struct expiry *x = &s->expiry;
    int64_t now_ms = tasks_mono_ms(w->tasks);
    bool is_owner = s->phase >= PHASE_IDLE && s->newest.number && s->newest.owner == s->next.owner;
    if (!is_owner || !bucket_problem(w->bucket) || w->options.host->refusal(w->options.ctx)) {
        x->stall_check_ms = x->stall_checks = 0;
        return;
    }
    if (!x->stall_check_ms) x->stall_check_ms = now_ms + BACKUP_CHECK_MS;
    if (x->is_running || now_ms < x->stall_check_ms) return;
    char key[OBJECT_KEY_BYTES];
    x->is_running = true;
    backup_directory_key(s->prefix, BACKUP_POINTS, key);
    bucket_start(w->bucket,
                 &(struct bucket_request){OBJECT_LIST, key, .done = on_stall_checked, w});
}
