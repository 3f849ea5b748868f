#include "admin/finding.h"

#include "base/map.h"
#include "base/text.h"

#include <ctype.h>
#include <stdlib.h>

static const char *const severity_names[] = {
    [FINDING_ERROR] = "error",     [FINDING_AFFECTED] = "affected",
    [FINDING_WARNING] = "warning", [FINDING_UNCHECKED] = "unchecked",
    [FINDING_ADVICE] = "advice",   [FINDING_INFO] = "info",
};

const char *const finding_state_names[] = {
    [FOUND_OK] = "ok",
    [FOUND_FAILING] = "failing",
    [FOUND_STALLED] = "stalled",
    [FOUND_GETS_NOTHING] = "gets_nothing",
    [FOUND_MISSING_MESSAGES] = "missing_messages",
    [FOUND_REFUSED] = "refused",
    [FOUND_LAGGING] = "lagging",
    [FOUND_OFFLINE] = "offline",
    [FOUND_DOWN] = "down",
    [FOUND_WARNING] = "warning",
    [FOUND_UNCHECKED] = "unchecked",
    [FOUND_ADVICE] = "advice",
};

const char *const finding_subject_names[] = {
    [ABOUT_SERVER] = "server",   [ABOUT_BROKER] = "broker", [ABOUT_GROUP] = "group",
    [ABOUT_TOPIC] = "topic",     [ABOUT_USER] = "user",     [ABOUT_BRIDGE] = "bridge",
    [ABOUT_CLUSTER] = "cluster", [ABOUT_CLIENT] = "client",
};

struct finding *finding_list_add(struct finding_list *list, struct finding finding)
{
    static _Thread_local struct finding lost; /* As in an outcome, when the arena is full. */
    struct finding *slot =
        arena_list_add(list->arena, (void **)&list->all.items, &list->all.count, sizeof *slot);
    if (!slot) slot = &lost;
    *slot = finding;
    return slot;
}

size_t finding_list_count(const struct finding_list *list, enum finding_severity severity)
{
    size_t count = 0;
    for (size_t i = 0; i < list->all.count; i++)
        count += list->all.items[i].severity == severity;
    return count;
}

/* --- ranking --- */

static struct slice make_key(struct buf *key, const struct finding *finding, bool is_by_text)
{
    buf_clear(key);
    buf_printf(key, "%d %d %d %.*s\n%.*s\n", is_by_text, finding->severity, finding->about,
               SLICE_ARG(finding->subject), SLICE_ARG(finding->cause));
    if (is_by_text)
        buf_put_slice(key, finding->text);
    else
        buf_printf(key, "%.*s\n%.*s", SLICE_ARG(finding->topic), SLICE_ARG(finding->class_id));
    return buf_slice(key);
}

/* Returns the earlier finding that this one repeats, or NULL. Two brokers describe one trouble with
 * different numbers, but two texts of one broker are two troubles. */
static struct finding *find_repeated(const struct map *seen, const struct finding *finding,
                                     struct buf *key)
{
    struct finding *earlier = map_get(seen, make_key(key, finding, true));
    if (earlier || !finding->broker.n) return earlier;
    earlier = map_get(seen, make_key(key, finding, false));
    return earlier && !slice_eq(earlier->last_broker, finding->broker) ? earlier : NULL;
}

static void merge(struct finding_list *list)
{
    struct map seen = MAP_EMPTY;
    struct buf key = BUF_EMPTY;
    size_t kept = 0;
    for (size_t i = 0; i < list->all.count; i++) {
        struct finding finding = list->all.items[i];
        struct finding *target = find_repeated(&seen, &finding, &key);
        if (target) {
            target->other_brokers += !slice_eq(target->last_broker, finding.broker);
        } else {
            finding.position = kept;
            target = &list->all.items[kept++];
            *target = finding;
            map_put(&seen, make_key(&key, target, true), target);
            if (finding.broker.n) map_put(&seen, make_key(&key, target, false), target);
        }
        target->last_broker = finding.broker;
    }
    list->all.count = kept;
    buf_done(&key);
    map_done(&seen);
}

/* The numbers in the text are those of the first broker. */
static void name_brokers(struct arena *arena, struct finding *finding)
{
    struct buf text = BUF_EMPTY;
    buf_printf(&text, "%.*s (on %.*s", SLICE_ARG(finding->text), SLICE_ARG(finding->broker));
    if (finding->other_brokers == 1)
        buf_printf(&text, ", also on %.*s", SLICE_ARG(finding->last_broker));
    else if (finding->other_brokers)
        buf_printf(&text, ", also on %zu more brokers", finding->other_brokers);
    buf_put_u8(&text, ')');
    struct slice copy = arena_copy(arena, buf_slice(&text));
    if (copy.p) finding->text = copy;
    buf_done(&text);
}

static bool is_guess(const struct finding *finding)
{
    return slice_starts(finding->cause, SLICE(WHY_GUESS));
}

static int worst_first(const void *left, const void *right)
{
    const struct finding *a = left, *b = right;
    if (a->severity != b->severity) return a->severity < b->severity ? -1 : 1;
    if (a->is_consequence != b->is_consequence) return a->is_consequence ? 1 : -1;
    if (is_guess(a) != is_guess(b)) return is_guess(a) ? 1 : -1;
    return (a->position > b->position) - (a->position < b->position);
}

void finding_list_rank(struct finding_list *list)
{
    if (!list->all.count) return;
    merge(list);
    for (size_t i = 0; i < list->all.count; i++) {
        if (list->all.items[i].broker.n) name_brokers(list->arena, &list->all.items[i]);
    }
    qsort(list->all.items, list->all.count, sizeof *list->all.items, worst_first);
}

/* --- commands --- */

/* A command without quotes ends where the sentence goes on. */
static bool ends_command(struct slice rest, bool is_quoted)
{
    if (is_quoted) return rest.p[0] == '\'';
    return rest.p[0] == ';' || slice_starts(rest, SLICE(", ")) || slice_starts(rest, SLICE(". ")) ||
           slice_starts(rest, SLICE(" ("));
}

bool finding_split_remedy(struct slice remedy, struct remedy_parts *out)
{
    const struct slice program = SLICE("skylark ");
    const uint8_t *found = remedy.n ? memmem(remedy.p, remedy.n, program.p, program.n) : NULL;
    if (!found) return false;
    size_t start = (size_t)(found - remedy.p), end = start;
    bool is_quoted = start && found[-1] == '\'';
    while (end < remedy.n && !ends_command(slice_skip(remedy, end), is_quoted))
        end += remedy.p[end] == '\\' && end + 1 < remedy.n ? 2 : 1;
    *out =
        (struct remedy_parts){slice_of(remedy.p, start - is_quoted), slice_of(found, end - start),
                              slice_skip(remedy, end + (is_quoted && end < remedy.n))};
    return true;
}

/* Topics and groups may have names in capitals, so the placeholders are listed. */
static bool is_placeholder(struct slice word)
{
    struct slice rest = SLICE("ACTION CLIENT_ID DIR FILE GROUP HOURS ID KEY LIMIT LOST N NAME NEW "
                              "OFFSET_ID RESOURCE SECONDS SOURCE TARGET TIME TOPIC USER");
    for (struct slice one; text_next_item(&rest, ' ', &one);) {
        if (slice_eq(one, word)) return true;
    }
    return false;
}

struct slice finding_command(struct slice remedy)
{
    struct remedy_parts parts;
    if (!finding_split_remedy(remedy, &parts)) return (struct slice){0};
    for (struct slice rest = parts.command, word; slice_split(&rest, ' ', &word);) {
        const uint8_t *sign = memrchr(word.p, '=', word.n);
        if (is_placeholder(sign ? slice_skip(word, (size_t)(sign - word.p) + 1) : word))
            return (struct slice){0};
    }
    return parts.command;
}

void finding_list_put(const struct finding_list *list, struct outcome *outcome)
{
    static const struct column columns[] = {{"severity", CELL_TEXT},    {"state", CELL_TEXT},
                                            {"subjectKind", CELL_TEXT}, {"subject", CELL_TEXT},
                                            {"cause", CELL_TEXT},       {"finding", CELL_TEXT},
                                            {"remedy", CELL_TEXT},      {"command", CELL_TEXT}};
    struct table *table = OUTCOME_TABLE(outcome, "findings", columns);
    for (size_t i = 0; i < list->all.count; i++) {
        const struct finding *finding = &list->all.items[i];
        row_text(table, slice_text(severity_names[finding->severity]));
        row_text(table, slice_text(finding_state_names[finding->state]));
        row_text(table, slice_text(finding_subject_names[finding->about]));
        row_text(table, finding->subject);
        row_text(table, finding->cause.p ? finding->cause : SLICE(""));
        row_text(table, finding->text.p ? finding->text : SLICE(""));
        row_text(table, finding->remedy.n ? finding->remedy : (struct slice){0});
        row_text(table, finding_command(finding->remedy));
    }
}
