/* Backs up the messages that a drain has moved to a group whose backup lacks them, and stores them
 * here again after a restore (DR8). Each restored replica has their file, so an entry among the
 * repeats says whether the group still has to do that. */
#include "broker/backup/backup.h"

#include "broker/resize/drain_state/receivers.h"
#include "broker/resize/move/item.h"
#include "broker/resize/move/receive.h"
#include "broker/write_gate.h"

#include <stdio.h>
#include <stdlib.h>

struct moved_item {
    struct broker *broker;
    size_t size;
    uint8_t bytes[];
};

void moved_collect(struct broker *b, struct backup_files *out)
{
    struct buf items = BUF_EMPTY;
    buf_put_slice(&items, buf_slice(&feature_backup(b)->moved));
    receivers_copy_overdue(b, &items);
    backup_files_set(out, BACKUP_MOVED, buf_slice(&items));
    buf_done(&items);
}

err_t moved_load(struct broker *b)
{
    char path[TABLE_PATH_BYTES];
    struct broker_backup *backup = feature_backup(b);
    if (!map_get(&backup->repeats, SLICE(BACKUP_MOVED))) return NULL;
    snprintf(path, sizeof path, "%s/" BACKUP_MOVED, b->cfg->store.root);
    err_t e = fs_read_file(b->options.fs, path, BACKUP_FILE_MAX_BYTES, &backup->moved);
    if (err_code(e) != ERR_NOT_FOUND) return e;
    err_free(e);
    return NULL;
}

static void on_stored(void *ctx, err_t e)
{
    struct moved_item *item = ctx;
    if (!item->broker->stopping) {
        struct broker_backup *backup = feature_backup(item->broker);
        backup->moved_in_flight--;
        if (e && err_code(e) != ERR_TOPIC_NOT_FOUND)
            buf_put(&backup->moved, item->bytes, item->size);
    }
    err_drop(e, "the message is tried again, unless its topic was deleted");
    free(item);
}

/* Each goes alone, so that one refusal neither holds up nor repeats the others. */
void moved_store(struct broker *b)
{
    struct broker_backup *backup = feature_backup(b);
    if (!backup->moved.n || backup->moved_in_flight || write_gate_refusal(b)) return;
    struct buf all = backup->moved;
    struct slice rest = buf_slice(&all);
    struct move_item parsed;
    int count = 0;
    while (count < MOVE_ITEMS_MAX && move_item_next(&rest, &parsed))
        count++;
    backup->moved = BUF_EMPTY;
    if (count == MOVE_ITEMS_MAX) buf_put_slice(&backup->moved, rest);
    rest = buf_slice(&all);
    for (struct slice at = rest; count-- && move_item_next(&rest, &parsed); at = rest) {
        struct moved_item *item = must_alloc(sizeof *item + at.n - rest.n);
        *item = (struct moved_item){b, at.n - rest.n};
        memcpy(item->bytes, at.p, item->size);
        backup->moved_in_flight++;
        move_store_items(b, slice_of(at.p, item->size), 0, on_stored, item);
    }
    buf_done(&all);
}
