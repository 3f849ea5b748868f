#include "broker/master_slave/change_feed.h"

#include "auth/changes.h"
#include "broker/classes/classes.h"
#include "broker/feature.h"
#include "broker/group_settings.h"
#include "broker/replicated/offset_changes.h"
#include "broker/replicated/tier_position.h"

#include <stdlib.h>

enum {
    OFFSETS_KEPT_BYTES = 1 << 20,
    OFFSETS_REPLY_MAX_BYTES = 8 << 20,
    DELETIONS_KEPT_BYTES = 256 << 10,
    READER_MS = 1000,
};

/* The last part of a list that only grows. */
struct list_tail {
    struct buf bytes;
    int64_t start;
};

struct change_feed {
    struct broker *broker;
    int64_t run; /* 0 until a slave asks */
    struct list_tail offsets, deletions;
    uint64_t classes_version;
    int64_t rewound_ms;
    int64_t read_ms; /* monotonic */
};

static int64_t tail_end(const struct list_tail *tail)
{
    return tail->start + (int64_t)tail->bytes.n;
}

static void tail_limit(struct list_tail *tail, size_t max_bytes)
{
    if (tail->bytes.n <= max_bytes) return;
    tail->start = tail_end(tail);
    buf_done(&tail->bytes);
}

static bool tail_read(const struct list_tail *tail, int64_t from, struct slice *out)
{
    if (from < tail->start || from > tail_end(tail)) return false;
    *out = tail->bytes.n ? slice_skip(buf_slice(&tail->bytes), (size_t)(from - tail->start))
                         : SLICE("");
    return true;
}

struct change_feed *change_feed_new(struct broker *b)
{
    struct change_feed *feed = must_zero(sizeof *feed);
    struct file_info file;
    feed->broker = b;
    /* What the previous run did to its offsets after it last wrote them is lost. */
    err_t e = fs_info(b->options.fs, offsets_saver(b->offsets)->path, &file);
    if (err_code(e) != ERR_NOT_FOUND) feed->rewound_ms = e ? b->start_ms : file.modified_ms;
    err_free(e);
    return feed;
}

void change_feed_free(struct change_feed *feed)
{
    if (!feed) return;
    buf_done(&feed->offsets.bytes);
    buf_done(&feed->deletions.bytes);
    free(feed);
}

void change_feed_collect(struct change_feed *feed)
{
    if (!offsets_has_changes(feed->broker->offsets)) return;
    tail_limit(&feed->offsets, OFFSETS_KEPT_BYTES);
    offset_changes_append(feed->broker->offsets, &feed->offsets.bytes);
    tail_limit(&feed->offsets, OFFSETS_REPLY_MAX_BYTES);
}

void change_feed_note_rewind(struct change_feed *feed)
{
    feed->rewound_ms = tasks_wall_ms(feed->broker->tasks);
}

void change_feed_note_deletion(struct change_feed *feed, struct slice topic)
{
    change_feed_note_rewind(feed);
    tail_limit(&feed->deletions, DELETIONS_KEPT_BYTES);
    buf_put_counted(&feed->deletions.bytes, topic);
    buf_put_be64(&feed->deletions.bytes, (uint64_t)store_log_max(feed->broker->store));
}

bool change_feed_has_reader(const struct change_feed *feed)
{
    return feed->run && tasks_mono_ms(feed->broker->tasks) - feed->read_ms < READER_MS;
}

static int64_t tables_version(const struct broker *b)
{
    return (int64_t)((uint64_t)topics_version(b->topics).counter +
                     (uint64_t)groups_version(b->groups).counter +
                     (uint64_t)auth_sequence(feature_accounts(b)));
}

/* A class that a promoted slave does not know starts at the offsets of the others, and would skip
 * messages if those were newer than the class file. A gap makes each slave copy both together. */
static void break_at_class_change(struct change_feed *feed)
{
    uint64_t version = classes_file_version(feed->broker);
    if (version == feed->classes_version) return;
    feed->classes_version = version;
    tail_limit(&feed->offsets, 0);
    feed->offsets.start++;
}

void change_feed_read(struct change_feed *feed, const struct change_position *after,
                      struct buf *out)
{
    struct broker *b = feed->broker;
    struct buf settings = BUF_EMPTY;
    if (!feed->run) {
        feed->run = (int64_t)((random_u64(&b->random) ^ (uint64_t)b->start_ms << 1) | 1);
        offsets_track_changes(b->offsets);
    }
    feed->read_ms = tasks_mono_ms(b->tasks);
    change_feed_collect(feed);
    break_at_class_change(feed);
    group_settings_encode(b->settings, &settings);
    uint8_t tier[TIER_POSITION_BYTES];
    struct change_reply reply = {
        .next = {feed->run, tail_end(&feed->offsets), tail_end(&feed->deletions),
                 settings.n ? (int64_t)map_hash(buf_slice(&settings)) : 0},
        .tables = tables_version(b),
        .log_end = store_log_max(b->store),
        .now_ms = tasks_wall_ms(b->tasks),
        .rewound_ms = feed->rewound_ms,
        .deletions = buf_slice(&feed->deletions.bytes),
        .tier = tier_position_encode(b->store, tier),
    };
    bool is_same_run = after->run == feed->run;
    reply.has_gap = !is_same_run || !tail_read(&feed->offsets, after->offsets, &reply.offsets);
    if (is_same_run) tail_read(&feed->deletions, after->deletions, &reply.deletions);
    if (after->settings != reply.next.settings) reply.settings = buf_slice(&settings);
    change_reply_encode(&reply, out);
    buf_done(&settings);
}
