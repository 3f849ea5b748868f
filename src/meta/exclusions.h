/* exclusions.h: the consumers that an administrator has taken out of a group.
 *
 * Each is one attribute of the group: "excluded.ID", with the time of the exclusion in ms since
 * 1970 as its value. So two commands at once do not undo each other. In ID, the bytes that an edit
 * of attributes cannot carry are written as %XX. No I/O. Thread: any.
 */
#ifndef SKYLARK_META_EXCLUSIONS_H
#define SKYLARK_META_EXCLUSIONS_H

#include "base/buf.h"
#include "codec/body/body_group_config.h"

#define EXCLUSION_PREFIX "excluded."

enum {
    EXCLUSIONS_MAX = 100, /* of one group */
    EXCLUSION_ID_MAX_BYTES = 255,
};

struct exclusion {
    struct slice key;       /* of the attribute */
    struct slice client_id; /* in `text` */
    int64_t since_ms;
    uint8_t text[EXCLUSION_ID_MAX_BYTES];
};

static inline bool exclusion_is_key(struct slice key)
{
    return slice_starts(key, SLICE(EXCLUSION_PREFIX));
}

/* Appends the key of the attribute that excludes the client. */
void exclusion_put_key(struct buf *out, struct slice client_id);

/* Walks over the group's exclusions; *at starts as 0. It skips keys that name no client. */
bool exclusions_next(const struct group_config *group, size_t *at, struct exclusion *out);
bool exclusions_have(const struct group_config *group, struct slice client_id);

/* Appends the command that excludes the client or lets it back, quoted for a shell. */
void exclusion_put_command(struct buf *out, bool includes, struct slice group,
                           struct slice client_id);

#endif
