/* Turns the retention options of `topic create` and `topic update` into attributes. */
#include "admin/topic/topic.h"
#include "codec/retention_rule.h"

#include <inttypes.h>

struct unit {
    const char *suffix;
    int64_t factor;
};

struct amount_option {
    const char *name, *attribute;
    const char *unset; /* the word for -1 */
    int64_t least;
    const struct unit *units; /* ends with the empty suffix */
    const char *usage;
};

static const struct unit time_units[] = {{"h", 1}, {"d", 24}, {"", 1}};
static const struct unit size_units[] = {
    {"KiB", 1LL << 10}, {"MiB", 1LL << 20}, {"GiB", 1LL << 30}, {"TiB", 1LL << 40}, {"", 1},
};

static const struct amount_option amount_options[] = {
    {"reserveTime", ATTRIBUTE_RESERVE_TIME, "default", 0, time_units,
     "--reserve-time must be whole hours or days, such as 12h or 30d"},
    {"reserveBytes", ATTRIBUTE_RESERVE_BYTES, "none", 1, size_units,
     "--reserve-bytes must be a positive whole number of bytes, KiB, MiB, GiB or TiB, such as "
     "10GiB"},
};

static bool parse_amount(const struct amount_option *option, struct slice text, int64_t *out)
{
    for (const struct unit *unit = option->units;; unit++) {
        struct slice suffix = slice_text(unit->suffix);
        int64_t count;
        if (text.n < suffix.n || !slice_eq(slice_skip(text, text.n - suffix.n), suffix)) continue;
        if (!slice_to_i64(slice_trim(slice_of(text.p, text.n - suffix.n)), &count) ||
            count < option->least || count > INT64_MAX / unit->factor)
            return false;
        *out = count * unit->factor;
        return true;
    }
}

void topic_add_attribute(struct job *j, const char *key, struct slice value, struct slice *edits)
{
    struct slice edit = job_text(j, "+%s=%.*s", key, SLICE_ARG(value));
    *edits = edits->n ? job_text(j, "%.*s,%.*s", SLICE_ARG(*edits), SLICE_ARG(edit)) : edit;
}

err_t topic_add_retention(struct job *j, struct slice *edits)
{
    for (size_t i = 0; i < sizeof amount_options / sizeof *amount_options; i++) {
        const struct amount_option *option = &amount_options[i];
        if (!param_has(j->params, option->name)) continue;
        struct slice text = slice_trim(job_param(j, option->name));
        int64_t amount = -1;
        if (!slice_eq(text, slice_text(option->unset)) && !parse_amount(option, text, &amount)) {
            return err_new(ERR_USAGE, "%s, or \"%s\"; not \"%.*s\"", option->usage, option->unset,
                           SLICE_ARG(text));
        }
        topic_add_attribute(j, option->attribute, job_text(j, "%" PRId64, amount), edits);
    }
    if (!param_has(j->params, "reserveUntilConsumed")) return NULL;
    bool is_on = false;
    err_t e = param_bool(j->params, "reserveUntilConsumed", false, &is_on);
    if (e) return e;
    topic_add_attribute(j, ATTRIBUTE_UNTIL_CONSUMED, slice_text(is_on ? "true" : "false"), edits);
    return NULL;
}
