#include "app/inspect.h"

#include "net/loop_meter.h"
#include "os/file.h"
#include "os/process.h"
#include "os/process_use.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum { SYNCS = 3, PAGE_BYTES = 4096 };

static void count_entry(void *count, const char *name)
{
    (void)name;
    ++*(int64_t *)count;
}

/* The file has no name, so a crash leaves nothing in the store. */
static int64_t sync_us(const char *folder)
{
    static const char page[PAGE_BYTES];
    int64_t best = 0;
    int fd = open(folder, O_TMPFILE | O_WRONLY | O_CLOEXEC, 0600);
    if (fd < 0) return 0;
    for (int i = 0; i < SYNCS; i++) {
        int64_t begun = process_mono_us();
        if (pwrite(fd, page, sizeof page, 0) < 0 || fdatasync(fd)) break;
        int64_t took = process_mono_us() - begun + 1;
        if (!best || took < best) best = took;
    }
    close(fd);
    return best;
}

/* The next start would fail without the file. */
static void check_certificate_file(struct host_facts *facts)
{
    char *path = must_dup(facts->certificate_path);
    if (access(path, R_OK)) facts->certificate_end_ms = -1;
    free(path);
}

static void inspect_loops(const struct inspector *in, struct host_facts *out)
{
    out->loop_window_s = LOOP_METER_WINDOW_S;
    out->broker_loop_percent = loop_meters_busy_percent(in->loop);
    out->broker_loop_cpu_percent = loop_meters_cpu_percent(in->loop);
    if (!in->is_first_shard) return;
    out->connection_loop_percent = loop_meters_busy_percent("connections");
    out->proxy_loop_percent = loop_meters_busy_percent("proxy");
}

void inspect_host(void *inspector, struct host_facts *out)
{
    struct inspector *in = inspector;
    inspect_loops(in, out);
    out->is_partial = atomic_exchange(&in->busy, true);
    if (out->is_partial) return;
    err_drop(fs_list(fs_real(), "/proc/self/fd", count_entry, &out->files), "it stays unknown");
    out->files_max = proc_number("/proc/self/limits", "Max open files");
    out->mappings = proc_number("/proc/self/maps", NULL);
    out->mappings_max = proc_number("/proc/sys/vm/max_map_count", "");
    out->backlog_max = proc_number("/proc/sys/net/core/somaxconn", "");
    out->swap_kib = proc_number("/proc/self/status", "VmSwap:");
    out->sync_us = sync_us(in->store);
    if (out->certificate_path.n) check_certificate_file(out);
    atomic_store(&in->busy, false);
}
