/* value.h: checks one value against the rules of its parameter. Thread: any. */
#ifndef SKYLARK_CONSOLE_API_VALUE_H
#define SKYLARK_CONSOLE_API_VALUE_H

#include "console/api/route.h"

/* Integers and booleans are given as their JSON text. The error never quotes the value, which may
 * be a password. Errors: USAGE. */
err_t api_value_check(const struct api_param *param, struct slice value) MUST_CHECK;

size_t api_value_max_chars(const struct api_param *param);
/* Returns the rule of a text parameter's type about control characters, as a pattern. */
const char *api_value_pattern(const struct api_param *param);

#endif
