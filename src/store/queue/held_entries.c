#include "store/queue/held_entries.h"

static void write_due(void *ctx)
{
    struct held_entries *held = ctx;
    held->until_ms = tasks_mono_ms(held->tasks) + ENTRY_HOLD_MS;
    held->write(held->ctx);
}

void held_entries_init(struct held_entries *held, struct tasks *tasks, void (*write)(void *ctx),
                       void *ctx)
{
    *held =
        (struct held_entries){.tasks = tasks, .until_ms = INT64_MIN, .write = write, .ctx = ctx};
    timer_init(&held->timer, write_due, held);
}

bool held_entries_begin(struct held_entries *held, bool may_hold)
{
    if (may_hold && tasks_mono_ms(held->tasks) < held->until_ms) return true;
    if (may_hold || held->timer.armed) write_due(held);
    return false;
}

void held_entries_schedule(struct held_entries *held, size_t bytes)
{
    if (rarely(bytes >= ENTRY_HOLD_BYTES))
        write_due(held);
    else if (bytes && !held->timer.armed)
        timer_start(held->tasks, &held->timer, held->until_ms - tasks_mono_ms(held->tasks));
}
