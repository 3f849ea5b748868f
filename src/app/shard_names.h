/* shard_names.h: derives the names and directories of a shard from those of shard 0, which keeps
 * the configured ones. Stored data depends on these rules. No disk I/O. Threads: any. */
#ifndef SKYLARK_APP_SHARD_NAMES_H
#define SKYLARK_APP_SHARD_NAMES_H

#include "base/slice.h"

enum { SHARDS_MAX = 32 }; /* The upper bound of the key `shards`. */

/* The caller frees the results of the next three functions. `index` is at least 1. */

/* Returns "NAME-shardINDEX". */
char *shard_name(const char *name, size_t index);

/* Returns the shard's counterpart of `path`: a sibling, or, if `path` lies below the store `root`,
 * the same place below the sibling of `root`. */
char *shard_path(const char *root, struct slice path, size_t index);

/* Applies shard_path() to each of the paths, which are separated by commas. Keeps NULL. */
char *shard_path_list(const char *root, const char *paths, size_t index);

/* Returns the path without slashes at its end. */
struct slice shard_trim_path(struct slice path);

#endif
