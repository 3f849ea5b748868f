/* resource_use.c: GET_RESOURCE_USE, the memory and I/O of the broker and its process. */
#include "base/memory_budget.h"
#include "broker/handlers.h"
#include "codec/body/body_resources.h"
#include "os/process.h"
#include "os/process_use.h"
#include "rpc/reply.h"

#include <stdatomic.h>
#include <stdlib.h>

/* The store needs the workers too, so a flood of requests must not queue up there. */
enum { READINGS_MAX = 256 };
static atomic_int readings;

/* It holds nothing of the broker, which may end before the worker does. */
struct reading {
    struct work work;
    struct call *call;
    struct resource_use use;
};

static void read_process(struct work *work)
{
    struct resource_use *use = &LIST_OWNER(work, struct reading, work)->use;
    struct process_use process = process_use_read();
    use->at_us = process_mono_us();
    use->memory_bytes = process.anonymous_bytes;
    use->mapped_bytes = process.mapped_bytes;
    use->memory_limit_bytes = machine_memory_bytes();
    use->cpu_us = process.cpu_us;
    use->disk_read_bytes = process.disk_read_bytes;
    use->disk_written_bytes = process.disk_written_bytes;
}

static void send_reply(struct work *work)
{
    struct reading *reading = LIST_OWNER(work, struct reading, work);
    reply_bean(reading->call, NULL, NULL, &resource_use_bean, &reading->use);
    atomic_fetch_sub(&readings, 1);
    free(reading);
}

void handle_resource_use(struct broker *b, struct call *call)
{
    if (atomic_load(&readings) >= READINGS_MAX) {
        call_fail(call, err_new(ERR_BUSY, "too many requests for the resource use; retry later"));
        return;
    }
    atomic_fetch_add(&readings, 1);
    struct reading *reading = must_alloc(sizeof *reading);
    *reading = (struct reading){{.run = read_process, .done = send_reply}, call};
    struct resource_use *use = &reading->use;
    size_t budget_bytes = memory_budget_cap(SIZE_MAX, 1);
    use->budget_bytes = budget_bytes == SIZE_MAX ? 0 : (int64_t)budget_bytes;
    for (enum memory_use kind = 0; kind < MEMORY_USES; kind++)
        use->budget_used_bytes += memory_used(kind);
    use->message_bytes_in = (int64_t)store_counts(b->store).bytes;
    use->message_bytes_out = metric_get(&b->metrics, METRIC_THROUGHPUT_OUT);
    tasks_work(b->tasks, &reading->work);
}
