#include "console/api/value.h"

#include "base/utf8.h"

#include <assert.h>
#include <ctype.h>
#include <inttypes.h>
#include <regex.h>
#include <stdlib.h>

size_t api_value_max_chars(const struct api_param *param)
{
    return param->max ? (size_t)param->max : API_TEXT_MAX_CHARS;
}

const char *api_value_pattern(const struct api_param *param)
{
    return param->type == API_TEXT ? "^[^\\x00]*$" : "^[^\\x00-\\x1f\\x7f]*$";
}

static err_t check_integer(const struct api_param *param, struct slice value)
{
    int64_t number;
    if (slice_to_i64(value, &number) && number >= param->min && number <= param->max) return NULL;
    return err_new(ERR_USAGE, "%s must be an integer from %" PRId64 " to %" PRId64, param->name,
                   param->min, param->max);
}

static err_t check_choice(const struct api_param *param, const char *choices, struct slice value)
{
    struct slice rest = slice_text(choices), choice;
    while (slice_split(&rest, '|', &choice)) {
        if (slice_eq(choice, value)) return NULL;
    }
    return err_new(ERR_USAGE, "%s must be one of %s", param->name, choices);
}

static bool has_only(struct slice value, const char *signs)
{
    for (size_t i = 0; i < value.n; i++) {
        uint8_t c = value.p[i];
        if (c >= 0x80 || !(isalnum(c) || strchr(signs, c))) return false;
    }
    return value.n;
}

/* Compiling a pattern costs more than publishing a message, so those of that route have code. */
static bool is_known_match(const char *pattern, struct slice value)
{
    if (!strcmp(pattern, API_NAME_PATTERN)) return has_only(value, "%|_-");
    if (!strcmp(pattern, API_TOKEN_PATTERN)) return has_only(value, "_-");
    return !strcmp(pattern, API_PROPERTY_PATTERN) && value.n && value.p[0] != '=' &&
           memchr(value.p, '=', value.n);
}

static err_t check_pattern(const struct api_param *param, struct slice value)
{
    regex_t regex;
    if (is_known_match(param->pattern, value)) return NULL;
    int status = regcomp(&regex, param->pattern, REG_EXTENDED | REG_NOSUB);
    if (status) return err_new(ERR_OUT_OF_MEMORY, NULL);
    char *text = must_dup(value);
    status = regexec(&regex, text, 0, NULL, 0);
    free(text);
    regfree(&regex);
    return status ? err_new(ERR_USAGE, "%s must match %s", param->name, param->pattern) : NULL;
}

static err_t check_text(const struct api_param *param, struct slice value)
{
    size_t chars = 0;
    if (!value.n && !param->may_be_empty) return err_new(ERR_USAGE, "%s is empty", param->name);
    for (struct slice rest = value; rest.n; chars++) {
        uint32_t c;
        size_t n = utf8_decode(rest, &c);
        if (!n) return err_new(ERR_USAGE, "%s is not valid UTF-8", param->name);
        if (!c || (param->type == API_LINE && (c < 0x20 || c == 0x7f)))
            return err_new(ERR_USAGE, "%s contains a control character", param->name);
        rest = slice_skip(rest, n);
    }
    if (chars > api_value_max_chars(param))
        return err_new(ERR_USAGE, "%s has more than %zu characters", param->name,
                       api_value_max_chars(param));
    return param->pattern ? check_pattern(param, value) : NULL;
}

err_t api_value_check(const struct api_param *param, struct slice value)
{
    assert(param->type != API_BYTES);
    if (param->type == API_INTEGER) return check_integer(param, value);
    if (param->type == API_BOOLEAN) return check_choice(param, "true|false", value);
    if (param->choices) return check_choice(param, param->choices, value);
    return check_text(param, value);
}
