/* Reads the mark that `skylark store restore` leaves, and removes it when it has served. */
#include "failover/node.h"

#include "base/config/properties_file.h"
#include "store/backup.h"
#include "store/replica.h"
#include "store/tier.h"

#include <limits.h>
#include <stdio.h>

static const char *mark_path(const struct failover *node, char out[static PATH_MAX])
{
    snprintf(out, PATH_MAX, "%s/" RESTORED_MARK, node->cfg->store.root);
    return out;
}

static bool parse_mark(struct failover *node, struct slice text)
{
    struct arena arena = ARENA_EMPTY;
    struct properties properties;
    bool is_valid = true;
    properties_file_begin(&properties, text);
    for (struct slice key, value; properties_file_next(&properties, &arena, &key, &value);) {
        if (slice_eq(key, SLICE("logEnd"))) is_valid &= slice_to_i64(value, &node->restored_end);
        if (!slice_eq(key, SLICE("groupId")) || !value.n || *node->identity.token) continue;
        is_valid &= group_is_token(value);
        if (is_valid) memcpy(node->identity.group_id, value.p, value.n);
    }
    arena_done(&arena);
    return is_valid && node->restored_end >= 0;
}

err_t restored_store_load(struct failover *node)
{
    char path[PATH_MAX];
    struct buf text = BUF_EMPTY;
    err_t e = fs_read_file(node->options.fs, mark_path(node, path), RESTORED_MARK_MAX_BYTES, &text);
    if (!e && !parse_mark(node, buf_slice(&text)))
        e = err_new(ERR_CORRUPT, "%s is damaged; restore the store again", path);
    buf_done(&text);
    if (err_code(e) != ERR_NOT_FOUND) return e;
    err_free(e);
    return NULL;
}

err_t restored_store_forget(struct failover *node)
{
    char path[PATH_MAX];
    if (node->restored_end < 0) return NULL;
    err_t e = fs_remove_for_good(node->options.fs, mark_path(node, path));
    if (!e) node->restored_end = -1;
    return e;
}

/* A follower of a restored leader keeps the mark at first, because it may have to take its place.
 */
void restored_store_step(struct failover *node)
{
    if (node->restored_end < 0 || !node->store || node_now(node) < node->retry_ms) return;
    bool follows_source =
        node->follower.streaming &&
        epochs_at(&node->epochs, node->restored_end - 1).epoch == node->view.record.epoch;
    if (!follows_source && store_log_confirmed(node->store) <= node->restored_end) return;
    if (follows_source) store_tier_follow_source(node->store);
    err_t e = restored_store_forget(node);
    if (e) node_failed(node, e);
}
