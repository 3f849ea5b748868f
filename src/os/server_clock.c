#include "os/server_clock.h"

#include "base/clamped.h"
#include "base/log.h"

#include <inttypes.h>
#include <stdlib.h>
#include <time.h>

enum {
    LOGGED_STEP_MS = 1000,
    REMINDER_MS = 3600000,
    NOISE_US = 500,
    SAMPLES = 3,
    CLIENT_SKEW_MAX_MS = SERVER_CLOCK_FOLLOW_MAX_MS / 2,
};

static int64_t read_us(clockid_t id)
{
    struct timespec now = {0};
    clock_gettime(id, &now);
    return (int64_t)now.tv_sec * 1000000 + now.tv_nsec / 1000;
}

static int64_t read_system_us(const struct server_clock *clock)
{
    (void)clock;
    return read_us(CLOCK_REALTIME);
}

static int64_t read_uptime_us(const struct server_clock *clock)
{
    (void)clock;
    return read_us(CLOCK_BOOTTIME);
}

struct server_clock *server_clock_of_process(void)
{
    static struct server_clock clock = {.read_system_us = read_system_us,
                                        .read_uptime_us = read_uptime_us};
    return &clock;
}

static const struct server_clock *find_real_clock(struct tasks *tasks)
{
    (void)tasks;
    return server_clock_of_process();
}

const struct server_clock *(*server_clock_of_loop)(struct tasks *tasks) = find_real_clock;

static int64_t sample_boot_us(const struct server_clock *clock)
{
    int64_t system_us = clock->read_system_us(clock);
    return system_us - clock->read_uptime_us(clock);
}

/* A pause of the thread between its two readings lowers a sample, and would look like a step. */
static int64_t measure_boot_us(const struct server_clock *clock)
{
    int64_t highest_us = INT64_MIN;
    for (int i = 0; i < SAMPLES; i++) {
        int64_t sample_us = sample_boot_us(clock);
        if (sample_us > highest_us) highest_us = sample_us;
    }
    return highest_us;
}

void server_clock_start(struct server_clock *clock)
{
    clock->boot_us = clock->system_boot_us = measure_boot_us(clock);
    clock->is_started = true;
}

int64_t server_clock_gap_ms(int64_t other_ms, int64_t now_ms)
{
    int64_t gap_ms = clamped_minus(other_ms, now_ms);
    return gap_ms > SERVER_CLOCK_FOLLOW_MAX_MS || gap_ms < -SERVER_CLOCK_FOLLOW_MAX_MS ? gap_ms : 0;
}

static void log_step(int64_t step_ms, int64_t ignored_ms)
{
    if (ignored_ms)
        log_error("clock.step_ignored step_ms=%" PRId64 " system_ahead_ms=%" PRId64
                  " text=\"the system clock has jumped, and the server keeps its own time; correct "
                  "the system clock, or restart the server if it is right now\"",
                  step_ms, ignored_ms);
    else
        log_warn("clock.stepped step_ms=%" PRId64
                 " text=\"the system clock has jumped, and the server's time agrees with it\"",
                 step_ms);
}

void server_clock_check(struct server_clock *clock)
{
    int64_t boot_us = measure_boot_us(clock);
    int64_t step_us = boot_us - clock->system_boot_us;
    int64_t ignored_ms = server_clock_gap_ms(boot_us / 1000, clock->boot_us / 1000);
    int64_t uptime_us = clock->read_uptime_us(clock);
    bool reminds = ignored_ms && (uptime_us - clock->logged_us) / 1000 >= REMINDER_MS;
    if (llabs(step_us) < NOISE_US && !reminds) return;
    clock->system_boot_us = boot_us;
    if (!ignored_ms) clock->boot_us = boot_us;
    if (llabs(step_us) / 1000 < LOGGED_STEP_MS && !reminds) return;
    clock->logged_us = uptime_us;
    log_step(step_us / 1000, ignored_ms);
}

int64_t server_clock_now_ms(const struct server_clock *clock)
{
    if (!clock->is_started) return clock->read_system_us(clock) / 1000;
    return (clock->boot_us + clock->read_uptime_us(clock)) / 1000;
}

int64_t server_clock_ignored_ms(const struct server_clock *clock)
{
    if (!clock->is_started) return 0;
    return server_clock_gap_ms(sample_boot_us(clock) / 1000, clock->boot_us / 1000);
}

int64_t server_clock_from_client(struct tasks *tasks, int64_t sent_ms, int64_t time_ms)
{
    int64_t ignored_ms = server_clock_ignored_ms(server_clock_of_loop(tasks));
    int64_t skew_ms = clamped_minus(sent_ms, tasks_wall_ms(tasks) + ignored_ms);
    if (skew_ms > CLIENT_SKEW_MAX_MS || skew_ms < -CLIENT_SKEW_MAX_MS) return time_ms;
    return clamped_minus(time_ms, ignored_ms);
}

int64_t server_clock_count_from_ms(int64_t since_ms, int64_t lifetime_ms, int64_t stepped_ms,
                                   int64_t start_ms)
{
    if (since_ms < stepped_ms) since_ms = stepped_ms;
    return clamped_plus(since_ms, lifetime_ms) <= start_ms ? start_ms : since_ms;
}
