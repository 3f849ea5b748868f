#include "broker/intake/dedup_mark.h"

#include "base/map.h"
#include "codec/dedup.h"
#include "codec/stored/properties.h"
#include "codec/stored/record.h"

#include <inttypes.h>
#include <stdio.h>

enum {
    HASH_DIGITS = 16,
    SPARE_BYTES = 1024, /* for the properties of delays and transactions, which are added later */
};

static void format_hash(struct slice id, char out[static HASH_DIGITS + 1])
{
    snprintf(out, HASH_DIGITS + 1, "%016" PRIX64, map_hash(id));
}

bool dedup_mark_is_copied(struct slice mark, struct slice id, bool is_request)
{
    char hash[HASH_DIGITS + 1];
    if (mark.n != HASH_DIGITS + 1 || (!is_request && mark.p[HASH_DIGITS] != 'c')) return false;
    format_hash(id, hash);
    return !memcmp(mark.p, hash, HASH_DIGITS);
}

void dedup_mark_put(struct buf *properties)
{
    char mark[HASH_DIGITS + 1];
    struct slice id = properties_get(buf_slice(properties), SLICE(PROPERTY_DEDUP_ID));
    struct slice old = properties_get(buf_slice(properties), SLICE(PROPERTY_DEDUP_MARK));
    if (!id.n) return;
    format_hash(id, mark);
    mark[HASH_DIGITS] = dedup_mark_is_copied(old, id, true) ? 'c' : 'p';
    if (old.n == sizeof mark) {
        memcpy((uint8_t *)old.p, mark, sizeof mark);
    } else if (properties->n + SPARE_BYTES <= RECORD_PROPERTIES_MAX) {
        properties_put(properties, SLICE(PROPERTY_DEDUP_MARK), slice_of(mark, sizeof mark));
    }
}

void dedup_mark_put_batch(struct slice body, struct buf *out)
{
    struct buf properties = BUF_EMPTY;
    struct message m = {0};
    for (bool is_broken; batch_next(&body, &m, &is_broken);) {
        buf_clear(&properties);
        buf_put_slice(&properties, m.properties);
        dedup_mark_put(&properties);
        batch_put(out, m.flag, m.body, buf_slice(&properties));
    }
    buf_done(&properties);
}
