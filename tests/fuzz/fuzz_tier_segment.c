/* Every lookup in a segment whose index has any bytes. The input is the plain index of each part,
 * after its length in two bytes. */
#include "fuzz/fuzz.h"

#include "store/index/index_file.h"
#include "store/tier/segment/format.h"

enum { PARTS = 3, FOUND_MAX = 4 };

struct input {
    struct segment_source source;
    struct slice parts[PARTS];
};

static bool read_input(struct segment_source *source, uint32_t object, int64_t position,
                       size_t size, uint8_t *out)
{
    FUZZ_EXPECT(object >= SEGMENT_INDEX_OBJECT && position >= 0 && size && size <= 4096);
    if (object >= SEGMENT_INDEX_OBJECT + PARTS) return false;
    struct slice part = ((struct input *)source)->parts[object - SEGMENT_INDEX_OBJECT];
    if ((size_t)position + size > part.n) return false;
    memcpy(out, part.p + position, size);
    return true;
}

static void read_entries(struct segment_source *source, struct segment_cursor *cursor)
{
    struct segment_entry found, again;
    while (segment_next(source, cursor, &found) == SEGMENT_FOUND) {
        FUZZ_EXPECT(queue_entry_is_written(found.entry) && found.object < SEGMENT_INDEX_OBJECT);
        FUZZ_EXPECT(found.entry.size <= SEGMENT_RECORD_BYTES_MAX);
        if (segment_find_record(source, found.entry.log_offset, &again) == SEGMENT_FOUND)
            FUZZ_EXPECT(again.entry.log_offset == found.entry.log_offset);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
    struct input input = {.source.read = read_input};
    struct slice rest = slice_of(p, n);
    struct segment_cursor cursor;
    for (size_t i = 0; i < PARTS; i++)
        input.parts[i] = fuzz_take(&rest);
    if (segment_seek(&input.source, SLICE("T"), 0, 4, &cursor) == SEGMENT_FOUND)
        read_entries(&input.source, &cursor);
    if (segment_seek_time(&input.source, SLICE("B"), 1, 1002, &cursor) == SEGMENT_FOUND)
        read_entries(&input.source, &cursor);

    struct segment_key_query query = {index_hash(SLICE("T"), SLICE("u")), 600, 1001, INT64_MAX,
                                      FOUND_MAX};
    struct segment_entry found[FOUND_MAX];
    size_t count = 0;
    enum segment_result result = segment_find_key(&input.source, &query, found, &count);
    FUZZ_EXPECT((result == SEGMENT_FOUND) == (count > 0));
    for (size_t i = 0; i < count; i++) {
        int64_t store_ms = found[i].entry.store_ms;
        FUZZ_EXPECT(store_ms >= query.begin_ms && store_ms <= query.end_ms);
    }
    return 0;
}
