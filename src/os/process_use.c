#include "os/process_use.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>

enum { BLOCK_BYTES = 512, KIB = 1024, US_PER_S = 1000000 };

int64_t proc_number(const char *path, const char *label)
{
    char line[PATH_MAX + 128];
    int64_t number = 0;
    FILE *f = fopen(path, "re");
    if (!f) return 0;
    while (fgets(line, sizeof line, f)) {
        if (!label)
            number++;
        else if (!strncmp(line, label, strlen(label)))
            number = strtoll(line + strlen(label), NULL, 10);
    }
    fclose(f);
    return number;
}

static int64_t microseconds(struct timeval time)
{
    return (int64_t)time.tv_sec * US_PER_S + time.tv_usec;
}

struct process_use process_use_read(void)
{
    struct rusage usage = {0};
    getrusage(RUSAGE_SELF, &usage);
    return (struct process_use){
        .anonymous_bytes = proc_number("/proc/self/status", "RssAnon:") * KIB,
        .mapped_bytes = proc_number("/proc/self/status", "RssFile:") * KIB,
        .cpu_us = microseconds(usage.ru_utime) + microseconds(usage.ru_stime),
        .disk_read_bytes = (int64_t)usage.ru_inblock * BLOCK_BYTES,
        .disk_written_bytes = (int64_t)usage.ru_oublock * BLOCK_BYTES,
    };
}
