/* start_bench.c: how much longer a store takes to open with the manifest of a large tier.
 *
 * It generates one segment for each GB, all with 16,000 queues. A start reads no object, so none
 * is written, and the commit log has only its last file. */
#include "base/log.h"
#include "kit/fake_tasks.h"
#include "os/random.h"
#include "store/log/segment.h"
#include "store/tier/manifest/local_copy.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

enum { TOPICS = 2000, QUEUES = 16000, FILE_BYTES = 1 << 30, OBJECTS = 128, MESSAGES = 64 };

#define START_MS INT64_C(1700000000000)

static char names[TOPICS][16];

static void must(err_t e)
{
    if (!e) return;
    fprintf(stderr, "%s\n", err_text(e));
    exit(1);
}

/* Returns a manifest with only the last segment, whose queues have the bytes of all. */
static struct manifest *begin_manifest(int64_t segments)
{
    static struct tier_share shares[QUEUES];
    static int64_t data_bytes[OBJECTS];
    struct manifest *m = manifest_new();
    struct buf table = BUF_EMPTY;
    struct segment_id id = {1, (segments - 1) * FILE_BYTES};
    for (int i = 0; i < OBJECTS; i++)
        data_bytes[i] = FILE_BYTES / OBJECTS;
    for (int i = 0; i < QUEUES; i++)
        shares[i] = (struct tier_share){
            .topic = slice_text(names[i % TOPICS]),
            .queue_id = i / TOPICS,
            .end_offset = segments * MESSAGES,
            .bytes = segments * (FILE_BYTES / QUEUES),
            .last_log_offset = id.log_start,
        };
    struct tier_commit commit = {segments * FILE_BYTES, shares, QUEUES, data_bytes, OBJECTS, 4};
    m->header.position = (struct tier_position){1, segments};
    manifest_add_segment(m, &id, &commit, &table);
    for (size_t i = 0; i < m->topic_count; i++)
        m->topics[i].kept_from = 0;
    buf_done(&table);
    return m;
}

static void generate_manifest(const char *root, int64_t segments)
{
    struct manifest *m = begin_manifest(segments);
    struct tier_segment segment = m->segments[0];
    struct random random;
    struct buf bytes = BUF_EMPTY;
    random_init(&random, 1);
    m->segment_count = (size_t)segments;
    m->segments = must_realloc(m->segments, m->segment_count * sizeof segment);
    for (int64_t i = 0; i < segments; i++) {
        segment.id = (struct segment_id){1, i * FILE_BYTES, 1, i, random_u64(&random)};
        segment.log_end = (i + 1) * FILE_BYTES;
        segment.first_ms = START_MS - (segments - i) * 60000;
        segment.last_ms = segment.first_ms + 59000;
        segment.live_bytes = segment.record_bytes = FILE_BYTES - random_below(&random, 1 << 20);
        segment.stored_bytes = FILE_BYTES + random_below(&random, 1 << 26);
        m->segments[i] = segment;
    }
    must(manifest_encode(m, &bytes));
    must(local_copy_save(fs_real(), root, buf_slice(&bytes), ORIGIN_LEADER));
    printf("manifest_bytes=%zu memory_bytes=%zu ", bytes.n, manifest_memory_bytes(m));
    buf_done(&bytes);
    manifest_unref(&m);
}

static void close_store(struct store *s, struct fake_tasks *tasks)
{
    must(store_close(s));
    fake_tasks_settle(tasks);
}

static void generate_log(const struct store_options *o, struct fake_tasks *tasks, int64_t start)
{
    char path[PATH_BYTES];
    struct file *file;
    struct store *s;
    snprintf(path, sizeof path, "%s/commitlog/%020" PRId64, o->root, start);
    must(fs_put_file(fs_real(), path, SLICE("")));
    must(fs_open(fs_real(), path, FILE_WRITE, &file));
    must(file_set_size(file, FILE_BYTES));
    file_close(file);
    must(store_open(o, fs_real(), &tasks->tasks, &s));
    for (int i = 0; i < QUEUES; i++) {
        struct appended at;
        snprintf(names[i % TOPICS], sizeof *names, "topic-%d", i % TOPICS);
        struct message m = {
            .topic = slice_text(names[i % TOPICS]), .queue_id = i / TOPICS, .body = SLICE("x")};
        must(store_append(s, &m, 1, STORE_WAIT_WRITE, NULL, NULL, &at));
    }
    close_store(s, tasks);
}

static double measure_start_ms(const struct store_options *o, struct fake_tasks *tasks,
                               int64_t segments)
{
    struct timespec from, to;
    struct store *s;
    clock_gettime(CLOCK_MONOTONIC, &from);
    must(store_open(o, fs_real(), &tasks->tasks, &s));
    clock_gettime(CLOCK_MONOTONIC, &to);
    if (store_tier_status(s).segments != segments)
        must(err_new(ERR_CORRUPT, "the store has not loaded the manifest"));
    close_store(s, tasks);
    return (double)(to.tv_sec - from.tv_sec) * 1e3 + (double)(to.tv_nsec - from.tv_nsec) / 1e6;
}

int main(int argc, char **argv)
{
    char root[PATH_BYTES / 2], objects[PATH_BYTES];
    int32_t terabytes;
    struct fake_tasks tasks;
    if (argc != 3 || strlen(argv[1]) > sizeof root / 2 ||
        !slice_to_i32(slice_text(argv[2]), &terabytes) || terabytes < 1 || terabytes > 500) {
        fprintf(stderr, "usage: tier_start_bench DIRECTORY TERABYTES (1 to 500)\n");
        return 2;
    }
    int64_t segments = terabytes * 1000;
    snprintf(root, sizeof root, "%s/tier-start-bench", argv[1]);
    snprintf(objects, sizeof objects, "%s/objects", root);
    struct store_options o = {.root = root,
                              .log_file_bytes = FILE_BYTES,
                              .queue_file_entries = 300000,
                              .max_message_bytes = 4 << 20};
    log_set_level(LOG_ERROR);
    fake_tasks_init(&tasks, START_MS);
    must(fs_remove_tree(fs_real(), root));
    generate_log(&o, &tasks, segments * FILE_BYTES);
    double without_ms = measure_start_ms(&o, &tasks, 0);
    generate_manifest(root, segments);
    o.tier = (struct tier_options){{.directory = objects}, "c", "b"};
    printf("start_ms_without=%.0f start_ms_with=%.0f\n", without_ms,
           measure_start_ms(&o, &tasks, segments));
    fake_tasks_done(&tasks);
    must(fs_remove_tree(fs_real(), root));
    return 0;
}
