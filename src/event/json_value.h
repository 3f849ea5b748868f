/* json_value.h: users' JSON as a tree, read strictly (RFC 8259). base/json.h reads the dialect of
 * Apache RocketMQ's servers, which accepts texts that are not JSON.
 *
 * A tree lives in an arena and borrows from the text that it was read from. Strings and names in a
 * tree are always well-formed UTF-8. Threads: its owner. */
#ifndef SKYLARK_EVENT_JSON_VALUE_H
#define SKYLARK_EVENT_JSON_VALUE_H

#include "base/json.h"

enum { JSON_VALUES_MAX = 100000 }; /* In one text. Nesting is limited by JSON_DEPTH_MAX. */

struct json_value {
    enum json_type type;
    uint32_t count;           /* Members or elements. */
    struct slice name;        /* Of a member of an object. */
    struct slice text;        /* A string without its escapes; any other scalar as written. */
    struct slice source;      /* As written; empty if the value was not read from a text. */
    struct json_value *first; /* The first member or element. */
    struct json_value *next;
};

static inline bool json_is_container(const struct json_value *value)
{
    return value->type == JSON_OBJECT || value->type == JSON_ARRAY;
}

enum json_value_option {
    JSON_UNIQUE_NAMES = 1,      /* Refuses a repeated name; otherwise the last one counts. */
    JSON_PAIRED_SURROGATES = 2, /* Refuses half a surrogate pair; otherwise it becomes U+FFFD. */
    JSON_SHALLOW = 4,           /* Nested objects and arrays are checked, but keep only `source`. */
};

struct json_fault {
    const char *reason;
    size_t offset;
    bool is_limit; /* The text may be JSON, but it exceeds a limit. */
};

/* Reads a whole text. Returns NULL, and fills in the fault, if that fails. */
struct json_value *json_value_read(struct slice text, unsigned options, struct arena *arena,
                                   struct json_fault *out_fault);

/* Says whether a text is JSON. Allocates nothing, and accepts any number of values. */
bool json_is_valid(struct slice text);

/* Says whether a text is exactly one JSON number. */
bool json_is_number(struct slice text);

/* Returns where the JSON value at the start of a text ends; 0 if there is none. */
size_t json_value_length(struct slice text);

/* Returns the last member with this name; NULL if there is none, or `object` is not an object. */
const struct json_value *json_value_member(const struct json_value *object, struct slice name);

/* Appends the value as JSON without white space. */
void json_value_write(const struct json_value *value, struct buf *out);

/* Appends a string as it is, and any other value as JSON. */
void json_value_write_text(const struct json_value *value, struct buf *out);

/* Appends the inside of a JSON string. Bytes that are not UTF-8 become U+FFFD. */
void json_escape(struct slice text, struct buf *out);

/* Appends a JSON string: the escaped text in double quotes. */
void json_quote(struct slice text, struct buf *out);

#endif
