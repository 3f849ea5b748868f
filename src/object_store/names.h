/* names.h: object keys that mean the same in every back end. Thread: any. */
#ifndef SKYLARK_OBJECT_STORE_NAMES_H
#define SKYLARK_OBJECT_STORE_NAMES_H

#include "base/buf.h"

enum { OBJECT_NAME_MAX = 160, OBJECT_PREFIX_BYTES = 2 * OBJECT_NAME_MAX + 3 };

/* Appends any text as one level of a key, in at most OBJECT_NAME_MAX bytes. Letters, digits, '-',
 * '_' and inner dots stay; other bytes become "=XX". A name that gets too long ends in its hash. */
void object_name_escape(struct slice name, struct buf *out);

/* Writes "<cluster>/<broker name>/", escaped. */
void object_group_prefix(const char *cluster, const char *broker_name,
                         char out[static OBJECT_PREFIX_BYTES]);

/* Returns whether each level has 1 to 255 of the bytes above, and starts with no dot. A prefix is
 * empty or ends with '/'. Calls with other keys fail, and listings leave them out. */
bool object_key_is_valid(struct slice key, bool is_prefix);

#endif
