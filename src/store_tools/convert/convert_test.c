/* Interruptions and rare states, with databases in memory. tests/system/store/convert has stores
 * that the Java broker wrote. */
#include "store_tools/tools_fixture.h"

#include "base/config/config.h"
#include "timer/timer.h"

#include <stdlib.h>

#define TIMER(key, more)                                                                           \
    "REAL_TOPIC\1TopicA\2REAL_QID\0010\2TIMER_OUT_MS\0011700000200000\2UNIQ_KEY\1" key "\2" more
#define POP(offset)                                                                                \
    "{'groupId':'g','topicId':'TopicA','queueId':0,'popTime':1,'offset':" #offset "}"

static struct entry {
    const char *path, *family;
    struct slice key, value;
} entries[8];
static size_t entry_count;
static struct tools_fixture *t;
static struct config config;
static struct convert_options options;

static err_t read_database(const char *path, const char *family, tools_rocksdb_entry *each,
                           void *ctx)
{
    struct file_info info;
    err_t e = fs_info(t->options.fs, path, &info);
    for (const struct entry *at = entries; !e && at < entries + entry_count; at++) {
        if (!strcmp(at->path, path) && !strcmp(at->family, family))
            e = each(ctx, at->key, at->value);
    }
    return e;
}

static void put(const char *path, const char *family, struct slice key, struct slice value)
{
    char file[64];
    snprintf(file, sizeof file, "%s/1.sst", path);
    EXPECT_OK(fs_put_file(t->options.fs, file, SLICE("data")));
    entries[entry_count++] = (struct entry){path, family, key, value};
}

static void put_pop(const char *value)
{
    put("/store/kvStore", "popState", SLICE(""), slice_text(value));
}

static void put_offsets(const char *text)
{
    EXPECT_OK(fs_put_file(t->options.fs, "/store/config/consumerOffset.json", slice_text(text)));
}

static void append(const char *topic, const char *properties)
{
    struct message m = store_fixture_message(topic, 0, "body");
    struct appended place;
    m.properties = slice_text(properties);
    store_fixture_open(t->s);
    EXPECT_OK(store_fixture_try(t->s, &m, &place));
    store_fixture_close(t->s);
}

/* Makes a store with one waiting timer, and one unacknowledged message. */
static void begin(const char *settings)
{
    t = tools_fixture_new(false);
    t->options.json = true;
    entry_count = 0;
    config_init(&config, CONFIG_BROKER);
    EXPECT_OK(config_load(
        &config,
        SLICE("brokerName=b\npopConsumerKVServiceEnable=true\nmappedFileSizeTimerLog=4096"),
        "test"));
    EXPECT_OK(config_load(&config, slice_text(settings), "test"));
    options = (struct convert_options){
        .config = &config, .memory_limit_bytes = 1 << 20, .read_rocksdb = read_database};
    options.pop_groups = SLICE("g");
    append(TIMER_TOPIC, TIMER("a", ""));
    put("/store/rocksdbstore", "timer", SLICE("timeline_checkpoint"), SLICE("\0\0\0\0\0\0\0\1"));
    put_pop(POP(3));
    put_offsets("{'offsetTable':{'TopicA@g':{0:2}},'pullOffsetTable':{'TopicA@g':{0:9}}}");
}

static void end(void)
{
    config_done(&config);
    tools_fixture_free(t);
}

static err_t convert(void)
{
    free(t->text);
    t->options.out = open_memstream(&t->text, &t->bytes);
    err_t e = tools_convert(&t->options, &options);
    fclose(t->options.out);
    return e;
}

static bool file_has(const char *path, const char *text)
{
    struct slice bytes = sim_fs_peek(t->s->disk, path);
    return bytes.p && memmem(bytes.p, bytes.n, text, strlen(text));
}

static void expect_converted(void)
{
    struct timer_check check;
    EXPECT(file_has("/store/config/consumerOffset.json", "0:9\n"));
    EXPECT(file_has("/store/before-convert/config/consumerOffset.json", "{0:2}"));
    EXPECT(file_has("/store/before-convert/kvStore/1.sst", "data"));
    EXPECT(sim_fs_peek(t->s->disk, "/store/before-convert/checkpoint").n);
    EXPECT_OK(timers_read_check("/store", t->options.fs, &check));
    EXPECT_EQ(check.flushed, (check.queue_offset + 1) * TIMER_UNIT_BYTES);
    store_fixture_open(t->s);
    EXPECT_EQ(store_fixture_max(t->s, TIMER_TOPIC, 0), 2);
    for (int i = 0; i < FIXTURE_MESSAGES; i++) {
        EXPECT(tools_fixture_serves(t, i));
    }
}

static void note_stop(void *was_stopped)
{
    *(bool *)was_stopped = true;
}

static void interrupt_each_change(void (*end_process)(struct sim_fs *))
{
    bool was_stopped = true;
    for (uint64_t nth = 1; was_stopped; nth++) {
        struct store_survey survey;
        begin("");
        was_stopped = false;
        sim_fs_stop_at(t->s->disk, nth, note_stop, &was_stopped);
        err_free(convert());
        sim_fs_stop_at(t->s->disk, 0, NULL, NULL);
        end_process(t->s->disk);
        sim_fs_restart(t->s->disk);
        err_t refusal = tools_survey(&t->options, &survey);
        EXPECT(was_stopped || (!refusal && nth > 50));
        if (refusal) EXPECT_OK(convert());
        err_free(refusal);
        EXPECT_OK(tools_survey(&t->options, &survey));
        expect_converted();
        end();
    }
}

TEST(convert, is_complete_or_repeatable_after_a_kill_at_each_change)
{
    interrupt_each_change(sim_fs_stop);
}

TEST(convert, is_complete_or_repeatable_after_a_power_cut_at_each_change)
{
    interrupt_each_change(sim_fs_cut_power);
}

TEST(convert, loses_nothing_when_any_one_call_fails)
{
    bool has_failed = true;
    for (uint64_t nth = 1; has_failed; nth++) {
        begin("");
        uint64_t before = sim_fs_calls(t->s->disk, SIM_ANY);
        sim_fs_fail(t->s->disk, SIM_ANY, nth, false, ERR_IO);
        err_t e = convert();
        has_failed = sim_fs_calls(t->s->disk, SIM_ANY) - before >= nth;
        sim_fs_heal(t->s->disk);
        if (e) EXPECT_OK(convert());
        err_free(e);
        expect_converted();
        end();
    }
}

static void expect_refusal(const char *reason)
{
    uint64_t changes = sim_fs_calls(t->s->disk, SIM_CHANGES);
    err_t e = convert();
    EXPECT(e && strstr(err_text(e), reason));
    EXPECT_EQ(sim_fs_calls(t->s->disk, SIM_CHANGES), changes);
    err_free(e);
    end();
}

TEST(convert, refuses_before_its_first_change)
{
    begin("");
    options.memory_limit_bytes = 2000;
    expect_refusal("more memory");
    begin("brokerRole=SLAVE");
    expect_refusal("exportPopRecord");
    begin("");
    put_pop("{}");
    expect_refusal("kvStore, column family popState: an entry");
    begin("");
    put("/store/rocksdbstore", "trans", SLICE("\0\0\0\0\0\0\0\7@T@K"), SLICE("12345678"));
    expect_refusal("(1, the first at commit log offset 7)");
    begin("storeType=defaultRocksDB\nconfigManagerVersion=v2");
    put("/store/consumequeue", "default", SLICE(""), SLICE(""));
    put("/store/config/rdb", "default", SLICE("\1\0\3\2\0\1T"),
        SLICE("\1{'attributes':{'queue.type':'BatchCQ'}}"));
    expect_refusal("topic T: RocksDB has no batch queues");
}

static void expect_offset(const char *offset, const char *pops)
{
    EXPECT_OK(convert());
    EXPECT(file_has("/store/config/consumerOffset.json", offset));
    EXPECT(strstr(t->text, pops));
    end();
}

TEST(convert, moves_no_offset_past_a_message_that_may_be_unconsumed)
{
    begin("enablePopBufferMerge=true");
    expect_offset("0:2\n", "\"pops\":0");
    begin(""); /* The group has changed to pulling. */
    options.pop_groups = SLICE("");
    put_offsets("{'offsetTable':{'TopicA@g':{0:5}},'pullOffsetTable':{'TopicA@g':{0:9}}}");
    expect_offset("0:5\n", "\"pops\":1");
    begin(""); /* It has pulled from where its last pop began. */
    options.pop_groups = SLICE("");
    expect_offset("0:2\n", "\"pops\":0");
    begin(""); /* The group was reset to just before a message in flight. */
    options.pop_groups = SLICE("");
    put_offsets("{'offsetTable':{'TopicA@g':{0:0}}}");
    expect_offset("0:0\n", "\"pops\":0");
    begin(""); /* The group was reset. */
    put_pop(POP(1000));
    expect_offset("0:9\n", "\"pops\":1");
    begin(""); /* The broker was killed before it saved the offset. */
    put_offsets("{}");
    expect_offset("0:3\n", "\"pops\":0");
}

TEST(convert, a_recall_cancels_a_later_roll_but_not_a_later_send)
{
    begin("");
    options.is_dry_run = true;
    append(TIMER_TOPIC, TIMER("recall", "TIMER_DEL_UNIQKEY\1TopicA+a\2"));
    append(TIMER_TOPIC, TIMER("a", "TIMER_ROLL_LABEL\1R\2"));
    EXPECT_OK(convert());
    EXPECT(strstr(t->text, "\"timers\":0"));
    append(TIMER_TOPIC, TIMER("a", ""));
    append("%RETRY%g", TIMER("a", ""));
    EXPECT_OK(convert());
    EXPECT(strstr(t->text, "\"timers\":1"));
    end();
}

enum { MANY_POPS = 1500, MANY_TIMERS = 17000 };

static err_t read_many_pops(const char *path, const char *family, tools_rocksdb_entry *each,
                            void *ctx)
{
    err_t e = read_database(path, family, each, ctx);
    for (int i = 1; !e && i < MANY_POPS && !strcmp(family, "popState"); i++) {
        char value[128];
        snprintf(value, sizeof value,
                 "{'groupId':'g','topicId':'TopicA','queueId':0,'popTime':%d,'offset':1}", i);
        e = each(ctx, SLICE(""), slice_text(value));
    }
    return e;
}

TEST(convert, writes_more_timers_and_pops_than_one_file_or_one_flush_holds)
{
    struct timer_check check;
    begin("mappedFileSizeTimerLog=1000000");
    options.read_rocksdb = read_many_pops;
    options.memory_limit_bytes = 4 << 20;
    store_fixture_open(t->s);
    for (int64_t i = 1; i < MANY_TIMERS; i++) {
        char properties[64];
        struct message m = store_fixture_message(TIMER_TOPIC, 0, "");
        struct appended place;
        int64_t due_ms = t->options.now_ms + (i - MANY_TIMERS / 2) * 300000; /* Two months. */
        snprintf(properties, sizeof properties, "REAL_TOPIC\1T\2TIMER_OUT_MS\1%lld\2",
                 (long long)due_ms);
        m.properties = slice_text(properties);
        EXPECT_OK(store_fixture_try(t->s, &m, &place));
        fake_tasks_settle(&t->s->tasks);
    }
    store_fixture_close(t->s);
    EXPECT_OK(convert());
    EXPECT_OK(timers_read_check("/store", t->options.fs, &check));
    EXPECT_EQ(check.flushed / TIMER_UNIT_BYTES, MANY_TIMERS + 1);
    store_fixture_open(t->s);
    EXPECT_EQ(store_fixture_max(t->s, TIMER_TOPIC, 0), MANY_TIMERS + MANY_POPS);
    end();
}
