/* The tier's own objects. The input is a manifest, a queue table, a closing and an object's key,
 * each after its length in two bytes. The rest is the file tier-identity. */
#include "fuzz/fuzz.h"

#include "store/tier/identity.h"
#include "store/tier/manifest/objects.h"

static void look_up_rows(const struct manifest *m)
{
    for (size_t i = 0; i < m->segment_count; i++)
        FUZZ_EXPECT(manifest_find_segment(m, &m->segments[i].id) == &m->segments[i]);
    for (size_t i = 0, first; i < m->topic_count; i++) {
        const struct manifest_topic *topic = &m->topics[i];
        const struct manifest_queue *q = &m->queues[topic->first_queue];
        FUZZ_EXPECT(manifest_find_topic(m, manifest_topic_name(m, topic)) == topic);
        FUZZ_EXPECT(manifest_find_queue(m, topic, (int32_t)q->queue_id) == q);
        size_t count = manifest_topic_range(m, topic, &first);
        FUZZ_EXPECT(count <= m->segment_count - first);
    }
}

static void read_table(const struct manifest *m, struct slice table)
{
    struct queue_row row;
    if (!m->segment_count || !queue_table_is_valid(table, &m->segments[m->segment_count - 1]))
        return;
    for (size_t i = 0; i < m->queue_count; i++) {
        int64_t serial = m->queues[i].row.serial;
        FUZZ_EXPECT(!queue_table_find(table, serial, &row) || row.serial == serial);
    }
}

/* A valid manifest stays valid when it is edited. */
static void write_next(struct manifest *m)
{
    struct buf bytes = BUF_EMPTY;
    struct manifest *next;
    if (m->topic_count) manifest_drop_topic(m, m->topics);
    manifest_prune(m);
    FUZZ_EXPECT(!manifest_encode(m, &bytes) && !manifest_decode(buf_slice(&bytes), &next));
    FUZZ_EXPECT(next->segment_count == m->segment_count && next->queue_count == m->queue_count);
    manifest_unref(&next);
    buf_done(&bytes);
}

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
    struct slice rest = slice_of(p, n);
    struct manifest *m = NULL;
    err_free(manifest_decode(fuzz_take(&rest), &m));
    struct slice table = fuzz_take(&rest);
    if (m) {
        look_up_rows(m);
        read_table(m, table);
        write_next(m);
    }
    manifest_unref(&m);
    closing_decode(fuzz_take(&rest), &(struct closing){0});
    char *key = must_dup(fuzz_take(&rest));
    FUZZ_EXPECT(tier_key_parse("c/b/", key).kind == KEY_UNKNOWN ||
                object_key_is_valid(slice_text(key), key[strlen(key) - 1] == '/'));
    free(key);
    tier_identity_decode(rest, &(struct tier_identity){0});
    return 0;
}
