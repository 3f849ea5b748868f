#include "meta/exclusions.h"

#include "base/hex.h"
#include "base/shell_word.h"

static bool needs_escape(uint8_t c)
{
    return c <= ' ' || c > '~' || strchr("%+,-=\"\\", c);
}

void exclusion_put_key(struct buf *out, struct slice client_id)
{
    buf_put_text(out, EXCLUSION_PREFIX);
    for (size_t i = 0; i < client_id.n; i++) {
        if (needs_escape(client_id.p[i]))
            buf_printf(out, "%%%02X", client_id.p[i]);
        else
            buf_put_u8(out, client_id.p[i]);
    }
}

static bool read_exclusion(struct pair attribute, struct exclusion *out)
{
    if (!exclusion_is_key(attribute.key)) return false;
    struct slice rest = slice_skip(attribute.key, strlen(EXCLUSION_PREFIX));
    size_t length = 0;
    while (rest.n) {
        bool is_escaped = rest.p[0] == '%';
        int byte = is_escaped ? hex_byte(slice_skip(rest, 1)) : rest.p[0];
        if (byte <= 0 || length == sizeof out->text) return false;
        out->text[length++] = (uint8_t)byte;
        rest = slice_skip(rest, is_escaped ? strlen("%XX") : 1);
    }
    out->key = attribute.key;
    out->client_id = slice_of(out->text, length);
    return length && slice_to_i64(attribute.value, &out->since_ms);
}

bool exclusions_next(const struct group_config *group, size_t *at, struct exclusion *out)
{
    while (*at < group->attributes.count)
        if (read_exclusion(group->attributes.items[(*at)++], out)) return true;
    return false;
}

bool exclusions_have(const struct group_config *group, struct slice client_id)
{
    struct exclusion exclusion;
    for (size_t at = 0; exclusions_next(group, &at, &exclusion);)
        if (slice_eq(exclusion.client_id, client_id)) return true;
    return false;
}

void exclusion_put_command(struct buf *out, bool includes, struct slice group,
                           struct slice client_id)
{
    bool looks_like_option = slice_starts(group, SLICE("-")) || slice_starts(client_id, SLICE("-"));
    buf_put_text(out, includes ? "skylark admin group include " : "skylark admin group exclude ");
    if (looks_like_option) buf_put_text(out, "-- ");
    shell_word_put(out, group);
    buf_put_u8(out, ' ');
    shell_word_put(out, client_id);
}
