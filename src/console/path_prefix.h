/* path_prefix.h: the path below which browsers reach the console, such as "/mq". Thread: any. */
#ifndef SKYLARK_CONSOLE_PATH_PREFIX_H
#define SKYLARK_CONSOLE_PATH_PREFIX_H

#include "base/slice.h"

enum { PATH_PREFIX_MAX_BYTES = 128 };

/* Returns the setting, which may be NULL, without a final slash. */
struct slice path_prefix_of(const char *setting);

/* Returns a request's path without the prefix. A proxy may have removed it already. */
struct slice path_prefix_skip(struct slice prefix, struct slice path);

#endif
