/* conversion.h: what the parts of `store convert` share.
 *
 * A conversion first plans in memory: each part reads its database (`read`), sees each record of
 * the commit log (`note`), and decides (`plan`). Only these steps refuse a store, and they write
 * nothing. Then the parts `write` to CONVERT_NEW, and swap.c installs that. Thread: owner; blocks.
 */
#ifndef SKYLARK_TOOLS_CONVERT_CONVERSION_H
#define SKYLARK_TOOLS_CONVERT_CONVERSION_H

#include "base/config/config.h"
#include "base/map.h"
#include "store_tools/convert/formats.h"
#include "store_tools/rebuild.h"
#include "store_tools/survey.h"

#define CONVERT_NEW "convert-new"

/* Where the Java broker kept its state. */
struct java_layout {
    const char *queue_database; /* NULL: none. */
    bool has_queue_files;
    enum { CONFIG_IN_FILES, CONFIG_IN_V1, CONFIG_IN_SINGLE, CONFIG_IN_V2 } config;
    bool has_message_database; /* rocksdbstore */
    bool has_pop_database;
};

struct json_table {
    struct data_version version;
    struct map rows; /* From a name to its NUL-terminated JSON. */
};

struct consumer_offset {
    int32_t queue_id;
    int64_t committed, pulled; /* -1: unknown. */
    int64_t first_in_flight;   /* -1: none. */
    int64_t last_pop_end;      /* The last pop reached at least this far; 0: unknown. */
};

struct consumer_row {
    struct consumer_offset *queues;
    size_t count;
};

struct conversion {
    struct view v;
    const struct convert_options *options;
    struct java_layout layout;
    bool has_users;
    bool was_killed; /* The Java broker; v.abort also covers an earlier conversion. */
    int64_t memory_bytes;
    int64_t log_end;
    struct addr store_host; /* Of the last record. */
    struct buf key;         /* Scratch space for the keys of maps. */
    struct buf notes;       /* For the operator, one a line. */
    struct json_table topics, groups, forbidden;
    struct {
        struct data_version version;
        struct map rows; /* From TOPIC@GROUP to struct consumer_row. */
    } offsets;
    struct {
        struct map all;
        int64_t dispatched; /* Java's queues know the records before this log offset. */
        struct buf deleted_topics;
        size_t count, expired_count;
    } queues;
    struct {
        bool is_converted;
        int64_t delivered_ms, scanned_offset;
        struct map waiting, recalls;
        int64_t last_log_offset;
        int32_t last_size; /* Of the last record of the timer topic; 0: none. */
    } timers;
    struct {
        struct map unlogged; /* The keys of the checkpoints that the log still lacks. */
        size_t count;
    } pops;
    struct {
        struct map open; /* The log offsets of half messages. */
        int64_t newest_known;
    } halves;
};

/* conversion.c. Names are relative to the store. */

/* What an entry of a map takes besides its key and value, with room for the map's growth. */
enum { MAP_ENTRY_BYTES = 128 };

/* Returns the key's value, which is added with `size` zero bytes if it is absent. */
void *conversion_entry(struct conversion *c, struct map *map, struct slice key, size_t size);
/* Removes and frees such a value, if it is present. */
void conversion_forget(struct conversion *c, struct map *map, struct slice key, size_t size);
/* Errors: REFUSED if the plan has outgrown its limit. */
err_t conversion_check_memory(const struct conversion *c) MUST_CHECK;
/* Calls `each` for the entries of a column family. */
err_t conversion_read(struct conversion *c, const char *database, const char *family,
                      tools_rocksdb_entry *each, void *ctx) MUST_CHECK;
/* Returns the error for an entry that a decoder has rejected. */
err_t conversion_unknown_entry(void) MUST_CHECK;
/* Writes a file below CONVERT_NEW/config, and releases the text. */
err_t conversion_write_config(const struct conversion *c, const char *file,
                              struct buf *take_text) MUST_CHECK;

enum path_kind { PATH_ABSENT, PATH_FILE, PATH_DIRECTORY };
err_t conversion_inspect(const struct conversion *c, const char *name,
                         enum path_kind *out) MUST_CHECK;

/* layout.c */

/* Returns whether a key that has no effect in Skylark has this value. */
bool java_layout_has_setting(const struct conversion *c, const char *key, const char *value);
/* Fills c->layout. `out_found`: there is something to convert. */
err_t java_layout_find(struct conversion *c, bool *out_found) MUST_CHECK;
/* Appends the keys that must leave the configuration, one a line. */
void java_layout_list_obsolete_keys(const struct conversion *c, struct buf *out);

/* metadata.c */
err_t convert_metadata_read(struct conversion *c) MUST_CHECK;
err_t convert_metadata_write(const struct conversion *c) MUST_CHECK;

/* offsets.c */

/* Adds the queue if it is absent. The result is valid until the next call. */
struct consumer_offset *convert_offset_of(struct conversion *c, struct slice topic,
                                          struct slice group, int32_t queue_id);
/* Takes an entry of the layouts before v2; `ctx` is the conversion. */
tools_rocksdb_entry convert_offsets_take_entry;
err_t convert_offsets_read_file(struct conversion *c) MUST_CHECK;
err_t convert_offsets_write(const struct conversion *c) MUST_CHECK;
void convert_offsets_done(struct conversion *c);

/* queues.c */
err_t convert_queues_read(struct conversion *c) MUST_CHECK;
void convert_queues_note(struct conversion *c, const struct message *m);
err_t convert_queues_plan(struct conversion *c) MUST_CHECK;
err_t convert_queues_write(const struct conversion *c, struct store *store) MUST_CHECK;

/* timers.c */
err_t convert_timers_read(struct conversion *c) MUST_CHECK;
void convert_timers_note(struct conversion *c, const struct message *m);
void convert_timers_plan(struct conversion *c);
err_t convert_timers_write(const struct conversion *c, struct store *store,
                           struct inline_tasks *tasks) MUST_CHECK;

/* pops.c; it needs the consumer offsets. */
err_t convert_pops_read(struct conversion *c) MUST_CHECK;
void convert_pops_note(struct conversion *c, const struct message *m);
err_t convert_pops_write(struct conversion *c, struct store *store,
                         struct inline_tasks *tasks) MUST_CHECK;

/* transactions.c */
err_t convert_transactions_read(struct conversion *c) MUST_CHECK;
void convert_transactions_note(struct conversion *c, const struct message *m);
err_t convert_transactions_plan(const struct conversion *c) MUST_CHECK;

/* swap.c */

enum swap_state { SWAP_NOT_STARTED, SWAP_BUILDING, SWAP_COMMITTED };
err_t swap_find_state(const struct conversion *c, enum swap_state *out) MUST_CHECK;
/* Errors: REFUSED if a directory that has to move is on another file system. */
err_t swap_check_disks(const struct conversion *c) MUST_CHECK;
/* Undoes a swap_commit() that was interrupted. */
err_t swap_undo_commit(const struct conversion *c) MUST_CHECK;
/* Marks the store as being converted, and makes an empty CONVERT_NEW. */
err_t swap_begin(const struct conversion *c) MUST_CHECK;
/* From here on, no broker opens the store until swap_finish() has succeeded. */
err_t swap_commit(const struct conversion *c) MUST_CHECK;
/* Installs the new files; it can be repeated. `out_kept` gets the directory of the old ones. */
err_t swap_finish(const struct conversion *c, char out_kept[static PATH_BYTES]) MUST_CHECK;

/* summary.c */

enum convert_result {
    CONVERT_NOTHING,
    CONVERT_POSSIBLE,
    CONVERT_DONE,
    CONVERT_UNFINISHED,
    CONVERT_RESUMED
};
void convert_print_summary(const struct conversion *c, enum convert_result result,
                           const char *kept);

#endif
