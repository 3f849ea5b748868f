/* account_set.h: the accounts that `acl import` has read, and its notes about the rest.
 *
 * Pure logic, without I/O. All texts lie in the set's arena, and no note or error contains a
 * secret. Errors: CONFIG. Thread: any.
 */
#ifndef SKYLARK_ADMIN_IMPORT_ACCOUNT_SET_H
#define SKYLARK_ADMIN_IMPORT_ACCOUNT_SET_H

#include "codec/body/body_accounts.h"

enum { IMPORT_MAX_ACCOUNTS = 100000, IMPORT_MAX_NAME_BYTES = 255, IMPORT_MAX_NOTE_BYTES = 1024 };
/* The limit that the caller gives the arena. */
enum { IMPORT_MAX_BYTES = 512 << 20 };

struct imported_account {
    struct user_info user;
    struct acl_info acl; /* Without policies if the user has no ACL. */
    struct slice place;  /* "FILE:LINE", a database or a broker. */
    size_t order;        /* Of reading. */
};

/* Something that is not carried over, or not as it is written. */
struct import_note {
    struct slice place, username, text;
};

struct account_set {
    struct arena *arena;
    BEAN_LIST(struct imported_account) accounts;
    BEAN_LIST(struct import_note) notes;
    /* The set has passed a limit. Additions are then ignored, and account_set_finish() fails. */
    bool is_full;
};

/* Formats a text of at most IMPORT_MAX_NOTE_BYTES bytes into the arena. */
struct slice account_set_format(struct account_set *set, const char *format, ...) PRINTF_LIKE(2, 3);
struct slice account_set_copy(struct account_set *set, struct slice text);
/* These take texts that lie in the arena, or are static. */
void account_set_note(struct account_set *set, struct slice place, struct slice username,
                      struct slice text);
void account_set_add(struct account_set *set, const struct imported_account *account);
void account_set_add_entry(struct account_set *set, struct acl_info *acl, struct slice policy_type,
                           const struct acl_entry_info *entry);

/* Sorts the accounts by name. Of several with one name, the first stays and the rest are noted. */
void account_set_sort(struct account_set *set);
/* Returns the account of a sorted set, or NULL. */
struct imported_account *account_set_find(const struct account_set *set, struct slice name);
/* Gives an ACL to its user in a sorted set, or notes that there is no such user. */
void account_set_attach_acl(struct account_set *set, struct slice place,
                            const struct acl_info *acl);
/* Sorts the set, and checks that a broker would accept every account. */
err_t account_set_finish(struct account_set *set) MUST_CHECK;

/* Adds the accounts of a broker's answers to AUTH_LIST_USER and AUTH_LIST_ACL, which must stay. */
err_t account_set_read_lists(struct account_set *set, struct slice place, struct slice users,
                             struct slice acls) MUST_CHECK;

/* A password that the broker has withheld is not compared. */
bool same_user(const struct user_info *a, const struct user_info *b);
/* Compares the entries of each policy, in their order. */
bool same_acl(const struct acl_info *a, const struct acl_info *b);
size_t acl_entry_count(const struct acl_info *acl);

/* --- plain_acl.c --- */

/* Adds the accounts of an ACL 1.0 file. */
err_t plain_acl_read(struct account_set *set, const char *path, struct slice text) MUST_CHECK;

/* --- java_records.c: the values in a Java broker's RocksDB databases `users` and `acls` --- */

err_t java_user_read(struct account_set *set, struct slice place, struct slice value) MUST_CHECK;
/* The set must be sorted. `key` is the subject. */
err_t java_acl_read(struct account_set *set, struct slice place, struct slice key,
                    struct slice value) MUST_CHECK;

#endif
