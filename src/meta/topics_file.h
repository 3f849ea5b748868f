/* topics_file.h: the format of topics.json, and the flat copy from which a worker makes its text.
 *
 * A snapshot is in the machine's byte order and never leaves the process. Thread: any.
 */
#ifndef SKYLARK_META_TOPICS_FILE_H
#define SKYLARK_META_TOPICS_FILE_H

#include "codec/body/body_topic_config.h"

struct topics_file {
    struct data_version version;
    BEAN_LIST(struct topic_config) topics;
};

extern const struct bean topics_file_bean;

/* Starts a snapshot in an empty buffer. */
void topics_snapshot_begin(const struct data_version *version, struct buf *snapshot);
/* Appends a copy of one topic, with its texts. */
void topics_snapshot_add(const struct topic_config *topic, struct buf *snapshot);
/* Reads a snapshot. Texts borrow from it, and lists lie in the arena, which has no limit. */
struct topics_file topics_snapshot_read(struct slice snapshot, struct arena *arena);
/* Appends the JSON text of a snapshot to `out`. */
void topics_snapshot_render(struct slice snapshot, struct buf *out);

#endif
