/* Stored records on their way out: to a consumer, an MQTT subscriber, and `skylark admin`.
 * The input is tried as records, and as the parts of one record with a valid checksum:
 *   sys_flag u32 | prepared offset i64 | u16 length, topic | u16 length, properties | body */
#include "fuzz/fuzz.h"

#include "admin/message/message.h"
#include "broker/intake/dedup_mark.h"
#include "broker/mqtt/record.h"
#include "kit/sim_loop.h"

enum { NUMBERS_BYTES = 12, UNPACKED_MAX_BYTES = 65536, LENGTHENS = 0x80 };

static size_t count_intact(struct slice rest)
{
    size_t count = 0;
    struct message message;
    for (; record_read(rest, &message) == RECORD_WHOLE;
         rest = slice_skip(rest, message.record_bytes))
        count += record_body_intact(&message);
    return count;
}

/* Marking neither breaks a record nor makes a corrupt one valid. */
static void try_marks(struct slice bytes)
{
    struct pinned records = {bytes};
    dedup_mark_records(&records);
    FUZZ_EXPECT(count_intact(records.bytes) == count_intact(bytes));
    pin_release(&records);
}

static void try_mqtt(const struct message *record)
{
    struct mqtt_decoder decoder = {SLICE("MQTT_DEFAULT"), UNPACKED_MAX_BYTES};
    struct mqtt_message message;
    struct mqtt_seal seal;
    if (mqtt_record_decode(&decoder, record, &message, &seal))
        FUZZ_EXPECT(message.qos <= 2 && message.payload.n <= UNPACKED_MAX_BYTES);
    mqtt_decoder_done(&decoder);
}

static void try_unpacking(const struct message *record)
{
    struct sim_options options = sim_options_default(1);
    struct sim *sim = sim_new(&options);
    struct loop *loop = sim_loop_new(sim_process_new(sim, "10.0.0.1"));
    struct job job = {.admin = admin_new(&(struct admin_options){.loop = loop})};
    struct opening opening = {.left_bytes = UNPACKED_MAX_BYTES};
    struct founds unpacked = {0};
    message_unpack(&job, &opening, &(struct found){.message = *record}, &unpacked);
    FUZZ_EXPECT(unpacked.list.count && opening.left_bytes >= 0);
    admin_free(job.admin);
    sim_free(sim);
}

static void try_records(struct slice bytes)
{
    struct message first;
    try_marks(bytes);
    if (record_read(bytes, &first) != RECORD_WHOLE) return;
    try_mqtt(&first);
    try_unpacking(&first);
}

/* The first byte can also lengthen the properties to nearly their limit. */
static void try_parts(struct slice input)
{
    struct slice rest = slice_skip(input, NUMBERS_BYTES);
    struct buf properties = BUF_EMPTY;
    struct message message = {
        .sys_flag = (int32_t)get_be32(input.p),
        .prepared_offset = (int64_t)get_be64(input.p + 4),
        .topic = fuzz_take(&rest),
    };
    buf_put_slice(&properties, fuzz_take(&rest));
    size_t length = input.p[0] & LENGTHENS ? RECORD_PROPERTIES_MAX - input.p[0] % LENGTHENS : 0;
    size_t filler = length > properties.n ? length - properties.n : 0;
    if (filler) memset(buf_take(&properties, filler), 'x', filler);
    message.properties = buf_slice(&properties);
    message.body = rest;
    if (message.topic.n && message.topic.n <= UINT8_MAX && properties.n <= RECORD_PROPERTIES_MAX) {
        size_t size = record_size(&message, &message.store_host);
        uint8_t *record = must_alloc(size);
        record_encode(&message, &(struct record_place){0, 0, 1, &message.store_host}, size, record);
        try_records(slice_of(record, size));
        free(record);
    }
    buf_done(&properties);
}

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
    try_records(slice_of(p, n));
    if (n >= NUMBERS_BYTES) try_parts(slice_of(p, n));
    return 0;
}
