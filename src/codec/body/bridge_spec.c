#include "codec/body/bridge_spec.h"

#include "base/utf8.h"

#include <stdlib.h>

/* A spec is written inside other JSON, whose readers stop at JSON_DEPTH_MAX. */
enum { SPEC_DEPTH_MAX = 40 };

static const char *const secret_members[] = {"secret", "secretHeaders", "secretKey", "tokenHash"};
enum { SECRET_MEMBERS = sizeof secret_members / sizeof *secret_members };

struct member {
    struct slice name;
    struct slice value; /* Its source text. */
};

struct members {
    struct member items[BRIDGE_SPEC_MAX_MEMBERS];
    size_t count;
};

bool bridge_spec_is_secret(struct slice member)
{
    for (size_t i = 0; i < SECRET_MEMBERS; i++)
        if (slice_eq(member, slice_text(secret_members[i]))) return true;
    return false;
}

static bool is_null(struct slice value)
{
    return slice_eq(value, SLICE("null"));
}

static bool is_hidden(struct slice value)
{
    struct slice mark = SLICE("\"" BRIDGE_HIDDEN "\"");
    return value.n && memmem(value.p, value.n, mark.p, mark.n);
}

static struct member *find_member(struct members *members, struct slice name)
{
    for (size_t i = 0; i < members->count; i++)
        if (slice_eq(members->items[i].name, name)) return &members->items[i];
    return NULL;
}

static err_t too_many_members(void)
{
    return err_new(ERR_INVALID, "the definition has more than %d members", BRIDGE_SPEC_MAX_MEMBERS);
}

static err_t end_reading(struct json *j, const char *what)
{
    err_t e = json_end(j, what);
    if (!e) return NULL;
    err_t invalid = err_new(ERR_INVALID, "%s", err_text(e));
    err_free(e);
    return invalid;
}

static err_t read_members(struct slice text, struct arena *arena, struct members *out)
{
    struct json j;
    out->count = 0;
    if (!text.n) return NULL;
    json_begin(&j, text, arena);
    if (json_peek(&j) != JSON_OBJECT) json_fail(&j, "an object was expected");
    for (json_object(&j); json_next(&j);) {
        struct member member = {.name = json_key(&j)};
        if (find_member(out, member.name)) json_fail(&j, "a member is given twice");
        member.value = json_skip(&j);
        if (!json_ok(&j)) break;
        if (out->count == BRIDGE_SPEC_MAX_MEMBERS) return too_many_members();
        out->items[out->count++] = member;
    }
    return end_reading(&j, "the definition");
}

/* Reads a text that is known to be valid. Anything else has the members before its fault. */
static void read_valid(struct slice text, struct arena *arena, struct members *out)
{
    err_free(read_members(text, arena, out));
}

/* --- normalizing --- */

static size_t skip_digits(struct slice text, size_t at)
{
    while (at < text.n && text.p[at] >= '0' && text.p[at] <= '9')
        at++;
    return at;
}

/* The reader takes any run of digits, signs, points and exponents. */
static bool is_strict_number(struct slice text)
{
    size_t start = text.n && text.p[0] == '-', at = skip_digits(text, start);
    if (at == start || (text.p[start] == '0' && at > start + 1)) return false;
    if (at < text.n && text.p[at] == '.') {
        start = at + 1;
        at = skip_digits(text, start);
        if (at == start) return false;
    }
    if (at < text.n && (text.p[at] | 0x20) == 'e') {
        start = at + 1 + (at + 1 < text.n && (text.p[at + 1] == '+' || text.p[at + 1] == '-'));
        at = skip_digits(text, start);
        if (at == start) return false;
    }
    return at == text.n;
}

static void copy_value(struct json *j, struct json_out *w)
{
    if (j->depth > SPEC_DEPTH_MAX) json_fail(j, "nesting is too deep");
    enum json_type type = json_peek(j);
    if (type == JSON_OBJECT) {
        json_put_object(w);
        for (json_object(j); json_next(j);) {
            struct slice key = json_key(j);
            if (!json_ok(j)) return;
            json_put_key(w, key);
            copy_value(j, w);
        }
        json_put_object_end(w);
    } else if (type == JSON_ARRAY) {
        json_put_array(w);
        for (json_array(j); json_next(j);)
            copy_value(j, w);
        json_put_array_end(w);
    } else if (type == JSON_TEXT || type == JSON_NULL) {
        json_put_text(w, json_text(j));
    } else {
        struct slice source = json_text(j);
        if (type == JSON_NUMBER && !is_strict_number(source)) json_fail(j, "invalid number");
        json_put_source(w, source);
    }
}

static int compare_members(const void *a, const void *b)
{
    return slice_compare(((const struct member *)a)->name, ((const struct member *)b)->name);
}

static err_t write_normalized(struct members *members, struct arena *arena, struct buf *out)
{
    struct json_out w;
    qsort(members->items, members->count, sizeof *members->items, compare_members);
    json_out_init(&w, out, JSON_RAW);
    json_put_object(&w);
    for (size_t i = 0; i < members->count; i++) {
        const struct member *member = &members->items[i];
        struct json j;
        json_begin(&j, member->value, arena);
        json_put_key(&w, member->name);
        copy_value(&j, &w);
        err_t e = end_reading(&j, "its value");
        if (e) return err_in(e, "%.*s", SLICE_ARG(utf8_cut(member->name, 64)));
    }
    json_put_object_end(&w);
    return NULL;
}

static err_t apply_members(struct members *to, const struct members *patch)
{
    for (size_t i = 0; i < patch->count; i++) {
        struct member *old = find_member(to, patch->items[i].name);
        if (old) *old = to->items[--to->count];
    }
    for (size_t i = 0; i < patch->count; i++) {
        if (is_null(patch->items[i].value)) continue;
        if (to->count == BRIDGE_SPEC_MAX_MEMBERS) return too_many_members();
        to->items[to->count++] = patch->items[i];
    }
    return NULL;
}

static err_t check_size(size_t bytes)
{
    if (bytes <= BRIDGE_SPEC_MAX_BYTES) return NULL;
    return err_new(ERR_INVALID, "the definition has %zu bytes; the limit is %d", bytes,
                   BRIDGE_SPEC_MAX_BYTES);
}

err_t bridge_spec_merge(struct slice base, struct slice patch, struct buf *out)
{
    struct arena arena = ARENA_EMPTY;
    struct members members, changes;
    size_t start = out->n;
    err_t e = check_size(patch.n);
    if (!e && !utf8_is_valid(patch)) e = err_new(ERR_INVALID, "the definition is not UTF-8");
    if (!e) e = read_members(base, &arena, &members);
    if (!e) e = read_members(patch, &arena, &changes);
    if (!e) e = apply_members(&members, &changes);
    if (!e) e = write_normalized(&members, &arena, out);
    if (!e) e = check_size(out->n - start);
    if (e) out->n = start;
    arena_done(&arena);
    return e;
}

void bridge_spec_diff(struct slice from, struct slice to, struct buf *out)
{
    struct arena arena = ARENA_EMPTY;
    struct members old, wanted;
    struct json_out w;
    read_valid(from, &arena, &old);
    read_valid(to, &arena, &wanted);
    json_out_init(&w, out, JSON_RAW);
    json_put_object(&w);
    for (const struct member *m = wanted.items; m < wanted.items + wanted.count; m++) {
        const struct member *before = find_member(&old, m->name);
        bool is_known = bridge_spec_is_secret(m->name)
                            ? is_hidden(m->value)
                            : before && slice_eq(before->value, m->value);
        if (is_known) continue;
        json_put_key(&w, m->name);
        json_put_source(&w, m->value);
    }
    for (const struct member *m = old.items; m < old.items + old.count; m++) {
        if (find_member(&wanted, m->name)) continue;
        json_put_key(&w, m->name);
        json_put_source(&w, SLICE("null"));
    }
    json_put_object_end(&w);
    arena_done(&arena);
}

/* --- single members --- */

struct slice bridge_spec_member(struct slice spec, struct slice name)
{
    struct arena arena = ARENA_EMPTY;
    struct members members;
    read_valid(spec, &arena, &members);
    const struct member *member = find_member(&members, name);
    struct slice value = member ? member->value : (struct slice){0};
    arena_done(&arena);
    return value;
}

struct slice bridge_spec_text(struct slice spec, struct slice name, struct arena *arena)
{
    struct json j;
    json_begin(&j, bridge_spec_member(spec, name), arena);
    return json_peek(&j) == JSON_TEXT ? json_text(&j) : (struct slice){0};
}

/* --- secrets --- */

static void put_hidden(struct json_out *w, struct slice value, struct arena *arena)
{
    struct json j;
    json_begin(&j, value, arena);
    if (json_peek(&j) != JSON_OBJECT) {
        json_put_text(w, SLICE(BRIDGE_HIDDEN));
        return;
    }
    json_put_object(w);
    for (json_object(&j); json_next(&j); json_skip(&j)) {
        json_put_key(w, json_key(&j));
        json_put_text(w, SLICE(BRIDGE_HIDDEN));
    }
    json_put_object_end(w);
}

void bridge_spec_put_masked(struct json_out *w, struct slice spec)
{
    struct arena arena = ARENA_EMPTY;
    struct members members;
    read_valid(spec, &arena, &members);
    json_put_object(w);
    for (const struct member *m = members.items; m < members.items + members.count; m++) {
        json_put_key(w, m->name);
        if (bridge_spec_is_secret(m->name))
            put_hidden(w, m->value, &arena);
        else
            json_put_source(w, m->value);
    }
    json_put_object_end(w);
    arena_done(&arena);
}

struct slice bridge_spec_first_hidden(struct slice spec)
{
    for (size_t i = 0; i < SECRET_MEMBERS; i++) {
        struct slice name = slice_text(secret_members[i]);
        if (is_hidden(bridge_spec_member(spec, name))) return name;
    }
    return (struct slice){0};
}

/* Returns the scheme, host and port. */
static struct slice url_origin(struct slice url)
{
    const uint8_t *mark = url.n ? memmem(url.p, url.n, "://", 3) : NULL;
    size_t n = mark ? (size_t)(mark - url.p) + 3 : url.n;
    while (n < url.n && url.p[n] != '/' && url.p[n] != '?' && url.p[n] != '#')
        n++;
    return slice_of(url.p, n);
}

/* The body has not been judged yet, so a secret may be in a mistyped member. */
static struct slice audited_value(const struct member *m, struct slice patch, struct arena *arena)
{
    static const char *const shown[] = {"namesrv",       "topic",  "topics",     "excludeTopics",
                                        "targetBrokers", "groups", "targetTopic"};
    if (is_null(m->value)) return (struct slice){0};
    for (size_t i = 0; i < sizeof shown / sizeof *shown; i++) {
        if (!slice_eq(m->name, slice_text(shown[i]))) continue;
        struct slice text = bridge_spec_text(patch, m->name, arena);
        return text.p ? text : m->value;
    }
    if (!slice_eq(m->name, SLICE("url"))) return SLICE(BRIDGE_HIDDEN);
    struct slice url = bridge_spec_text(patch, m->name, arena);
    bool is_plain = url.n && memmem(url.p, url.n, "://", 3) && !memchr(url.p, '@', url.n);
    return is_plain ? url_origin(url) : SLICE(BRIDGE_HIDDEN);
}

void bridge_spec_put_audited(struct json_out *w, struct slice patch)
{
    struct arena arena = ARENA_EMPTY;
    struct members members;
    read_valid(patch.n <= BRIDGE_SPEC_MAX_BYTES ? patch : SLICE(""), &arena, &members);
    json_put_object(w);
    for (const struct member *m = members.items; m < members.items + members.count; m++) {
        json_put_key(w, m->name);
        json_put_text(w, audited_value(m, patch, &arena));
    }
    json_put_object_end(w);
    arena_done(&arena);
}

/* Returns the member that names another server in `after`, or NULL. */
static const char *changed_server(struct slice before, struct slice after, struct arena *arena)
{
    struct slice namesrv = SLICE("namesrv"), url = SLICE("url");
    if (!slice_eq(bridge_spec_member(before, namesrv), bridge_spec_member(after, namesrv)))
        return "namesrv";
    bool is_same = slice_eq(url_origin(bridge_spec_text(before, url, arena)),
                            url_origin(bridge_spec_text(after, url, arena)));
    return is_same ? NULL : "url";
}

err_t bridge_spec_check_secrets(struct slice base, struct slice patch, struct slice merged)
{
    struct arena arena = ARENA_EMPTY;
    const char *moved = changed_server(base, merged, &arena);
    arena_done(&arena);
    for (size_t i = 0; i < SECRET_MEMBERS; i++) {
        const char *name = secret_members[i];
        struct slice value = bridge_spec_member(merged, slice_text(name));
        if (!value.p) continue;
        if (is_hidden(value))
            return err_new(ERR_INVALID,
                           "%s: " BRIDGE_HIDDEN " only stands for a secret; give the secret "
                           "itself, or leave the member out to keep it",
                           name);
        if (moved && !bridge_spec_member(patch, slice_text(name)).p)
            return err_new(ERR_INVALID,
                           "%s names another server, so the stored %s is not kept: give it again, "
                           "or remove it",
                           moved, name);
    }
    return NULL;
}

void bridge_spec_stamp_secrets(struct slice versions, struct slice patch, struct slice version,
                               struct buf *out)
{
    struct json_out w;
    json_out_init(&w, out, JSON_RAW);
    json_put_object(&w);
    for (size_t i = 0; i < SECRET_MEMBERS; i++) {
        struct slice name = slice_text(secret_members[i]);
        struct slice value = bridge_spec_member(patch, name);
        struct slice kept = bridge_spec_member(versions, name);
        if (value.p ? is_null(value) : !kept.p) continue;
        json_put_key(&w, name);
        if (value.p)
            json_put_text(&w, version);
        else
            json_put_source(&w, kept);
    }
    json_put_object_end(&w);
}
