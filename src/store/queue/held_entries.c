#include "store/queue/held_entries.h"

#include "store/queue/queue_tail.h"
#include "store/state.h"

static size_t count_held_bytes(const struct store *s)
{
    return journal_is_on(&s->journal) ? s->journal.block.n : s->queues.files.tail_bytes;
}

static void write_due(void *store)
{
    struct store *s = store;
    s->held.until_ms = tasks_mono_ms(s->tasks) + ENTRY_HOLD_MS;
    held_entries_write(s);
}

void held_entries_init(struct store *s)
{
    s->held.until_ms = INT64_MIN;
    timer_init(&s->held.timer, write_due, s);
}

bool held_entries_begin(struct store *s)
{
    bool may_hold = !s->options.sync_flush && !s->closed && !s->stuck;
    if (may_hold && tasks_mono_ms(s->tasks) < s->held.until_ms) return true;
    if (may_hold || s->held.timer.armed) write_due(s);
    return false;
}

/* The list of dirty queues is how held_entries_write() finds the queue. */
void held_entries_add(struct consume_queue *q, const struct queue_entry *entry)
{
    if (rarely(!q->tail.n)) consume_queue_mark_dirty(q, q->end);
    queue_tail_add(q, entry);
}

void held_entries_schedule(struct store *s)
{
    size_t bytes = count_held_bytes(s);
    if (rarely(bytes >= ENTRY_HOLD_BYTES))
        write_due(s);
    else if (bytes && !s->held.timer.armed)
        timer_start(s->tasks, &s->held.timer, s->held.until_ms - tasks_mono_ms(s->tasks));
}

void held_entries_write(struct store *s)
{
    struct queue_files *files = &s->queues.files;
    timer_stop(s->tasks, &s->held.timer);
    if (journal_is_on(&s->journal)) {
        journal_write(s);
        return;
    }
    LIST_EACH(&files->dirty, node) {
        if (!files->tail_count || s->stuck) return;
        err_t e = consume_queue_write_tail(LIST_OWNER(node, struct consume_queue, in_dirty));
        if (!e) continue;
        s->stuck = true;
        store_stop_writing(s, STORE_FULL, err_in(e, "write consume queue entries"));
    }
}
