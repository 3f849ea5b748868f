/* pattern_check.h: finds patterns that are valid, but cannot match what they seem to name.
 *
 * Each function returns the reason as a static text, or NULL. Thread: any.
 */
#ifndef SKYLARK_ADMIN_PATTERN_CHECK_H
#define SKYLARK_ADMIN_PATTERN_CHECK_H

#include "base/slice.h"

/* Checks the resource of an ACL entry, such as "Topic:orders*". */
const char *pattern_check_resource(struct slice resource);
/* Checks a tag expression, such as "A || B". */
const char *pattern_check_tags(struct slice expression);
/* Checks the members `tags` and `pattern` of a rule's spec, which is a JSON object. */
const char *pattern_check_rule(struct slice spec);

#endif
