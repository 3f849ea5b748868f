/* attributes.h - the attributes of topics and groups, and changes to them as administrators write them: "+key=value,-key".
 * Facts    docs/internals/protocol/semantics.md 1.3; vectors: tests/fixtures/vectors/attributes.jsonl
 * Errors   REFUSED, with the wording of the original
 * Threads  any */
#ifndef SKYLARK_META_ATTRIBUTES_H
#define SKYLARK_META_ATTRIBUTES_H

#include "codec/body/bean.h"

enum attributes_of { ATTRIBUTES_OF_TOPIC, ATTRIBUTES_OF_GROUP };

struct attributes {
    BEAN_LIST(struct pair) pairs;
};

/* Converts a value as users write it ("30d", "10GiB", "yes", "forever") to the form that is stored,
 * which every release and Apache RocketMQ read. The key has no sign. Values that are no amounts or
 * booleans, and those of unknown keys, are returned unchecked. An error names the key and its syntax. */
err_t attribute_value_parse(enum attributes_of of, struct pair given, struct arena *arena, struct slice *out) MUST_CHECK;
/* Converts each value of a list of edits in that way, and writes "key=value" as "+key=value". */
err_t attribute_edits_rewrite(enum attributes_of of, struct slice text, struct arena *arena, struct slice *out) MUST_CHECK;
/* Text to edits: the keys keep their sign. Texts borrow, the list lies in the arena. */
err_t attribute_edits_parse(struct slice text, struct arena *arena, struct attributes *out) MUST_CHECK;
/* What becomes of `now` (NULL: a topic or group that is being created) after the edits. Texts borrow from both.
 * Values are converted to their stored form. An edit without a sign must repeat the stored value, and changes nothing. */
err_t attributes_edit(enum attributes_of of, const struct attributes *now, const struct attributes *edits, struct arena *arena,
                      struct attributes *out) MUST_CHECK;
/* Returns the edits without those that `now` already reflects, so that a request can be repeated.
 * The arena has no limit. */
struct attributes attribute_edits_pending(enum attributes_of of, const struct attributes *now,
                                          const struct attributes *edits, struct arena *arena);

#endif
