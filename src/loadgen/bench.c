#include "loadgen/run.h"

#include "loadgen/mqtt/command.h"
#include "os/random.h"

#include <stdlib.h>
#include <time.h>

enum { LOOK_NS = 50000000, SECOND_US = 1000000 };

err_t bench_error(struct sky_error *e)
{
    err_t ours = e ? err_new(sky_error_code(e) == SKY_INVALID ? ERR_USAGE : ERR_REFUSED, "%s", sky_error_text(e)) : NULL;
    sky_error_free(e);
    return ours;
}

bool stream_mark(struct stream_count *s, int64_t sequence)
{
    size_t at = (size_t)sequence / 8;
    uint8_t bit = (uint8_t)(1 << sequence % 8);
    while (s->seen.n <= at) buf_put_u8(&s->seen, 0);
    bool fresh = !(s->seen.p[at] & bit);
    s->seen.p[at] |= bit;
    return fresh;
}

static int64_t read_locked(struct stream_count *s, const int64_t *member)
{
    lock_take(&s->monitor.lock);
    int64_t value = *member;
    lock_give(&s->monitor.lock);
    return value;
}

static void pause_briefly(struct run *r)
{
    nanosleep(&(struct timespec){.tv_nsec = LOOK_NS}, NULL);
    report_progress(r);
}

static bool is_time_up(const struct run *r)
{
    return *r->call.interrupted || (r->options.seconds && process_mono_us() - r->begun_us >= r->options.seconds * SECOND_US);
}

static bool has_stalled(struct stream_count *s, int64_t since_us)
{
    int64_t last_us = read_locked(s, &s->last_us);
    return process_mono_us() - (last_us > since_us ? last_us : since_us) > s->run->options.patience_s * SECOND_US;
}

/* A push consumer keeps trying after a refusal, so it reports none. */
static const char *rights_hint(const struct run *r)
{
    return r->is_signed ? ", and check that the user has Sub on the topic and on --group" : "";
}

/* --- phases --- */

static struct sky_error *set_tls(struct sky_client_options *o, const struct bench_tls *tls)
{
    struct sky_error *e =
        sky_client_options_set_tls(o, tls->is_verified ? SKY_TLS_VERIFIED : SKY_TLS_UNVERIFIED);
    if (!e && tls->trusted) e = sky_client_options_set_tls_trust(o, tls->trusted);
    if (!e && tls->certificate)
        e = sky_client_options_set_tls_certificate(o, tls->certificate, tls->key, tls->key_password);
    return e;
}

static err_t open_client(struct run *r)
{
    struct bench_access access;
    err_t unusable = r->call.find_access(r->options.profile, r->options.credentials, &access);
    if (unusable) return unusable;
    const char *namesrv = r->options.namesrv ? r->options.namesrv : access.namesrv;
    if (!namesrv) namesrv = r->call.namesrv;
    struct sky_client_options *o = sky_client_options_new();
    struct sky_error *e = sky_client_options_set_name_servers(o, namesrv && *namesrv ? namesrv : "127.0.0.1:9876");
    r->is_signed = *access.access_key;
    if (!e && r->is_signed)
        e = sky_client_options_set_credentials(o, access.access_key, access.secret_key, NULL);
    if (!e && access.tls.is_on) e = set_tls(o, &access.tls);
    if (!e) e = sky_client_open(o, &r->client);
    sky_client_options_free(o);
    return bench_error(e);
}

/* The clock starts when the consumer has reached the end of every queue: its start is not latency. */
static err_t catch_up(struct run *r)
{
    struct stream_count *s = &r->streams[STREAM_DELIVERED];
    int64_t probes;
    err_t e = sender_probe(r, &probes);
    if (!e) e = receiver_open(r, STREAM_DELIVERED);
    for (int64_t since_us = process_mono_us(); !e && !*r->call.interrupted && read_locked(s, &s->probes) < probes;
         pause_briefly(r))
        if (has_stalled(s, since_us))
            e = err_new(ERR_REFUSED, "the first messages did not arrive; see 'skylark admin why group'%s",
                        rights_hint(r));
    return e;
}

static err_t send_all(struct run *r)
{
    struct thread *sender;
    err_t e = thread_start("bench", sender_run, r, &sender);
    if (e) return e;
    for (; !r->sender_done; pause_briefly(r)) r->stopping = is_time_up(r);
    thread_join(sender);
    return NULL;
}

/* Acknowledged and not delivered. The sender has ended. */
static int64_t count_missing(struct run *r)
{
    const struct buf *sent = &r->streams[STREAM_SENT].seen;
    struct stream_count *s = &r->streams[STREAM_DELIVERED];
    int64_t missing = 0;
    lock_take(&s->monitor.lock);
    for (size_t i = 0; i < sent->n; i++) missing += __builtin_popcount(sent->p[i] & ~(i < s->seen.n ? s->seen.p[i] : 0u));
    lock_give(&s->monitor.lock);
    return missing;
}

static void await_deliveries(struct run *r)
{
    int64_t since_us = process_mono_us();
    while ((r->missing = count_missing(r)) && !has_stalled(&r->streams[STREAM_DELIVERED], since_us)) pause_briefly(r);
}

static err_t consume_all(struct run *r)
{
    struct stream_count *s = &r->streams[STREAM_CONSUMED];
    struct sky_push_consumer_statistics has = {.size = sizeof has};
    for (; !r->missing && !is_time_up(r); pause_briefly(r)) {
        int64_t left = r->options.count - read_locked(s, &s->messages);
        if (r->options.count && left <= 0) break;
        if (r->options.count && has_stalled(s, r->begun_us)) r->missing = left;
    }
    err_t e = bench_error(sky_push_consumer_get_statistics(s->consumer, &has));
    if (e || has.queues || has.pulled) return e;
    return err_new(ERR_REFUSED, "no queue was assigned; see 'skylark admin topic describe %s'%s",
                   r->options.topic, rights_hint(r));
}

/* An existing topic keeps its queues, and a broker limits those of a topic that it creates. */
static void note_other_queue_count(struct run *r)
{
    struct sky_pull_consumer_options *o = sky_pull_consumer_options_new("skylark_bench");
    struct sky_pull_consumer *consumer = NULL;
    struct sky_queues *queues = NULL;
    size_t count = 0;
    struct sky_error *e = sky_pull_consumer_open(r->client, o, &consumer);
    if (!e) e = sky_pull_consumer_queues(consumer, r->options.topic, &queues);
    if (!e) sky_queues_items(queues, &count);
    if (count && count != (size_t)r->options.queues)
        fprintf(r->call.progress, "note: topic %s has %zu queues, not the %lld of --queues; see 'skylark admin topic resize'\n",
                r->options.topic, count, (long long)r->options.queues);
    sky_error_free(e); /* The results stand without the note. */
    sky_queues_free(queues);
    sky_pull_consumer_free(consumer);
    sky_pull_consumer_options_free(o);
}

static err_t measure(struct run *r)
{
    enum bench_mode mode = r->options.mode;
    bool delivers = mode == BENCH_E2E || mode == BENCH_MIXED;
    r->begun_us = r->shown_us = process_mono_us();
    err_t e = open_client(r);
    if (!e && mode != BENCH_CONSUME) e = sender_open(r);
    if (!e && delivers) e = catch_up(r);
    clock_t cpu_before = clock();
    r->begun_us = r->shown_us = process_mono_us();
    if (!e && (mode == BENCH_CONSUME || mode == BENCH_MIXED)) e = receiver_open(r, STREAM_CONSUMED);
    if (!e) e = mode == BENCH_CONSUME ? consume_all(r) : send_all(r);
    if (!e && delivers) await_deliveries(r);
    for (int i = 0; i < STREAMS; i++) sky_push_consumer_free(r->streams[i].consumer);
    r->took_us = process_mono_us() - r->begun_us;
    r->cpu_us = clock() - cpu_before; /* POSIX: a tick is a microsecond */
    if (!e && r->options.queues) note_other_queue_count(r);
    sky_producer_free(r->producer);
    sky_client_free(r->client);
    return e;
}

static err_t run_and_report(struct run *r)
{
    err_t e = measure(r);
    if (r->call.terminal && !r->options.quiet) fputs("\r\033[K", r->call.progress);
    if (e) return e;
    report_results(r);
    if (r->first_failure)
        return err_in(r->first_failure,
            "%lld messages failed; first error", (long long)r->streams[STREAM_SENT].failed);
    if (r->missing && r->options.mode == BENCH_CONSUME)
        return err_new(ERR_REFUSED, "%lld messages of --count did not arrive; the topic may have fewer, or the consumer group has read them before",
                       (long long)r->missing);
    return r->missing ? err_new(ERR_REFUSED, "%lld messages did not arrive", (long long)r->missing) : NULL;
}

err_t bench_command(const struct bench_call *call, int argc, char **argv)
{
    if (argc > 1 && !strcmp(argv[1], "mqtt")) return mqtt_bench_command(call, argc - 2, argv + 2);
    struct run *r = must_zero(sizeof *r);
    r->call = *call;
    r->id = random_seed();
    for (int i = 0; i < STREAMS; i++) monitor_init(&r->streams[i].monitor);
    err_t e = bench_options_read(argc, argv, &r->options);
    if (!e && r->options.help) bench_help(call->out);
    else if (!e) e = run_and_report(r);
    for (int i = 0; i < STREAMS; i++) {
        monitor_done(&r->streams[i].monitor);
        buf_done(&r->streams[i].seen);
    }
    free(r);
    return e;
}
