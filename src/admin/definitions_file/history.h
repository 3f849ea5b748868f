/* history.h: what has changed in a file since it was last applied with --changes-of
 * (docs/internals/protocol/applied-files.md). No I/O; any thread.
 *
 * Nothing has changed if the file's digest is the source's latest. A source without an entry may
 * have any digest of the record. Otherwise a part has changed if the file and the record differ in
 * it. When the brokers have accepted all changes, the file's parts replace those of the same items,
 * and those of the source's previous file.
 *
 * A source without an entry first records the items that exist on the broker and that the record
 * lacks. That is saved before any change, so a second attempt completes an interrupted one. If
 * these are only settings, Super users, and topics and groups as clients create them, the file
 * counts as never applied. Then only the settings that differ from their defaults are recorded, and
 * only on a broker with topics. With --assume-applied, any topic or group of the file shows that it
 * was applied, and the missing items are recorded too.
 */
#ifndef SKYLARK_ADMIN_DEFINITIONS_FILE_HISTORY_H
#define SKYLARK_ADMIN_DEFINITIONS_FILE_HISTORY_H

#include "admin/definitions_file/parts.h"
#include "codec/applied_files.h"

/* A file, and the record that it is compared with. */
struct history {
    struct applied_files file; /* With one source. */
    struct applied_files record;
    bool is_unchanged; /* The source has applied this file, whatever others did since. */
    bool is_new;       /* The record knows neither the source nor the file. */
};

/* Hashes a file, before any `keep` in it is resolved. The record is empty. */
struct history history_of_file(const struct decl_set *set, struct slice source,
                               struct arena *arena);
void history_set_record(struct history *h, struct applied_files record);

bool history_has_item(const struct history *h, const struct decl *wanted);
bool history_item_changed(const struct history *h, const struct decl *wanted);
bool history_part_changed(const struct history *h, const struct decl *wanted,
                          const struct decl_field *field, struct slice key);
/* Returns whether a file last gave the part this value; with p NULL, whether it gave none. */
bool history_had_value(const struct history *h, const struct decl *wanted, struct decl_part part);

/* Adds a new source to the record, and these items of its file as if it had applied them. */
void history_adopt(struct history *h, struct decl_list items, struct arena *arena);
/* Changes the record to say that the source has applied the file. */
void history_complete(struct history *h, struct arena *arena);

#endif
