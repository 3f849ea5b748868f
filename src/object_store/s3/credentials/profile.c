#include "object_store/s3/credentials/profile.h"

#include "base/text.h"

#include <ctype.h>

enum { LISTED_MAX = 8, LISTED_NAME_BYTES = 64 };

/* Skips blank lines, comments and a byte order mark. */
static bool next_line(struct slice *text, struct slice *out, size_t *out_indent)
{
    for (struct slice raw; text->n && slice_split(text, '\n', &raw);) {
        text_skip_nocase(&raw, "\xEF\xBB\xBF");
        *out = slice_trim(raw);
        if (!out->n || out->p[0] == '#' || out->p[0] == ';') continue;
        *out_indent = (size_t)(out->p - raw.p);
        return true;
    }
    return false;
}

static bool read_heading(struct slice line, struct slice *out_name)
{
    const uint8_t *end = line.p[0] == '[' ? memchr(line.p, ']', line.n) : NULL;
    if (!end) return false;
    struct slice name = slice_trim(slice_of(line.p + 1, (size_t)(end - line.p) - 1));
    if (text_skip_nocase(&name, "profile ") || text_skip_nocase(&name, "profile\t"))
        name = slice_trim(name);
    bool is_quoted =
        name.n > 1 && (*name.p == '"' || *name.p == '\'') && name.p[name.n - 1] == *name.p;
    *out_name = is_quoted ? slice_of(name.p + 1, name.n - 2) : name;
    return true;
}

static bool next_heading(struct slice *text, struct slice *out_name)
{
    size_t indent = 0;
    for (struct slice line; next_line(text, &line, &indent);) {
        if (read_heading(line, out_name)) return true;
    }
    return false;
}

static bool read_setting(struct slice line, struct slice *out_name, struct slice *out_value)
{
    for (size_t i = 0; i < line.n; i++) {
        if (line.p[i] != '=' && line.p[i] != ':') continue;
        *out_name = slice_trim(slice_of(line.p, i));
        *out_value = slice_trim(slice_skip(line, i + 1));
        return true;
    }
    return false;
}

/* A comment starts after a blank. */
static struct slice without_comment(struct slice value)
{
    for (size_t i = 1; i < value.n; i++) {
        if ((value.p[i] == '#' || value.p[i] == ';') && isblank(value.p[i - 1])) value.n = i;
    }
    return slice_trim(value);
}

/* Lines that are indented below a setting continue it, as those below "s3 =" do. */
static struct slice take_continuation(struct slice *text, struct slice value, size_t indent)
{
    size_t next_indent = 0;
    for (struct slice rest = *text, line;
         next_line(&rest, &line, &next_indent) && next_indent > indent; *text = rest)
        value = value.n ? slice_of(value.p, (size_t)(line.p - value.p) + line.n) : line;
    return value;
}

/* Only a command can have blanks. Other values may have a comment, and be indented unevenly. */
static struct slice find_value(struct slice text, const char *profile, const char *setting)
{
    struct slice line, name, value, found = {0};
    bool is_inside = false;
    for (size_t indent = 0; next_line(&text, &line, &indent);) {
        if (line.p[0] == '[') {
            is_inside = read_heading(line, &name) && slice_eq(name, slice_text(profile));
        } else if (is_inside && read_setting(line, &name, &value)) {
            bool can_continue = !value.n || text_eq_nocase(name, "credential_process");
            value = can_continue ? take_continuation(&text, value, indent) : without_comment(value);
            if (text_eq_nocase(name, setting)) found = value;
        }
    }
    return found;
}

struct slice s3_profile_value(struct slice text, const char *profile, const char *setting)
{
    struct slice value = find_value(text, profile, setting);
    return value.n || !s3_profile_exists(text, profile) ? value
                                                        : find_value(text, "DEFAULT", setting);
}

bool s3_profile_exists(struct slice text, const char *profile)
{
    for (struct slice name; next_heading(&text, &name);) {
        if (slice_eq(name, slice_text(profile))) return true;
    }
    return false;
}

void s3_profile_list(struct slice text, struct buf *out)
{
    struct slice name;
    for (int i = 0; i < LISTED_MAX && next_heading(&text, &name); i++) {
        if (name.n > LISTED_NAME_BYTES) name.n = LISTED_NAME_BYTES;
        buf_printf(out, " [%.*s]", SLICE_ARG(name));
    }
    if (next_heading(&text, &name)) buf_put_text(out, " and more");
}

static bool is_escape(struct slice text, uint8_t quote)
{
    if (text.n < 2 || text.p[0] != '\\' || quote == '\'') return false;
    return !quote || text.p[1] == '"' || text.p[1] == '\\';
}

bool s3_split_command(struct slice command, struct buf *words)
{
    uint8_t quote = 0;
    bool is_in_word = false;
    for (size_t i = 0; i < command.n; i++) {
        uint8_t c = command.p[i];
        bool is_gap = !quote && isspace(c);
        if (is_escape(slice_skip(command, i), quote))
            buf_put_u8(words, command.p[++i]);
        else if (quote ? c == quote : c == '"' || c == '\'')
            quote = quote ? 0 : c;
        else if (!is_gap || is_in_word)
            buf_put_u8(words, is_gap ? 0 : c);
        is_in_word = !is_gap;
    }
    if (is_in_word) buf_put_u8(words, 0);
    return !quote && words->n;
}
