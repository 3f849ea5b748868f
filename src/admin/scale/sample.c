/* Measures a group's rates from two readings of its offsets. The brokers' own rates would not do:
 * they average the last minute, and count messages when they are fetched, not when consumed. */
#include "admin/scale/scale.h"
#include "base/clamped.h"

#include "admin/topic/logical.h"

static void ask_offsets(struct job *j);

static void read_sample(struct job *j, const struct reply *r, struct scale_sample *out)
{
    struct consume_stats stats;
    if (!job_read(j, r, &consume_stats_bean, &stats)) return;
    out->taken = true;
    for (size_t i = 0; i < stats.queues.count; i++) {
        out->end_offsets += stats.queues.items[i].broker_offset;
        out->lag = clamped_plus(out->lag, consume_lag(&stats.queues.items[i]));
    }
}

static void on_logical_offsets(struct job *j)
{
    struct scale *s = j->state;
    size_t reply = 0;
    for (size_t i = 0; i < s->topics.count; i++) {
        const struct scale_topic *t = &s->topics.items[i];
        for (size_t k = 0; k < t->parts.count; k++)
            read_sample(j, j->replies.list.items[reply++], &t->parts.items[k].samples[s->step]);
    }
    if (s->step++ == 0 && s->sample_seconds)
        job_pause(j, s->sample_seconds * 1000LL, ask_offsets);
    else
        s->next(j);
}

static void on_offsets(struct job *j)
{
    logical_fold_progress(j, on_logical_offsets);
}

static void ask_offsets(struct job *j)
{
    struct scale *s = j->state;
    s->sampled_ms[s->step] = job_mono_ms(j);
    for (size_t i = 0; i < s->topics.count; i++) {
        const struct scale_topic *t = &s->topics.items[i];
        struct consume_stats_header *h = job_take(j, sizeof *h);
        *h = (struct consume_stats_header){.consumer_group = s->group, .topic = t->name};
        struct request r = {
            .code = REQUEST_GET_CONSUME_STATS, .kind = &consume_stats_kind, .header = h};
        for (size_t k = 0; k < t->parts.count; k++)
            job_ask(j, &t->parts.items[k].broker->address, &r, NULL);
    }
    job_wait(j, on_offsets);
}

void scale_sample(struct job *j, job_phase *next)
{
    struct scale *s = j->state;
    s->next = next;
    s->step = 0;
    ask_offsets(j);
}
