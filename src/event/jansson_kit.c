#include "event/jansson_kit.h"

#include <jansson.h>
#include <stdlib.h>

static json_t *load(struct slice text)
{
    return json_loadb((const char *)text.p, text.n, JSON_DECODE_ANY | JSON_ALLOW_NUL, NULL);
}

bool jansson_accepts(struct slice text)
{
    json_t *value = load(text);
    bool is_valid = value != NULL;
    json_decref(value);
    return is_valid;
}

bool jansson_array_ends_with(struct slice text, struct slice string)
{
    json_t *array = load(text);
    const char *last = json_string_value(json_array_get(array, json_array_size(array) - 1));
    bool is_equal = last && slice_eq(slice_text(last), string);
    json_decref(array);
    return is_equal;
}

void jansson_quote(struct slice text, struct buf *out)
{
    json_t *string = json_stringn(text.n ? (const char *)text.p : "", text.n);
    char *quoted = json_dumps(string, JSON_ENCODE_ANY | JSON_ENSURE_ASCII);
    buf_put_text(out, quoted);
    free(quoted);
    json_decref(string);
}
