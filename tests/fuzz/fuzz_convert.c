/* A key and a value of a Java broker's RocksDB databases. */
#include "fuzz/fuzz.h"
#include "store/queue/queues.h"
#include "store_tools/convert/conversion.h"

/* The broker must be able to read the checkpoint of each accepted pop. */
static void try_pop(struct slice value)
{
    struct arena arena = ARENA_EMPTY;
    struct buf body = BUF_EMPTY;
    struct pop_record pop, again;
    if (java_pop_decode(value, &arena, &pop)) {
        pop_record_write(&pop, &body);
        FUZZ_EXPECT(pop_record_read(POP_POINT, buf_slice(&body), &arena, &again));
        FUZZ_EXPECT(again.count == 1 && again.start_offset == pop.start_offset);
    }
    buf_done(&body);
    arena_done(&arena);
}

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
    struct slice value = slice_of(p, n), key = fuzz_take(&value);
    uint8_t *copy = fuzz_copy(key.p, key.n);
    struct conversion conversion = {0};
    struct java_queue_bound bound;
    struct java_v2_entry entry;
    struct java_timer timer;
    struct java_half half;
    key.p = copy;
    if (java_queue_bound_decode(key, value, &bound) && bound.kind == BOUND_LAST)
        FUZZ_EXPECT(queue_topic_is_legal(bound.topic) && bound.queue_offset + 1 >= 0);
    if (java_v2_decode(key, value, &entry)) FUZZ_EXPECT(entry.name.n + entry.topic.n < key.n);
    if (java_timer_decode(key, value, &timer)) FUZZ_EXPECT(timer.number >= 0);
    if (java_half_decode(key, value, &half)) FUZZ_EXPECT(half.log_offset >= 0);
    try_pop(value);
    err_free(convert_offsets_take_entry(&conversion, key, value));
    convert_offsets_done(&conversion);
    free(copy);
    return 0;
}
