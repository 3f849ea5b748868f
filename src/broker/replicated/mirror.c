/* A follower's side of the replicated state: it applies each confirmed batch to its store and to
 * its files. Thread: the store's loop. */
#include "broker/broker.h"

#include "base/log.h"
#include "broker/replicated/replay.h"
#include "broker/replicated/state_files.h"
#include "broker/replicated/topic_policies.h"
#include "meta/names.h"
#include "rpc/rpc.h"
#include "store/replica.h"

#include <stdlib.h>

struct state_mirror {
    struct store *store;
    struct batch_reader reader;
    struct state_files *files;
    struct buf policies; /* as the store has them */
    bool has_policies;
    bool has_files;
    bool has_deleted;  /* in this batch; a deletion also lifts the topic's policies */
    int64_t opened_at; /* the end of the log when the mirror started */
};

static void update_store(struct state_mirror *mirror)
{
    const struct batch_reader *reader = &mirror->reader;
    store_keep_from(mirror->store, reader->full_log_offset);
    if (!mirror->has_deleted && !(reader->changed & state_item_bit(STATE_POLICIES))) return;
    struct slice policies = buf_slice(&reader->image.items[STATE_POLICIES]);
    topic_policies_apply(mirror->store, buf_slice(&mirror->policies), policies,
                         !mirror->has_policies);
    buf_clear(&mirror->policies);
    buf_put_slice(&mirror->policies, policies);
    mirror->has_policies = true;
    mirror->has_deleted = false;
}

/* A store that has run outside the group has files that are newer than the state in its log. The
 * files therefore stay as they are until a leader has sent a batch. */
static void update_files(struct state_mirror *mirror, int64_t log_offset)
{
    if (log_offset < mirror->opened_at) return;
    state_files_mark(mirror->files, mirror->has_files ? mirror->reader.changed : UINT32_MAX);
    state_files_clear_preferred(mirror->files);
    mirror->has_files = true;
}

static void delete_topic(void *ctx, struct slice topic, int64_t log_offset)
{
    struct state_mirror *mirror = ctx;
    (void)log_offset;
    store_delete_topic(mirror->store, topic);
    mirror->has_deleted = true;
}

static void report_unreadable(err_t e)
{
    log_warn("state.unreadable error=\"%s\" text=\"this follower cannot become the leader until it "
             "has received a full copy of the state\"",
             err_text(e));
    err_free(e);
}

static void take_record(void *ctx, const struct message *m)
{
    struct state_mirror *mirror = ctx;
    struct batch_reader *reader = &mirror->reader;
    err_t e = batch_reader_feed(reader, m->body, m->queue_offset, m->log_offset);
    if (e) report_unreadable(e);
    if (!reader->has_image || !(reader->changed || mirror->has_deleted)) return;
    update_store(mirror);
    update_files(mirror, m->log_offset);
    reader->changed = 0;
}

struct state_mirror *state_mirror_new(const struct broker_options *options, struct store *replica)
{
    struct state_mirror *mirror = must_zero(sizeof *mirror);
    struct batch_reader *reader = &mirror->reader;
    mirror->store = replica;
    mirror->opened_at = store_log_max(replica);
    mirror->files = state_files_new(options->config->store.root, options->fs,
                                    rpc_tasks(options->loop), &reader->image);
    struct map deleted = MAP_EMPTY;
    err_t e = state_replay(replica, 0, reader, &deleted);
    map_done(&deleted);
    if (e) report_unreadable(e);
    if (reader->has_image) update_store(mirror);
    reader->changed = 0;
    reader->deleted = delete_topic;
    reader->ctx = mirror;
    store_on_record(replica, SLICE(STATE_TOPIC), take_record, mirror);
    return mirror;
}

void state_mirror_free(struct state_mirror *mirror)
{
    if (!mirror) return;
    store_on_record(mirror->store, SLICE(STATE_TOPIC), NULL, NULL);
    state_files_free(mirror->files);
    batch_reader_done(&mirror->reader);
    buf_done(&mirror->policies);
    free(mirror);
}
