/* client_cycles N: opens and closes a client with a member of each kind N times; every tenth exchanges a message, and every
 * twenty-fifth is followed by one over gRPC or TLS. Memory, threads and descriptors must stay as they were after the first hundred. */
#include "round.h"

#include <dirent.h>
#include <malloc.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

/* One smallest block lost in each exchange of 10,000 cycles is twice as much. */
enum { WARM_UP = 100, SLACK_BYTES = 16000 };

static int entries(const char *path)
{
    DIR *d = opendir(path);
    int count = -2;
    while (readdir(d)) count++;
    closedir(d);
    return count;
}

static size_t heap_bytes(void) { return mallinfo2().uordblks + mallinfo2().hblkhd; }

/* It waits for no consumer: what an earlier one leased comes late. */
static void visit(int number)
{
    struct round r = round_by_way(number % ROUND_WAYS, number);
    round_open(&r);
    round_subscribe(&r);
    must_succeed(round_send(&r));
    round_close(&r);
}

static void cycle(int from, int to)
{
    for (int i = from; i < to; i++) {
        struct round r = {.topic = "Cycles", .number = i / 10};
        round_open(&r);
        if (i % 10 == 0) must_succeed(round_exchange(&r));
        round_close(&r);
        if (i % 25 == 0) visit(i / 25);
    }
}

int main(int argc, char **argv)
{
    REQUIRE(argc == 2);
    cycle(0, WARM_UP);
    int threads = entries("/proc/self/task"), descriptors = entries("/proc/self/fd");
    size_t before = heap_bytes();
    cycle(WARM_UP, WARM_UP + atoi(argv[1]));
    size_t after = heap_bytes();
    /* The kernel lists a thread for a moment after it was joined. */
    for (time_t limit = time(NULL) + 30; entries("/proc/self/task") > threads && time(NULL) < limit;) sched_yield();
    printf("%s cycles: heap %zu -> %zu bytes, threads %d -> %d, descriptors %d -> %d\n", argv[1], before, after, threads,
           entries("/proc/self/task"), descriptors, entries("/proc/self/fd"));
    fflush(stdout);
    REQUIRE(before > 0 && after <= before + SLACK_BYTES);
    REQUIRE(entries("/proc/self/task") <= threads);
    REQUIRE(entries("/proc/self/fd") == descriptors);
    return 0;
}
