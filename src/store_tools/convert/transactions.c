/* Finds open transactions in Java's RocksDB half topic, which no other layout can finish. The
 * commit log supplies what a kill has kept out of the database. */
#include "store_tools/convert/conversion.h"

#include "codec/stored/properties.h"

#include <inttypes.h>

static void add_half(struct conversion *c, int64_t log_offset)
{
    int64_t *half = conversion_entry(c, &c->halves.open, slice_of(&log_offset, sizeof log_offset),
                                     sizeof *half);
    *half = log_offset;
}

static err_t take_half(void *ctx, struct slice key, struct slice value)
{
    struct conversion *c = ctx;
    struct java_half half;
    if (!java_half_decode(key, value, &half)) return conversion_unknown_entry();
    if (half.is_checkpoint)
        c->halves.newest_known = half.log_offset;
    else
        add_half(c, half.log_offset);
    return NULL;
}

err_t convert_transactions_read(struct conversion *c)
{
    c->halves.newest_known = -1;
    return c->layout.has_message_database
               ? conversion_read(c, "rocksdbstore", "trans", take_half, c)
               : NULL;
}

void convert_transactions_note(struct conversion *c, const struct message *m)
{
    int64_t half;
    if (slice_eq(m->topic, SLICE("RMQ_SYS_ROCKSDB_TRANS_HALF_TOPIC")) &&
        m->log_offset > c->halves.newest_known)
        add_half(c, m->log_offset);
    if (slice_eq(m->topic, SLICE("RMQ_SYS_ROCKSDB_TRANS_OP_HALF_TOPIC")) &&
        slice_to_i64(properties_get(m->properties, SLICE("TRANS_OFFSET")), &half))
        conversion_forget(c, &c->halves.open, slice_of(&half, sizeof half), sizeof half);
}

err_t convert_transactions_plan(const struct conversion *c)
{
    size_t at = 0;
    const struct map_entry *first = map_next(&c->halves.open, &at);
    if (!first) return NULL;
    return err_new(ERR_REFUSED,
                   "open transactions in RocksDB cannot be carried over (%zu, the first at commit "
                   "log offset %" PRId64 "): run the Java broker with transRocksDBEnable=true and "
                   "transWriteOriginTransHalfEnable=true until they have ended",
                   c->halves.open.count, *(const int64_t *)first->value);
}
