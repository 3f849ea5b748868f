/* file.h: reads and writes a definitions file (docs/operate/definitions-file.md).
 *
 * No error and no output contains a secret. Thread: any.
 */
#ifndef SKYLARK_ADMIN_DEFINITIONS_FILE_FILE_H
#define SKYLARK_ADMIN_DEFINITIONS_FILE_FILE_H

#include "admin/admin.h"
#include "admin/definitions_file/decl.h"

enum {
    DECL_FILE_MAX_TEXT_BYTES = 16 << 20, /* With aliases expanded, and with the secrets. */
    DECL_SECRET_MAX_BYTES = 64 << 10,
    DECL_FILES_MAX = 1000,
    DECL_DIRECTORY_DEPTH_MAX = 8,
    DECL_WARNINGS_MAX = 100,
};

struct auth;

struct decl_file {
    const char *path;              /* Of the text that is being read. */
    const struct admin_call *call; /* Reads the secrets; NULL if none may be read. */
    struct arena *arena;           /* Without a limit. */
    struct decl_set set;
    unsigned sections;             /* The kinds that --prune applies to. */
    struct decl_list dead_letters; /* Items "%DLQ%GROUP", until they join their groups. */
    struct decl_names warnings;
    size_t text_bytes, node_count, file_count;
};

/* read.c: fills file->set, and checks all that needs no broker. Errors: CONFIG. */
err_t decl_file_parse(struct decl_file *file, struct slice text) MUST_CHECK;
/* The two halves of decl_file_parse(), for several texts. */
err_t decl_file_add(struct decl_file *file, struct slice text) MUST_CHECK;
err_t decl_file_finish(struct decl_file *file) MUST_CHECK;
/* Takes `cause`, which may be NULL, and returns it as a CONFIG error with the declaration's line
 * and name. */
err_t decl_file_blame(const struct decl *decl, err_t cause) MUST_CHECK;

/* load.c: parses these files and directories; "-" is standard input. Errors: CONFIG, IO,
 * NOT_SUPPORTED. */
err_t decl_file_load(struct decl_file *file, const struct slice *paths, size_t count) MUST_CHECK;

/* warnings.c: adds the warnings about a declaration, whose attributes are still as written. */
void decl_find_warnings(struct decl_file *file, const struct decl *decl);
/* Takes an error, and adds its text to the warnings. */
void decl_file_warn(struct decl_file *file, err_t warning);

/* write.c: appends the set as YAML, without default values. */
void decl_file_write(const struct decl_set *set, struct arena *arena, struct buf *out);
/* Appends a comment of one line, whatever the text contains. */
void decl_put_warning(struct slice text, struct buf *out);
/* Appends a value as YAML on one line, or "not set". A secret is written as DECL_KEPT. */
void decl_put_value(const struct decl_field *field, struct slice value, struct arena *arena,
                    struct buf *out);

/* check.c: checks a declaration of a file by itself. */
err_t decl_check(struct decl *decl, struct arena *arena) MUST_CHECK;
/* Adds a user and its ACL to a table in memory. */
err_t decl_store_user(struct auth *trial, const struct decl *decl, struct arena *arena) MUST_CHECK;
/* Checks the declarations of a sorted file against each other. Errors: CONFIG. */
err_t decl_file_check(const struct decl_file *file) MUST_CHECK;
/* Returns whether servers create topics or groups of this name for themselves. */
bool decl_name_is_reserved(enum decl_kind kind, struct slice name);

/* settings.c: adds the keys that a cluster can share and change while it runs, with their defaults,
 * and sorts the set. Those that only Java brokers heed are unlisted. */
void decl_list_settings(struct arena *arena, struct decl_set *out);
/* Checks a setting against that list, and returns its value as brokers write it. */
err_t decl_check_setting(const struct decl_set *known, struct pair setting, struct arena *arena,
                         struct slice *out) MUST_CHECK;

#endif
