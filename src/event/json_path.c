#include "event/json_path.h"

#include "base/utf8.h"
#include "event/event_internal.h"
#include "event/syntax.h"

#include <assert.h>
#include <stdlib.h>

enum {
    STEPS_MAX = JSON_DEPTH_MAX + 1,
    COPY_STEPS = 16, /* What one result of a wildcard costs; this bounds their memory. */
};

enum step_kind { STEP_NAME, STEP_INDEX, STEP_ALL };

struct step {
    enum step_kind kind;
    struct slice name;
    int32_t index; /* Counts from the end if it is negative. */
    size_t end;    /* The length of the path's text up to and including this step. */
    struct step *next;
};

struct json_path {
    struct arena arena;
    struct slice text;
    struct step *steps;
};

/* --- compiling --- */

struct parser {
    struct slice text;
    size_t at;
    struct arena *arena;
};

static uint8_t peek(const struct parser *p)
{
    return p->at < p->text.n ? p->text.p[p->at] : 0;
}

static bool accept(struct parser *p, uint8_t c)
{
    if (peek(p) != c) return false;
    p->at++;
    return true;
}

static err_t refuse(const struct parser *p, const char *reason)
{
    return error_at(p->text, p->at, "%s", reason);
}

static bool is_name_byte(uint8_t c)
{
    return is_letter(c) || is_digit(c) || c >= 0x80 || is_one_of(c, "_-@");
}

static err_t read_bare_name(struct parser *p, struct step *step)
{
    size_t start = p->at;
    if (peek(p) == '.') return refuse(p, "recursive descent (..) is not supported");
    while (is_name_byte(peek(p)))
        p->at++;
    if (p->at == start) return refuse(p, "a name was expected");
    step->kind = STEP_NAME;
    step->name = arena_copy(p->arena, slice_of(p->text.p + start, p->at - start));
    return NULL;
}

static err_t unquote_name(struct parser *p, struct buf *out)
{
    uint8_t quote = p->text.p[p->at++];
    while (!accept(p, quote)) {
        if (accept(p, '\\') && !is_one_of(peek(p), "'\"\\"))
            return refuse(p, "a backslash must be followed by a quote or a backslash");
        if (peek(p) < ' ') return refuse(p, "a closing quote was expected");
        buf_put_u8(out, p->text.p[p->at++]);
    }
    return NULL;
}

static err_t read_quoted_name(struct parser *p, struct step *step)
{
    struct buf name = BUF_EMPTY;
    err_t e = unquote_name(p, &name);
    step->kind = STEP_NAME;
    step->name = arena_copy(p->arena, buf_slice(&name));
    buf_done(&name);
    return e;
}

static err_t read_index(struct parser *p, struct step *step)
{
    size_t start = p->at;
    if (peek(p) == '?') return refuse(p, "filter expressions are not supported");
    accept(p, '-');
    while (is_digit(peek(p)))
        p->at++;
    step->kind = STEP_INDEX;
    if (slice_to_i32(slice_of(p->text.p + start, p->at - start), &step->index)) return NULL;
    return error_at(p->text, start, "an index, a name in quotes or * was expected");
}

/* Starts at a dot or an opening bracket. */
static err_t read_step(struct parser *p, struct step *step)
{
    bool is_dotted = p->text.p[p->at++] == '.';
    err_t e = NULL;
    if (accept(p, '*'))
        step->kind = STEP_ALL;
    else if (is_dotted)
        e = read_bare_name(p, step);
    else if (is_one_of(peek(p), "'\""))
        e = read_quoted_name(p, step);
    else
        e = read_index(p, step);
    if (!e && !is_dotted && !accept(p, ']')) return refuse(p, "']' was expected");
    return e;
}

static err_t read_path(struct parser *p, struct json_path *path)
{
    size_t start = p->at, count = 0;
    if (!accept(p, '$')) return refuse(p, "a path must start with $");
    for (struct step **link = &path->steps; is_one_of(peek(p), ".["); link = &(*link)->next) {
        if (++count > STEPS_MAX) return error_at(p->text, p->at, "more than %d steps", STEPS_MAX);
        struct step *step = arena_take(p->arena, sizeof *step);
        *link = step;
        err_t e = read_step(p, step);
        if (e) return e;
        step->end = p->at - start;
        if (count == 1 && step->kind != STEP_ALL && !event_may_have(step->name))
            return error_at(p->text, start + 1, "events have no field %s (the body is $.data)",
                            QUOTED(step->name));
    }
    path->text = arena_copy(p->arena, slice_of(p->text.p + start, p->at - start));
    if (path->text.n > JSON_PATH_MAX_BYTES)
        return error_at(p->text, start, "the path is longer than %d bytes", JSON_PATH_MAX_BYTES);
    return utf8_is_valid(path->text) ? NULL : error_at(p->text, start, "the path is not UTF-8");
}

err_t json_path_compile_part(struct slice text, size_t *offset, struct json_path **out)
{
    struct json_path *path = must_zero(sizeof *path);
    path->arena = ARENA_UNLIMITED;
    struct parser p = {.text = text, .at = *offset, .arena = &path->arena};
    err_t e = read_path(&p, path);
    if (e) {
        json_path_free(path);
        return e;
    }
    *offset = p.at;
    *out = path;
    return NULL;
}

err_t json_path_compile(struct slice text, struct json_path **out)
{
    size_t end = 0;
    struct json_path *path = NULL;
    err_t e = json_path_compile_part(text, &end, &path);
    if (!e && end < text.n) e = error_at(text, end, "'.' or '[' was expected");
    if (e)
        json_path_free(path);
    else
        *out = path;
    return e;
}

void json_path_free(struct json_path *path)
{
    if (!path) return;
    arena_done(&path->arena);
    free(path);
}

/* --- evaluating --- */

/* Takes a step by name or index. Returns NULL if there is no such value, or no work is left. */
static const struct json_value *take_step(struct event *event, const struct step *step,
                                          const struct json_value *value)
{
    if (!event_spend(event, 1 + comparison_steps(value->count, step->name))) return NULL;
    if (step->kind == STEP_NAME) return json_value_member(value, step->name);
    int64_t index = step->index < 0 ? (int64_t)value->count + step->index : step->index;
    if (value->type != JSON_ARRAY || index < 0 || index >= value->count) return NULL;
    const struct json_value *element = value->first;
    while (index--)
        element = element->next;
    return element;
}

struct results {
    struct event *event;
    struct json_value *array, **link;
};

/* Adds all that the remaining steps select. */
static void collect(struct results *r, const struct step *step, const struct json_value *value)
{
    for (; value && step && step->kind != STEP_ALL; step = step->next)
        value = take_step(r->event, step, value);
    if (!value || !event_spend(r->event, step ? value->count : COPY_STEPS)) return;
    if (step) {
        for (const struct json_value *child = value->first; child; child = child->next)
            collect(r, step->next, child);
        return;
    }
    struct json_value *copy = arena_take(&r->event->arena, sizeof *copy);
    *copy = *value;
    copy->next = NULL;
    *r->link = copy;
    r->link = &copy->next;
    r->array->count++;
}

static const struct json_value *select_all(struct event *event, const struct step *wildcard,
                                           const struct json_value *value)
{
    if (!json_is_container(value)) return NULL;
    struct json_value *array = arena_take(&event->arena, sizeof *array);
    array->type = JSON_ARRAY;
    struct results results = {event, array, &array->first};
    collect(&results, wildcard, value);
    return array;
}

static err_t report_missing(const struct json_path *path, const struct event *event,
                            const struct step *step)
{
    bool is_in_data = slice_eq(path->steps->name, SLICE("data"));
    const char *fault = is_in_data ? event_data_fault(event) : NULL;
    struct slice missing = slice_of(path->text.p, step->end);
    if (!fault) return err_new(ERR_NOT_FOUND, "the message has no %.*s", SLICE_ARG(missing));
    return err_new(ERR_NOT_FOUND, "the message has no %.*s (%s)", SLICE_ARG(missing), fault);
}

err_t json_path_evaluate(const struct json_path *path, struct event *event,
                         const struct json_value **out)
{
    const struct step *step = path->steps, *taken = step;
    const struct json_value *value;
    bool starts_by_name = step && step->kind == STEP_NAME;
    err_t e =
        starts_by_name ? event_member(event, step->name, &value) : event_object(event, &value);
    if (e) return e;
    if (starts_by_name) step = step->next;
    while (value && step) {
        taken = step;
        bool is_wildcard = step->kind == STEP_ALL;
        value = is_wildcard ? select_all(event, step, value) : take_step(event, step, value);
        step = is_wildcard ? NULL : step->next;
    }
    e = event_check_steps(event);
    if (e) return e;
    if (taken && !value) return report_missing(path, event, taken);
    *out = value;
    return NULL;
}

err_t json_path_render(const struct json_path *path, struct event *event, size_t max_bytes,
                       struct buf *out, bool *out_is_json)
{
    const struct json_value *value = NULL;
    err_t e = json_path_evaluate(path, event, &value);
    if (e) return e;
    assert(value);
    size_t start = out->n;
    json_value_write_text(value, out);
    if (out->n - start > max_bytes) {
        out->n = start;
        return err_new(ERR_INVALID, "the result is longer than %zu bytes", max_bytes);
    }
    *out_is_json = value->type != JSON_TEXT;
    return NULL;
}
