#include "base/units.h"

#include "base/text.h"

#include <ctype.h>

/* Numbers have at most three decimals, and are kept in thousandths. */
enum { SCALE = 1000 };

static struct slice take_while(struct slice *rest, int (*belongs)(int))
{
    struct slice taken = {rest->p, 0};
    while (taken.n < rest->n && belongs(rest->p[taken.n]))
        taken.n++;
    *rest = slice_skip(*rest, taken.n);
    return taken;
}

/* Cuts a number and the letters after it off the text. */
static bool take_term(struct slice *rest, __int128 *out_scaled, struct slice *out_suffix)
{
    int64_t whole, fraction = 0;
    if (!slice_to_i64(take_while(rest, isdigit), &whole)) return false;
    if (text_skip_nocase(rest, ".")) {
        struct slice digits = take_while(rest, isdigit);
        if (digits.n > 3 || !slice_to_i64(digits, &fraction)) return false;
        for (size_t i = digits.n; i < 3; i++)
            fraction *= 10;
    }
    *out_scaled = (__int128)whole * SCALE + fraction;
    take_while(rest, isspace);
    *out_suffix = take_while(rest, isalpha);
    take_while(rest, isspace);
    return out_suffix->n > 0;
}

/* Returns 0 for an unknown suffix. */
static int64_t suffix_bytes(struct slice suffix)
{
    static const char prefixes[] = "KMGTP";
    if (text_eq_nocase(suffix, "B")) return 1;
    const char *prefix = strchr(prefixes, toupper(suffix.p[0]));
    suffix = slice_skip(suffix, 1);
    text_skip_nocase(&suffix, "i");
    text_skip_nocase(&suffix, "B");
    return prefix && !suffix.n ? (int64_t)1 << 10 * (prefix - prefixes + 1) : 0;
}

bool size_parse(struct slice text, int64_t *out_bytes)
{
    struct slice rest = slice_trim(text), suffix;
    __int128 scaled;
    if (slice_to_i64(rest, out_bytes)) return true;
    text_skip_nocase(&rest, "+");
    if (!take_term(&rest, &scaled, &suffix) || rest.n) return false;
    int64_t factor = suffix_bytes(suffix);
    __int128 bytes = (scaled * factor + SCALE - 1) / SCALE;
    if (!factor || bytes > INT64_MAX) return false;
    *out_bytes = (int64_t)bytes;
    return true;
}

/* Returns 0 for an unknown suffix. Capitals are unknown, because "6M" may mean months. */
static int64_t suffix_ms(struct slice suffix)
{
    static const struct {
        const char *suffix;
        int32_t ms;
    } units[] = {
        {"ms", UNIT_MS},   {"s", UNIT_SECONDS},    {"m", UNIT_MINUTES},
        {"h", UNIT_HOURS}, {"d", 24 * UNIT_HOURS}, {"w", 7 * 24 * UNIT_HOURS},
    };
    for (size_t i = 0; i < sizeof units / sizeof *units; i++) {
        if (slice_eq(suffix, slice_text(units[i].suffix))) return units[i].ms;
    }
    return 0;
}

bool duration_parse(struct slice text, enum amount_unit unit, int64_t *out_count)
{
    struct slice rest = slice_trim(text), suffix;
    if (slice_to_i64(rest, out_count)) return true;
    bool is_negative = !text_skip_nocase(&rest, "+") && text_skip_nocase(&rest, "-");
    __int128 total = 0, scaled, divisor = (__int128)unit * SCALE;
    int64_t previous_ms = INT64_MAX;
    do {
        int64_t ms = take_term(&rest, &scaled, &suffix) ? suffix_ms(suffix) : 0;
        if (!ms || ms >= previous_ms) return false;
        total += scaled * ms;
        previous_ms = ms;
    } while (rest.n);
    if ((is_negative && total) || total % divisor || total / divisor > INT64_MAX) return false;
    *out_count = (int64_t)(total / divisor);
    return true;
}

bool boolean_parse(struct slice text, bool *out)
{
    static const char *const words[] = {"false", "true", "no", "yes", "off", "on"};
    for (size_t i = 0; i < sizeof words / sizeof *words; i++) {
        if (!text_eq_nocase(slice_trim(text), words[i])) continue;
        *out = i % 2;
        return true;
    }
    return false;
}

bool amount_parse(struct slice text, enum amount_unit unit, int64_t *out)
{
    if (unit == UNIT_NONE) return slice_to_i64(slice_trim(text), out);
    return unit == UNIT_BYTES ? size_parse(text, out) : duration_parse(text, unit, out);
}

const char *amount_syntax(enum amount_unit unit)
{
    switch (unit) {
    case UNIT_BYTES: return "a number of bytes, or a size such as 64K or 10GiB";
    case UNIT_MS: return "a number of milliseconds, or a duration such as 30s or 5m";
    case UNIT_SECONDS: return "a number of whole seconds, such as 90, 90s or 5m";
    case UNIT_MINUTES: return "a number of whole minutes, such as 90, 90m or 2h";
    case UNIT_HOURS: return "a number of whole hours, such as 12, 12h or 30d";
    case UNIT_NONE: break;
    }
    return "a number";
}

enum amount_unit amount_unit_named(const char *name)
{
    static const struct {
        const char *name;
        enum amount_unit unit;
    } names[] = {
        {"bytes", UNIT_BYTES},     {"ms", UNIT_MS},       {"s", UNIT_SECONDS},
        {"seconds", UNIT_SECONDS}, {"hours", UNIT_HOURS},
    };
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        if (text_eq_nocase(slice_text(name), names[i].name)) return names[i].unit;
    }
    return UNIT_NONE;
}
