#include "admin/summary/listing.h"

struct asked_row {
    struct listing *listing;
    size_t row;
    size_t answers;
};

/* An older Skylark broker leaves the requests that it does not know to Super users. */
bool reply_is_unsupported(const struct reply *reply)
{
    return reply->code == ERR_NOT_SUPPORTED ||
           (reply->code && admin_classify_refusal(reply->text) == ADMIN_REFUSAL_SUPER);
}

bool reply_peek(struct job *job, const struct reply *reply, const struct bean *bean, void *out)
{
    if (reply->code) return false;
    err_t error = bean_decode(bean, reply->body, job_arena(job), "answer", out);
    bool is_good = !error;
    err_free(error); /* The caller reports the value as unknown. */
    return is_good;
}

/* Turns an answer that cannot be read into a failed one. Takes the error, which may be NULL. */
static void fail_listing(struct job *job, struct listing *listing, err_t error)
{
    if (!error) return;
    *listing = (struct listing){.reply = listing->reply};
    listing->reply->code = err_code(error);
    listing->reply->text = job_copy(job, slice_text(err_text(error)));
    err_free(error);
}

/* --- name by name --- */

static void take_wave(struct job *job);

static void ask_wave(struct job *job)
{
    struct listings *all = job->state;
    size_t asked = 0;
    while (asked < LISTING_WAVE && all->next_listing < all->list.count) {
        struct listing *listing = &all->list.items[all->next_listing];
        bool is_silent = listing->partial && listing->partial->silent;
        if (is_silent || all->next_row == all->row_counts[all->next_listing]) {
            all->next_listing++;
            all->next_row = 0;
            continue;
        }
        struct asked_row *tag = job_take(job, sizeof *tag);
        *tag = (struct asked_row){listing, all->next_row++, 0};
        all->kind.ask_row(job, listing, tag->row, tag);
        asked++;
    }
    if (asked) {
        job_wait(job, take_wave);
        return;
    }
    job->state = all->state;
    all->next(job);
}

static void take_wave(struct job *job)
{
    const struct listings *all = job->state;
    for (size_t i = 0; i < job->replies.list.count; i++) {
        struct reply *reply = job->replies.list.items[i];
        struct asked_row *tag = (struct asked_row *)reply->tag;
        if (all->kind.take_row(job, tag->listing, tag->row, tag->answers++, reply)) continue;
        if (!reply->code) reply->text = SLICE("invalid response");
        if (!tag->listing->partial || reply->silent) tag->listing->partial = reply;
    }
    ask_wave(job);
}

static void read_names(struct job *job)
{
    struct listings *all = job->state;
    for (size_t i = 0; i < job->replies.list.count; i++) {
        struct listing *listing = (struct listing *)job->replies.list.items[i]->tag;
        size_t count = 0;
        listing->reply = job->replies.list.items[i];
        if (listing->reply->code) continue;
        fail_listing(job, listing, all->kind.read_names(job, all, listing, &count));
        if (count <= all->by_name_max) all->row_counts[listing - all->list.items] = count;
    }
}

static void take_names(struct job *job)
{
    job_compute(job, read_names, ask_wave);
}

/* --- all at once --- */

static void read_summaries(struct job *job)
{
    struct listings *all = job->state;
    all->list.count = job->replies.list.count;
    for (size_t i = 0; i < all->list.count; i++) {
        struct listing *listing = &all->list.items[i];
        listing->reply = job->replies.list.items[i];
        if (listing->reply->code) continue;
        fail_listing(job, listing, all->kind.read_summaries(job, listing));
    }
}

static void ask_names(struct job *job)
{
    struct listings *all = job->state;
    for (size_t i = 0; i < all->list.count; i++) {
        struct listing *listing = &all->list.items[i];
        if (reply_is_unsupported(listing->reply))
            job_ask(job, &listing->reply->broker, &all->kind.names, listing);
    }
    job_wait(job, take_names);
}

static void take_summaries(struct job *job)
{
    job_compute(job, read_summaries, ask_names);
}

static void begin_listings(struct job *job, const struct listing_kind *kind, struct listings *out,
                           job_phase *next)
{
    *out = (struct listings){.kind = *kind, .state = job->state, .next = next};
    out->list.items = job_take(job, (job->brokers.list.count + 1) * sizeof *out->list.items);
    out->row_counts = job_take(job, (job->brokers.list.count + 1) * sizeof *out->row_counts);
    job->state = out;
}

void listings_ask_named(struct job *job, const struct listing_kind *kind,
                        const struct group_summaries *rows, struct listings *out, job_phase *next)
{
    size_t bytes = rows->rows.count * sizeof *rows->rows.items;
    begin_listings(job, kind, out, next);
    for (; out->list.count < job->brokers.list.count; out->list.count++) {
        struct listing *listing = &out->list.items[out->list.count];
        listing->reply = job_take(job, sizeof *listing->reply);
        listing->reply->broker = job->brokers.list.items[out->list.count].broker;
        listing->groups.rows.items = memcpy(job_take(job, bytes + 1), rows->rows.items, bytes);
        out->row_counts[out->list.count] = listing->groups.rows.count = rows->rows.count;
    }
    ask_wave(job);
}

void listings_ask(struct job *job, const struct listing_kind *kind, size_t by_name_max,
                  struct listings *out, job_phase *next)
{
    begin_listings(job, kind, out, next);
    out->by_name_max = by_name_max;
    /* A silent broker must leave time for the further requests to the others. */
    if (job->brokers.list.count > 1) out->kind.summaries.timeout_ms = job_probe_timeout_ms(job);
    for (size_t i = 0; i < job->brokers.list.count; i++) {
        const struct member *member = &job->brokers.list.items[i];
        if (!member->id) job_ask(job, &member->broker, &out->kind.summaries, NULL);
    }
    job_wait(job, take_summaries);
}

/* --- the end --- */

void listings_note_failures(struct job *job, const struct listings *all)
{
    for (size_t i = 0; i < all->list.count; i++) {
        const struct listing *listing = &all->list.items[i];
        if (job_good(job, listing->reply) && listing->partial) {
            job_note_failure(job, listing->partial, listing->partial->text);
        }
    }
}

void listing_note_hidden(struct job *job, const struct listing *listing, int64_t count,
                         const char *what)
{
    if (count <= 0) return;
    job_note_failure(
        job, listing->reply,
        job_text(job, "this user lacks the right Get for %lld %s", (long long)count, what));
}

void listings_end(struct job *job, const struct listings *all)
{
    struct replies replies = {.list.count = all->list.count};
    replies.list.items = job_take(job, (all->list.count + 1) * sizeof(struct reply *));
    for (size_t i = 0; i < all->list.count; i++) {
        replies.list.items[i] = all->list.items[i].reply;
    }
    job_end_with(job, &replies);
}

void listings_end_with_state(struct job *job)
{
    listings_end(job, job->state);
}
