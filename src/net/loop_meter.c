#include "net/loop_meter.h"

#include "base/list.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>

enum { NS_PER_US = 1000, PERIODS = 6 };
static const int64_t period_ns = LOOP_METER_WINDOW_S * INT64_C(1000000000) / PERIODS;

/* The busy time of the iterations that ended in one period of the monotonic clock. */
struct period {
    _Atomic int64_t number, busy_ns;
    _Atomic int64_t cpu_clock_ns; /* At its start, if the loop was mostly busy before; else 0. */
};

/* Only the loop writes. A reader may see an iteration in the sum and not yet in its bucket. */
struct durations {
    _Atomic int64_t sum_ns;
    _Atomic int64_t buckets[METRIC_BUCKETS_MAX];
};

struct loop_meter {
    struct list_node node;
    char *name;
    loop_meter_clock *read_clock;
    bool is_busy;
    int64_t began_ns;
    int64_t cpu_clock_ns; /* Its last reading. */
    int64_t busy_ns;      /* Since that reading. */
    struct durations delay, cpu;
    struct period periods[PERIODS + 1]; /* The window, and the period that has not ended. */
};

static bool is_enabled;
static pthread_mutex_t meters_lock = PTHREAD_MUTEX_INITIALIZER;
static struct list meters = {{&meters.head, &meters.head}};

struct loop_meter *loop_meter_new(const char *name, loop_meter_clock *read_clock)
{
    struct loop_meter *meter = must_zero(sizeof *meter);
    meter->name = must_strdup(name);
    meter->read_clock = read_clock;
    pthread_mutex_lock(&meters_lock);
    list_add(&meters, &meter->node);
    pthread_mutex_unlock(&meters_lock);
    return meter;
}

void loop_meter_free(struct loop_meter *meter)
{
    if (!meter) return;
    pthread_mutex_lock(&meters_lock);
    list_remove(&meter->node);
    pthread_mutex_unlock(&meters_lock);
    free(meter->name);
    free(meter);
}

void loop_meters_enable(void)
{
    is_enabled = true;
}

void loop_meter_begin(struct loop_meter *meter)
{
    if (!meter || meter->is_busy) return;
    meter->is_busy = true;
    meter->began_ns = meter->read_clock(CLOCK_MONOTONIC);
}

/* With one writer, this needs no locked instruction. */
static void add(_Atomic int64_t *total, int64_t amount)
{
    int64_t sum = atomic_load_explicit(total, memory_order_relaxed) + amount;
    atomic_store_explicit(total, sum, memory_order_relaxed);
}

static void observe(struct durations *durations, enum metric which, int64_t ns)
{
    add(&durations->sum_ns, ns);
    add(&durations->buckets[metric_bucket(which, ns / NS_PER_US)], 1);
}

/* An iteration has used no more CPU time than it lasted, or than was used since the last reading.
 */
static int64_t bound_cpu_ns(struct loop_meter *meter, int64_t duration_ns)
{
    meter->busy_ns += duration_ns;
    if (meter->busy_ns < LOOP_METER_STEP_NS) return duration_ns;
    int64_t used_ns = meter->read_clock(CLOCK_THREAD_CPUTIME_ID) - meter->cpu_clock_ns;
    meter->cpu_clock_ns += used_ns;
    meter->busy_ns = 0;
    return used_ns < duration_ns ? used_ns : duration_ns;
}

static void add_to_period(struct loop_meter *meter, int64_t now_ns, int64_t duration_ns)
{
    int64_t number = now_ns / period_ns;
    struct period *period = &meter->periods[number % (PERIODS + 1)];
    if (period->number != number) {
        const struct period *last = &meter->periods[(number + PERIODS) % (PERIODS + 1)];
        bool was_busy = last->number == number - 1 && last->busy_ns >= period_ns / 2;
        period->cpu_clock_ns = was_busy ? meter->read_clock(CLOCK_THREAD_CPUTIME_ID) : 0;
        period->busy_ns = 0;
        period->number = number;
    }
    add(&period->busy_ns, duration_ns);
}

static int64_t busy_percent(const struct loop_meter *meter)
{
    int64_t current = meter->read_clock(CLOCK_MONOTONIC) / period_ns, busy_ns = 0;
    for (size_t i = 0; i <= PERIODS; i++) {
        int64_t age = current - meter->periods[i].number;
        if (age >= 1 && age <= PERIODS) busy_ns += meter->periods[i].busy_ns;
    }
    int64_t percent = 100 * busy_ns / (PERIODS * period_ns);
    return percent < 100 ? percent : 100; /* An iteration may have begun before the window. */
}

/* From the first to the last reading of the CPU clock in the window. */
static int64_t cpu_percent(const struct loop_meter *meter)
{
    int64_t current = meter->read_clock(CLOCK_MONOTONIC) / period_ns;
    int64_t first = -1, first_ns = 0, percent = 0;
    for (int64_t number = current > PERIODS ? current - PERIODS : 0; number <= current; number++) {
        const struct period *period = &meter->periods[number % (PERIODS + 1)];
        int64_t cpu_ns = period->cpu_clock_ns;
        if (period->number != number || !cpu_ns) continue;
        if (first >= 0) {
            percent = 100 * (cpu_ns - first_ns) / ((number - first) * period_ns);
        } else {
            first = number;
            first_ns = cpu_ns;
        }
    }
    return percent < 100 ? percent : 100;
}

static int64_t highest_percent(const char *name, int64_t (*percent_of)(const struct loop_meter *))
{
    int64_t most = 0;
    size_t length = strlen(name);
    pthread_mutex_lock(&meters_lock);
    LIST_EACH(&meters, node) {
        const struct loop_meter *meter = LIST_OWNER(node, struct loop_meter, node);
        if (strncmp(meter->name, name, length) != 0) continue;
        if (meter->name[length] && meter->name[length] != ' ') continue;
        int64_t percent = percent_of(meter);
        if (percent > most) most = percent;
    }
    pthread_mutex_unlock(&meters_lock);
    return most;
}

int64_t loop_meters_busy_percent(const char *name)
{
    return highest_percent(name, busy_percent);
}

int64_t loop_meters_cpu_percent(const char *name)
{
    return highest_percent(name, cpu_percent);
}

void loop_meter_end(struct loop_meter *meter)
{
    if (!meter || !meter->is_busy) return;
    meter->is_busy = false;
    int64_t duration_ns = meter->read_clock(CLOCK_MONOTONIC) - meter->began_ns;
    add_to_period(meter, meter->began_ns + duration_ns, duration_ns);
    if (!is_enabled) return;
    observe(&meter->delay, METRIC_LOOP_DELAY, duration_ns);
    observe(&meter->cpu, METRIC_LOOP_CPU, bound_cpu_ns(meter, duration_ns));
}

static void put_durations(struct metric_page *page, enum metric which, struct slice labels,
                          const struct durations *durations)
{
    int64_t buckets[METRIC_BUCKETS_MAX];
    for (size_t i = 0; i < METRIC_BUCKETS_MAX; i++)
        buckets[i] = durations->buckets[i];
    metric_page_put_histogram(page, which, labels, buckets, durations->sum_ns / NS_PER_US);
}

void loop_meters_put(struct metric_page *page, const struct metrics *metrics)
{
    pthread_mutex_lock(&meters_lock);
    LIST_EACH(&meters, node) {
        const struct loop_meter *meter = LIST_OWNER(node, struct loop_meter, node);
        struct buf labels = BUF_EMPTY;
        metric_labels(metrics, METRIC_LOOP_DELAY, LABELS(slice_text(meter->name)), &labels);
        put_durations(page, METRIC_LOOP_DELAY, buf_slice(&labels), &meter->delay);
        put_durations(page, METRIC_LOOP_CPU, buf_slice(&labels), &meter->cpu);
        metric_page_put(page, METRIC_LOOP_BUSY, buf_slice(&labels), busy_percent(meter));
        buf_done(&labels);
    }
    pthread_mutex_unlock(&meters_lock);
}
