/* Two stores get the same messages. One keeps its log, and the other moves it to an unreliable
 * bucket. Every read function must give the same answers in both. */
#include "store/tier/tier_fixture.h"

#include "codec/stored/record.h"
#include "os/random.h"

#include <stdio.h>

enum { MESSAGES = 500, ROUNDS = 3, QUESTIONS = 40, KEYS = 40, BODY_BYTES_MAX = 70000 };

static const char *const TOPICS[] = {"Busy", "Rare", "Batches", "%LMQ%light"};

struct model {
    struct random random;
    struct fake_bucket_link link;
    struct store_fixture *stores[2]; /* The second one has the tier. */
    struct appended appended[MESSAGES * ROUNDS];
    int count;
};

struct question {
    struct read_request read;
    int64_t log_offset, store_ms;
    int key;
};

static int32_t below(struct model *m, int64_t limit)
{
    return (int32_t)random_below(&m->random, (uint32_t)limit);
}

static void append_one(struct model *m)
{
    static char body[BODY_BYTES_MAX];
    char properties[128];
    int kind = below(m, 50), tag = below(m, 3);
    struct message message = store_fixture_message(TOPICS[kind == 0], below(m, 2), "");
    snprintf(properties, sizeof properties, "TAGS\x01%d\x02KEYS\x01k%d\x02%s", tag, below(m, KEYS),
             kind % 5 == 1 ? "INNER_MULTI_DISPATCH\x01%LMQ%light\x02" : "");
    message.properties = slice_text(properties);
    message.tag_hash = '0' + tag;
    if (kind > 40) message = store_fixture_batch("Batches", below(m, 2), "", 1 + below(m, 9));
    message.body = slice_of(body, 1 + (size_t)below(m, below(m, 50) ? 900 : BODY_BYTES_MAX));
    memset(body, 'a' + below(m, 26), message.body.n);
    int64_t first_ms = m->stores[0]->tasks.wall_ms, second_ms = m->stores[1]->tasks.wall_ms;
    int64_t now_ms = (first_ms > second_ms ? first_ms : second_ms) + below(m, 3);
    for (int i = 0; i < 2; i++) {
        struct store_fixture *f = m->stores[i];
        fake_tasks_advance(&f->tasks, now_ms - f->tasks.wall_ms);
        EXPECT_OK(store_fixture_try(f, &message, &m->appended[m->count]));
        fake_tasks_settle(&f->tasks);
    }
    m->count++;
}

static bool has_odd_tag(void *ctx, int64_t tag_hash)
{
    (void)ctx;
    return tag_hash % 2;
}

static bool has_odd_size(void *ctx, struct slice record)
{
    (void)ctx;
    return record.n % 2;
}

static void put_records(struct pinned *records, size_t count, struct buf *out)
{
    for (size_t i = 0; i < count; i++) {
        buf_put_slice(out, records[i].bytes);
        pin_release(&records[i]);
    }
}

/* A read may end early, so only the sum of all reads must agree. */
static void ask_messages(struct store_fixture *f, const struct question *q, struct buf *out)
{
    struct read_request request = q->read;
    struct read_result result;
    for (;; request.offset = result.next_offset) {
        tier_fixture_read(f, &request, &result);
        if (result.status != READ_FOUND && result.status != READ_NO_MATCH) break;
        EXPECT(result.next_offset > request.offset && result.min_offset == 0);
        if (result.slices && result.bytes > record_total_size(result.slice[0].bytes.p))
            EXPECT(result.messages <= request.max_messages &&
                   result.bytes <= (size_t)request.max_bytes);
        put_records(result.slice, result.slices, out);
    }
    int64_t end[] = {result.status, result.next_offset, result.min_offset, result.max_offset};
    buf_put(out, end, sizeof end);
}

static void ask_entries(struct store_fixture *f, const struct question *q, struct buf *out)
{
    struct store_entry entries[50];
    size_t count;
    int64_t from = q->read.offset;
    do {
        count = store_entries(f->store, q->read.topic, q->read.queue_id, from, 50, entries);
        for (const struct store_entry *e = entries; e < entries + count; e++) {
            int64_t fields[] = {e->queue_offset, e->log_offset, e->size, e->tag_hash};
            buf_put(out, fields, sizeof fields);
            from = e->queue_offset + 1;
        }
    } while (tier_fixture_retry(f) || count);
}

static void ask_times(struct store_fixture *f, const struct question *q, struct buf *out)
{
    const struct read_request *r = &q->read;
    do {
        buf_clear(out);
        for (int boundary = BOUNDARY_LOWER; boundary <= BOUNDARY_UPPER; boundary++)
            buf_put_i64_text(out, store_offset_by_time(f->store, r->topic, r->queue_id, q->store_ms,
                                                       (enum time_boundary)boundary));
        if (r->offset >= 0)
            buf_put_i64_text(out, store_time_of(f->store, r->topic, r->queue_id, r->offset));
        buf_put_i64_text(out, store_min_offset(f->store, r->topic, r->queue_id));
    } while (tier_fixture_retry(f));
}

static void ask_record(struct store_fixture *f, const struct question *q, struct buf *out)
{
    struct pinned record = {0};
    do {
        err_t e = store_record_at(f->store, q->log_offset, &record);
        if (e) EXPECT_ERR(e, store_is_cold(f->store) ? ERR_NOT_IN_MEMORY : ERR_NOT_FOUND);
    } while (tier_fixture_retry(f));
    put_records(&record, 1, out);
}

static void ask_key(struct store_fixture *f, const struct question *q, struct buf *out)
{
    char key[16];
    snprintf(key, sizeof key, q->key < 3 ? "%d" : "k%d", q->key);
    struct store_find find = {.topic = q->read.topic,
                              .key = slice_text(key),
                              .by_tags = q->key < 3,
                              .end_ms = INT64_MAX,
                              .max = q->read.max_messages};
    struct store_found found;
    do {
        buf_clear(out);
        found = tier_fixture_find(f, &find);
        put_records(found.record, found.count, out);
    } while (found.error);
}

static struct question random_question(struct model *m)
{
    static const struct read_filter filters[] = {
        {0}, {.entry = has_odd_tag}, {.record = has_odd_size}};
    const struct appended *some = &m->appended[below(m, m->count)];
    struct question q = {.read.topic = slice_text(TOPICS[below(m, 4)])};
    q.read.queue_id = below(m, 2);
    int64_t end = store_max_offset(m->stores[0]->store, q.read.topic, q.read.queue_id);
    q.read.offset = below(m, end + 3) - 1;
    q.read.max_messages = 1 + below(m, 40);
    q.read.max_bytes = 1 + below(m, 100000);
    q.read.max_scan = 1 + below(m, 100);
    q.read.filter = &filters[below(m, 3)];
    q.log_offset = some->log_offset + !below(m, 4);
    q.store_ms = below(m, 8) ? some->store_ms + below(m, 3) - 1 : below(m, 2) * INT64_MAX;
    q.key = below(m, KEYS + 2);
    return q;
}

static void compare_answers(struct model *m, uint64_t seed)
{
    void (*asks[])(struct store_fixture *, const struct question *,
                   struct buf *) = {ask_times, ask_record, ask_key, ask_entries, ask_messages};
    struct question q = random_question(m);
    struct buf answers[2] = {0};
    int kind = below(m, 5);
    for (int i = 0; i < 2; i++)
        asks[kind](m->stores[i], &q, &answers[i]);
    if (!slice_eq(buf_slice(&answers[0]), buf_slice(&answers[1])))
        fail_msg("SEED=%d: the answers of kind %d differ for %.*s", (int)seed, kind,
                 SLICE_ARG(q.read.topic));
    for (int i = 0; i < 2; i++)
        buf_done(&answers[i]);
}

static void run_model(uint64_t seed)
{
    struct model m = {.link = {.bucket = fake_bucket_new(seed), .jitter_ms = 20}};
    random_init(&m.random, seed);
    for (int i = 0; i < 2; i++) {
        struct store_fixture *f = m.stores[i] = store_fixture_new(seed);
        f->options.log_file_bytes = seed % 2 ? 128 << 10 : 384 << 10;
        f->options.max_message_bytes = BODY_BYTES_MAX;
        f->options.index = f->options.lmq = true;
        f->options.index_slots = f->options.index_entries = f->options.lmq_max = 1000;
        if (i) tier_fixture_attach(f, &m.link);
        f->options.tier.cache_bytes = seed % 3 == 0;
        store_fixture_open(f);
    }
    struct store_fixture *tiered = m.stores[1];
    for (int round = 0; round < ROUNDS; round++) {
        for (int i = 0; i < MESSAGES; i++)
            append_one(&m);
        if (round == 1 || below(&m, 2)) tier_fixture_offload(tiered);
        if (below(&m, 2)) {
            store_fixture_close(tiered);
            tier_fixture_run(tiered, 10);
            store_fixture_open(tiered);
        }
        m.link.error_percent = m.link.corrupt_percent = 10;
        for (int i = 0; i < QUESTIONS; i++) {
            if (!below(&m, 10)) store_fixture_evict(tiered);
            compare_answers(&m, seed);
        }
        m.link.error_percent = m.link.corrupt_percent = 0;
    }
    EXPECT(store_counts(tiered->store).tier_reads > 0);
    for (int i = 0; i < 2; i++)
        store_fixture_free(m.stores[i]);
    fake_bucket_free(m.link.bucket);
}

TEST(model, the_tier_answers_as_the_local_log_did)
{
    for (uint64_t i = 0; i <= store_fixture_seeds() / 4; i++)
        run_model(store_fixture_first_seed() + i);
}
