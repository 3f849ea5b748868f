/* What a mirror reads: its spec, the source's tables and records, its checkpoint, and marks. */
#include "fuzz/fuzz.h"

#include "broker/mirrors/mirrors.h"

static void try_spec(struct slice text)
{
    struct mirror_spec spec;
    err_t e = mirror_spec_parse(text, &spec);
    if (!e) {
        FUZZ_EXPECT(mirror_spec_target_of(&spec, text).n);
        FUZZ_EXPECT(!mirror_spec_has_topic(&spec, SLICE("rmq_sys_skylark_state")));
        mirror_spec_has_group(&spec, SLICE("group"));
        mirror_spec_done(&spec);
    }
    err_free(e);
}

static void check_count(void *ctx, struct slice topic, int64_t count)
{
    (void)ctx;
    FUZZ_EXPECT(topic.n && count > 0);
}

static void try_tables(struct slice text)
{
    struct consumed_table table;
    const struct map_entry *entry;
    struct delivered_delays delivered = {{0}};
    err_t e = consumed_table_decode(text, &table);
    for (size_t at = 0; !e && (entry = map_next(&table.rows, &at));) {
        const struct consumed_topic *row = entry->value;
        FUZZ_EXPECT(consumed_offset(consumed_table_find(&table, row->topic, row->group), 1) >= 0);
    }
    if (!e) consumed_table_done(&table);
    err_free(e);
    err_free(delivered_delays_decode(text, &delivered));
    for (size_t id = 0; id < DELAY_LEVELS_MAX; id++)
        FUZZ_EXPECT(delivered.offsets[id] >= 0);
    FUZZ_EXPECT(delay_level_count_decode(text) <= text.n);
    err_free(timer_counts_decode(text, check_count, NULL));
}

static bool read_progress(struct slice text, struct progress *out)
{
    struct arena arena = ARENA_EMPTY;
    struct json j;
    json_begin(&j, text, &arena);
    progress_read(&j, out);
    arena_done(&arena);
    return json_ok(&j);
}

static int64_t half_of(void *ctx, struct position *position)
{
    (void)ctx;
    return position->next / 2;
}

/* Any progress can take a further copy, be translated, and be read back. */
static void use_progress(struct progress *progress)
{
    const struct map_entry *entry;
    struct progress again = {.queues = MAP_EMPTY};
    struct buf text = BUF_EMPTY;
    struct json_out w;
    json_out_init(&w, &text, JSON_STRICT);
    progress_write(progress, &w);
    FUZZ_EXPECT(read_progress(buf_slice(&text), &again));
    for (size_t at = 0; (entry = map_next(&progress->queues, &at));) {
        struct target_queue *queue = entry->value;
        position_pass(queue->positions, &(struct passage){.source = 3, .count = 1, .target = 20});
        FUZZ_EXPECT(target_queue_translate(queue, 1, true, half_of, NULL) >= 1);
    }
    progress_done(&again);
    buf_done(&text);
}

static void replay_marks(struct slice rest, struct progress *progress)
{
    struct message record = {.topic = SLICE("T"), .prepared_offset = mark_seal(SLICE("T"), 0)};
    while (rest.n >= 2) {
        record.properties = fuzz_take(&rest);
        record.log_offset++;
        record.queue_offset += (int64_t)(record.properties.n % 3);
        progress_replay(progress, SLICE("m"), 1, &record, record.log_offset / 4 * 4);
    }
}

static void try_records(struct slice rest)
{
    err_t e = NULL;
    while (!e) {
        struct message record;
        struct mark mark;
        e = pulled_record_next(&rest, &record);
        if (!e) FUZZ_EXPECT(record_offset_count(&record) > 0 && record.queue_offset >= 0);
        if (!e && mark_read(&record, &mark)) FUZZ_EXPECT(mark.broker.n && mark.path.n);
    }
    err_free(e);
}

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
    if (n < 2) return 0;
    struct slice text = slice_of(p + 1, n - 1);
    struct progress progress = {.queues = MAP_EMPTY};
    int kind = p[0] % 5;
    if (kind == 0) try_spec(text);
    if (kind == 1) try_tables(text);
    if (kind == 3) replay_marks(text, &progress);
    if (kind == 3 || (kind == 2 && read_progress(text, &progress))) use_progress(&progress);
    if (kind == 4) try_records(text);
    progress_done(&progress);
    return 0;
}
