/* internal.h - what the parts of the room share. */
#ifndef SKYLARK_AUTH_INTERNAL_H
#define SKYLARK_AUTH_INTERNAL_H

#include "auth/changes.h"
#include "auth/explain.h"
#include "auth/mac.h"
#include "base/map.h"

struct acl_index;

/* A value together with its JSON, from which the file is put together. */
struct stored_text {
    struct slice json; /* Empty if there is no value. */
    struct arena memory;
};

struct stored_account {
    struct account account;
    struct acl_index *index; /* NULL without an ACL. */
    struct mac_key key, old_key;
    uint64_t old_id; /* Of the old password; 0 without one. */
    struct stored_text user, acl;
    struct list_node by_change;
    int64_t sequence; /* Of its last change. */
    uint64_t reload;  /* The last reload that has put it. */
};

struct deletion {
    struct slice name; /* Owned. */
    int64_t sequence;
};

struct auth {
    struct map accounts;            /* name -> struct stored_account */
    struct map by_id;
    struct list by_change;          /* The account that changed last is last. */
    struct list watchers;
    int64_t epoch, sequence;
    struct deletion *deletions;     /* A ring of AUTH_DELETIONS_MAX; NULL before the first. */
    size_t deletion_count;          /* All that ever happened. */
    int64_t forgotten_deletion;     /* The sequence number of the last one that left the ring. */
    struct map first_users;         /* The names that initAuthenticationUser has had. */
    struct map stamps;              /* By name; the one that was set last is last. */
    int64_t created_ms;
    bool is_batching, has_batched_change;
    uint64_t reload;
    size_t file_bytes;              /* When it was last written. */
    struct saver saver;             /* Its path is NULL in a table without a file. */
};

static inline const struct stored_account *stored(const struct account *account)
{
    return LIST_OWNER(account, const struct stored_account, account);
}

enum { RESOURCE_TEXT_MAX = 1024 };

/* "Topic:orders*": PREFIXED "orders"; "Topic:*": ANY; "*": RESOURCE_ANY. */
enum resource_pattern { PATTERN_ANY, PATTERN_LITERAL, PATTERN_PREFIXED };
struct resource {
    enum resource_type type;
    enum resource_pattern pattern;
    struct slice name;              /* n 0 for PATTERN_ANY */
};

/* False: it is none. */
bool resource_parse(struct slice text, struct resource *out);
bool resource_eq(const struct resource *a, const struct resource *b);
/* The bit of an action by its name, in any case; 0: there is none. */
uint32_t action_parse(struct slice name);
/* The name as it is written; the bit must be one of `enum action`. */
const char *action_name(uint32_t bit);
bool same_word(struct slice a, const char *b);      /* in any case */
/* Whether its entries mean something. Errors: NO_PERMISSION with the words of the original. */
err_t acl_check(const struct acl_info *acl) MUST_CHECK;
/* Checks an ACL that another server or the file has stored, and spells it as auth_set_acl() would.
 * It may have no entries. The result borrows from it and lies in the arena. Errors: as above. */
err_t acl_normalize(const struct acl_info *acl, struct arena *arena, struct acl_info *out) MUST_CHECK;

/* --- table.c --- */
/* The account by name, for changing. */
struct stored_account *account_get(const struct auth *a, struct slice name);
/* Creates or changes a user, who has all four texts. Returns whether anything has changed. */
bool table_set_user(struct auth *a, const struct user_info *user, struct stored_account **out);
/* Stores a copy of a normalized ACL; NULL or without policies: none. Returns as above. */
bool table_set_acl(struct stored_account *account, const struct acl_info *acl);
/* Completes a change: numbers it, saves the file and tells the watchers. */
void table_commit(struct auth *a, struct stored_account *account);
/* Does the same for a name, which may be that of a deleted user. */
void table_commit_name(struct auth *a, struct slice name);
/* Saves the file and tells the watchers, now or at the end of the batch. */
void table_announce(struct auth *a);
/* Drops all accounts without recording a change. */
void table_clear(struct auth *a);
void table_free(struct auth *a);

/* --- users.c --- */
/* Implements auth_update_user(). If `rotation` is not NULL, the user gets it. */
err_t users_update(struct auth *a, const struct user_info *wanted,
                   struct password_rotation *rotation) MUST_CHECK;

/* --- stamps.c --- */
/* Removes the stamps that this reload has not set. */
void stamps_end_reload(struct auth *a);
/* Appends their part of the file, inside the list before it. */
void stamps_encode(const struct auth *a, struct buf *out);

/* --- acl_index.c --- */
/* Compiles a normalized ACL, which must outlive the result. free() releases it. */
struct acl_index *acl_index_new(const struct acl_info *acl);

struct acl_match {
    const struct acl_entry_info *entry; /* NULL: none matches. */
    bool allows, is_default, is_literal;
};

/* Finds the entry that decides about exactly this resource (AU2). `source` may be NULL. */
struct acl_match acl_index_find(const struct acl_index *index, const struct need *need,
                                const struct addr *source);

/* Finds the entry with an MQTT topic filter that decides about need->mqtt (AU10). */
struct acl_match acl_index_find_filter(const struct acl_index *index, const struct need *need,
                                       struct slice user, const struct addr *source);

/* --- signature.c --- */
/* Reads the headers of a gRPC call. The outputs borrow. Errors: NO_PERMISSION. */
err_t signature_read_metadata(struct slice authorization, struct slice date_time,
                              struct slice *out_name, struct slice *out_signature) MUST_CHECK;
/* Checks that a name was given, and that its account, which may be NULL, can log in. */
err_t signature_check_account(struct slice name, const struct account *account) MUST_CHECK;
/* Compares two signatures of frames in constant time. */
bool signature_is_same(const uint8_t *given, const char *right);
err_t signature_check_frame(const struct mac_key *key, const struct frame *frame,
                            struct slice body, struct slice signature) MUST_CHECK;
err_t signature_check_date(const struct mac_key *key, struct slice date_time,
                           struct slice signature) MUST_CHECK;

/* --- password.c --- */
/* Accepts the password, whose key is `key`, or Base64(HMAC-SHA1(password, client id)) as RocketMQ MQTT does.
 * Errors: NO_PERMISSION. */
err_t password_check(const struct mac_key *key, struct slice password, struct slice client_id,
                     struct slice given) MUST_CHECK;

#endif
