/* bridge_spec.h: the JSON object that says what a mirror, rule or webhook does.
 *
 * A stored spec is normalized: strict JSON in UTF-8 without white space, whose top-level members
 * are sorted by name and are not null. Equal specs therefore have equal texts. The functions know
 * only which members are secret; the engines know the rest. No I/O; any thread.
 */
#ifndef SKYLARK_CODEC_BODY_BRIDGE_SPEC_H
#define SKYLARK_CODEC_BODY_BRIDGE_SPEC_H

#include "base/json.h"

enum { BRIDGE_SPEC_MAX_BYTES = 128 << 10, BRIDGE_SPEC_MAX_MEMBERS = 64 };

/* What stands for a secret in a spec that is shown. */
#define BRIDGE_HIDDEN "***"

/* Returns whether the value of a top-level member must never be shown. */
bool bridge_spec_is_secret(struct slice member);

/* Appends the normalized `base` with the members of `patch` put in; a null in `patch` removes one.
 * Either may be empty. Errors: INVALID, which never quotes a value. */
err_t bridge_spec_merge(struct slice base, struct slice patch, struct buf *out) MUST_CHECK;

/* Appends the patch that turns the normalized `from` into the normalized `to`. A secret of `to` is
 * left out if it is hidden, and else always included. */
void bridge_spec_diff(struct slice from, struct slice to, struct buf *out);

/* Returns the JSON text of a top-level member, with p NULL if it is absent. It borrows from spec.
 */
struct slice bridge_spec_member(struct slice spec, struct slice name);

/* Returns a member that is a string, with p NULL if it is absent or something else. */
struct slice bridge_spec_text(struct slice spec, struct slice name, struct arena *arena);

/* Writes a normalized spec with BRIDGE_HIDDEN for each secret. An object of secrets keeps its
 * names. */
void bridge_spec_put_masked(struct json_out *w, struct slice spec);

/* Writes any request body for the audit log. Only the members that say where messages come from
 * and go to have their values, and of a URL only the scheme, host and port. */
void bridge_spec_put_audited(struct json_out *w, struct slice patch);

/* Returns the name of a secret that a masked spec hides, or p NULL if it hides none. */
struct slice bridge_spec_first_hidden(struct slice spec);

/* Refuses a patch that would send a secret of `base` to another server, or that sets a secret to
 * BRIDGE_HIDDEN. `merged` is the result of bridge_spec_merge(). Errors: INVALID. */
err_t bridge_spec_check_secrets(struct slice base, struct slice patch,
                                struct slice merged) MUST_CHECK;

/* Appends `versions`, an object with a text for each secret, with `version` for the secrets that
 * `patch` sets, and without those that it removes. Both must be valid for bridge_spec_merge(). */
void bridge_spec_stamp_secrets(struct slice versions, struct slice patch, struct slice version,
                               struct buf *out);

#endif
