/* wire.h: converts between declarations and the bodies of requests. No I/O; any thread. */
#ifndef SKYLARK_ADMIN_DEFINITIONS_FILE_WIRE_H
#define SKYLARK_ADMIN_DEFINITIONS_FILE_WIRE_H

#include "admin/definitions_file/decl.h"
#include "codec/body/body_accounts.h"
#include "codec/body/body_quota.h"
#include "meta/attributes.h"

/* Sets the fields that are members of a JSON object, which must stay. */
void decl_read_members(struct decl *decl, struct slice object, struct arena *arena);
/* Does the same with the JSON of a bean. */
void decl_read_bean(struct decl *decl, const struct bean *bean, const void *value,
                    struct arena *arena);
/* Returns those fields as a JSON object, with null for the ones that only `before` has. `before`
 * may be NULL. */
struct slice decl_write_members(const struct decl *decl, const struct decl *before,
                                struct arena *arena);
/* Fills a bean with those fields. */
void decl_write_bean(const struct decl *decl, const struct bean *bean, struct arena *arena,
                     void *out);

/* Sets the fields of a topic or group that hold attributes. Reorders the pairs. */
void decl_set_attributes(struct decl *decl, struct pair *pairs, size_t count, struct arena *arena);
/* Returns all attributes of a topic or group; none for NULL. */
struct attributes decl_attributes(const struct decl *decl, struct arena *arena);
/* Returns the value of one of them, with p NULL if it is not set. */
struct slice decl_attribute(const struct decl *decl, struct slice key, struct arena *arena);
/* Returns the edits, "+key" and "-key", that lead to `after`. `before` may be NULL. */
struct attributes decl_attribute_edits(const struct decl *before, const struct decl *after,
                                       struct arena *arena);
/* Returns "+key=value,-key" for the edits whose keys have this prefix, which is removed. */
struct slice decl_write_edits(struct attributes edits, const char *prefix, struct arena *arena);
/* Checks those edits as a broker does. Errors: REFUSED. */
err_t decl_check_attributes(const struct decl *before, const struct decl *after,
                            struct arena *arena) MUST_CHECK;

/* Returns the value of a quota's field, with p NULL for QUOTA_UNSET. */
struct slice decl_encode_limit(int64_t limit, struct arena *arena);
/* Returns a quota, in which the limits that it lacks are QUOTA_UNSET. */
struct quota_entry decl_quota(const struct decl *quota);

/* Names a consume mode after its group and its topic. */
void decl_name_mode(struct decl *mode, struct arena *arena);

/* Returns the value of a user's field `acl`, with p NULL if there is no entry. */
struct slice decl_encode_acl(const struct acl_info *acl, struct arena *arena);
/* Returns that value for the JSON of these entries, which it sorts. */
struct slice decl_join_acl(struct decl_names entries, struct arena *arena);
/* Returns the JSON of each entry of a user's ACL; none for NULL. */
struct decl_names decl_acl_entries(const struct decl *user, struct arena *arena);
/* Returns a user's ACL. */
struct acl_info decl_acl(const struct decl *user, struct arena *arena);

#endif
