#include "store/replication/pair_fixture.h"

#include "codec/stored/record.h"
#include "store/log/segment.h"

#include <inttypes.h>
#include <stdio.h>

static struct store_fixture *member_new(uint64_t seed, enum store_replication mode)
{
    struct store_fixture *f = store_fixture_new(seed);
    f->options.replication = mode;
    f->options.log_file_bytes = PAIR_FILE_BYTES;
    f->options.queue_file_entries = 20;
    f->options.index = f->options.lmq = true;
    f->options.index_slots = 64;
    f->options.index_entries = 500;
    f->options.lmq_max = 100;
    return f;
}

struct pair pair_new(uint64_t seed, enum store_replication mode)
{
    struct pair p = {member_new(2 * seed, mode), member_new(2 * seed + 1, mode)};
    p.replica->options.is_replica = true;
    return p;
}

struct pair pair_open(enum store_replication mode)
{
    struct pair p = pair_new(1, mode);
    store_fixture_open(p.leader);
    store_fixture_open(p.replica);
    return p;
}

void pair_free(struct pair p)
{
    store_fixture_free(p.leader);
    store_fixture_free(p.replica);
}

struct queue_search {
    struct slice topic;
    int32_t queue_id;
    int64_t next_offset;
};

static void match_queue(void *ctx, const struct store_queue_end *end)
{
    struct queue_search *search = ctx;
    if (end->queue_id == search->queue_id && slice_eq(end->topic, search->topic))
        search->next_offset = end->next_offset;
}

void pair_append(struct store_fixture *f, const char *topic, int32_t queue_id, int count)
{
    struct queue_search search = {slice_text(topic), queue_id, 0};
    store_each_queue_end(f->store, match_queue, &search);
    for (int64_t offset = search.next_offset; offset < search.next_offset + count; offset++) {
        char body[32];
        char properties[64];
        struct appended at;
        snprintf(body, sizeof body, "m%" PRId64, offset);
        snprintf(properties, sizeof properties, "KEYS\x01%s\x02TAGS\x01TagA\x02", body);
        struct message m = store_fixture_message(topic, queue_id, body);
        m.properties = slice_text(properties);
        EXPECT_OK(store_fixture_try(f, &m, &at));
        EXPECT_EQ(at.queue_offset, offset);
    }
    fake_tasks_settle(&f->tasks);
}

void pair_confirm(struct store_fixture *f, int64_t log_offset)
{
    store_confirm(f->store, log_offset);
    fake_tasks_settle(&f->tasks);
}

void pair_checkpoint(struct store_fixture *f)
{
    for (int i = 0; i < 3; i++) {
        fake_tasks_advance(&f->tasks, 1000);
        fake_tasks_settle(&f->tasks);
    }
}

static struct pinned read_frame(struct store_fixture *f, int64_t from, size_t max_bytes)
{
    struct pinned bytes;
    while (!store_read_log(f->store, from, max_bytes, &bytes)) {
        EXPECT(store_is_cold(f->store));
        store_fixture_fetch(f);
    }
    return bytes;
}

void pair_read_log(struct store_fixture *f, int64_t from, int64_t to, struct buf *out)
{
    while (from < to) {
        struct pinned bytes = read_frame(f, from, (size_t)(to - from));
        buf_put_slice(out, bytes.bytes);
        from += (int64_t)bytes.bytes.n;
        pin_release(&bytes);
    }
}

err_t pair_send_frame(struct pair p, size_t max_bytes)
{
    int64_t from = store_replicate_position(p.replica->store);
    if (from == 0) from = store_log_min(p.leader->store);
    struct pinned bytes = read_frame(p.leader, from, max_bytes);
    err_t e = store_replicate(p.replica->store, from, bytes.bytes);
    pin_release(&bytes);
    return e;
}

void pair_copy(struct pair p, size_t frame_bytes)
{
    while (store_replicate_position(p.replica->store) < store_log_max(p.leader->store))
        EXPECT_OK(pair_send_frame(p, frame_bytes));
    fake_tasks_settle(&p.replica->tasks);
}

void pair_synchronize(struct pair p)
{
    int64_t end = store_log_max(p.leader->store);
    pair_copy(p, 1000);
    pair_confirm(p.leader, end);
    pair_confirm(p.replica, end);
    EXPECT_EQ(store_log_visible(p.leader->store), end);
    EXPECT_EQ(store_log_visible(p.replica->store), end);
}

void pair_expect_prefix(struct pair p)
{
    struct buf original = BUF_EMPTY;
    struct buf copy = BUF_EMPTY;
    int64_t from = store_log_min(p.replica->store);
    int64_t to = store_log_max(p.replica->store);
    EXPECT(to <= store_log_max(p.leader->store));
    pair_read_log(p.leader, from, to, &original);
    pair_read_log(p.replica, from, to, &copy);
    EXPECT(slice_eq(buf_slice(&original), buf_slice(&copy)));
    buf_done(&original);
    buf_done(&copy);
}

static void read_queue(struct store_fixture *f, struct read_request r, struct buf *out)
{
    r.max_messages = r.max_scan = 32;
    r.max_bytes = 1 << 20;
    while (r.offset < store_max_offset(f->store, r.topic, r.queue_id)) {
        struct read_result got;
        store_fixture_read_all(f, &r, &got);
        for (size_t i = 0; i < got.slices; i++)
            buf_put_slice(out, got.slice[i].bytes);
        EXPECT(got.next_offset > r.offset);
        r.offset = got.next_offset;
        read_result_release(&got);
    }
}

void pair_expect_same_queue(struct pair p, const char *topic, int32_t queue_id)
{
    struct buf original = BUF_EMPTY;
    struct buf copy = BUF_EMPTY;
    struct read_request r = {.topic = slice_text(topic), .queue_id = queue_id};
    EXPECT_EQ(store_fixture_max(p.replica, topic, queue_id),
              store_fixture_max(p.leader, topic, queue_id));
    r.offset = store_fixture_min(p.replica, topic, queue_id);
    EXPECT_EQ(r.offset, store_fixture_min(p.leader, topic, queue_id));
    read_queue(p.leader, r, &original);
    read_queue(p.replica, r, &copy);
    EXPECT(original.n > 0);
    EXPECT(slice_eq(buf_slice(&original), buf_slice(&copy)));
    buf_done(&original);
    buf_done(&copy);
}

static void count_found(void *ctx, struct store_found *found)
{
    *(size_t *)ctx = found->count;
    for (size_t i = 0; i < found->count; i++)
        pin_release(&found->record[i]);
}

size_t pair_count_key(struct store_fixture *f, const char *topic, const char *key)
{
    size_t count = SIZE_MAX;
    struct store_find find = {
        .topic = slice_text(topic), .key = slice_text(key), .end_ms = INT64_MAX, .max = FIND_MAX};
    store_find(f->store, &find, count_found, &count);
    fake_tasks_settle(&f->tasks);
    EXPECT(count != SIZE_MAX);
    return count;
}

void pair_flip(struct store_fixture *f, int64_t log_offset, uint8_t mask)
{
    char path[PATH_BYTES];
    int64_t in_file = log_offset % f->options.log_file_bytes;
    segment_path(path, "/store/commitlog", log_offset - in_file);
    sim_fs_flip(f->disk, path, in_file, mask);
}

const char *pair_long_topic(void)
{
    static char name[RECORD_TOPIC_MAX_V1 + 2] = "%RETRY%";
    memset(name + strlen(name), 'G', sizeof name - 1 - strlen(name));
    return name;
}
