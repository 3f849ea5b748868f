/* groups_snapshot.h: the flat copy from which a worker makes the text of subscriptionGroup.json.
 *
 * A snapshot is in the machine's byte order and never leaves the process. Thread: any.
 */
#ifndef SKYLARK_META_GROUPS_SNAPSHOT_H
#define SKYLARK_META_GROUPS_SNAPSHOT_H

#include "codec/body/body_group_config.h"

/* Starts a snapshot in an empty buffer, with the table's version and prohibitions. */
void groups_snapshot_begin(const struct group_table *table, struct buf *snapshot);
/* Appends a copy of one group, with all that it points to. */
void groups_snapshot_add(const struct group_config *group, struct buf *snapshot);
/* Appends the text of the file to `out`. */
void groups_snapshot_render(struct slice snapshot, struct buf *out);
/* Appends the body of a reply to GET_ALL_SUBSCRIPTIONGROUP_CONFIG to `out`. */
void groups_snapshot_render_reply(struct slice snapshot, struct buf *out);

#endif
