/* Changes scripts by lines, fields and words, so that most requests stay valid. libFuzzer calls
 * these functions instead of its own, which change bytes. */
#include "fuzz/requests/catalog.h"
#include "fuzz/requests/script.h"
#include "fuzz/requests/values.h"
#include "fuzz/requests/words.h"
#include "os/random.h"

#include <ctype.h>

/* Starting the servers costs more than many requests, so one input tries several changes. */
enum { CHANGES_MAX = 6, VARIANTS_MAX = 40, COPIED_LINES_MAX = 8 };

struct span {
    size_t from, to;
};

struct editor {
    struct random random;
    struct buf script;
    struct buf text; /* What replace() puts in. */
};

static size_t draw(struct editor *editor, size_t limit)
{
    return limit ? random_below(&editor->random, (uint32_t)limit) : 0;
}

static struct slice pick(struct editor *editor, const char *list)
{
    struct slice rest = slice_text(list), word, picked = SLICE("");
    for (size_t seen = 1; slice_split(&rest, ' ', &word); seen++) {
        if (!draw(editor, seen)) picked = word;
    }
    return picked;
}

static struct slice text_of(const struct editor *editor, struct span span)
{
    return slice_of(editor->script.p + span.from, span.to - span.from);
}

static void replace(struct editor *editor, struct span span)
{
    struct buf *script = &editor->script;
    size_t tail = script->n - span.to;
    buf_reserve(script, editor->text.n);
    memmove(script->p + span.from + editor->text.n, script->p + span.to, tail);
    slice_move(script->p + span.from, buf_slice(&editor->text));
    script->n = span.from + editor->text.n + tail;
}

static struct span insert(struct editor *editor, size_t at)
{
    replace(editor, (struct span){at, at});
    return (struct span){at, at + editor->text.n};
}

/* Returns one line with its end. */
static struct span pick_line(struct editor *editor, struct slice script)
{
    struct span picked = {0, 0};
    for (size_t from = 0, i = 0, seen = 0; i < script.n; i++) {
        if (script.p[i] != '\n') continue;
        if (!draw(editor, ++seen)) picked = (struct span){from, i + 1};
        from = i + 1;
    }
    return picked;
}

/* --- words --- */

static bool is_word_byte(uint8_t byte)
{
    return isalnum(byte) || (byte && strchr("_-.%$*", byte));
}

/* Returns a word that is no name of a request, field, property or function; empty if none is. */
static struct span pick_word(struct editor *editor, struct span line)
{
    const uint8_t *p = editor->script.p;
    struct span picked = {0, 0};
    for (size_t from = line.from, seen = 0, to; from < line.to; from = to + 1) {
        for (to = from; to < line.to && is_word_byte(p[to]);)
            to++;
        if (to == from || from == line.from || (to < line.to && strchr("=^(", p[to]))) continue;
        /* To rename a JSON member is to leave it out. */
        if (to + 1 < line.to && p[to] == '"' && p[to + 1] == ':' && draw(editor, 4)) continue;
        if (!draw(editor, ++seen)) picked = (struct span){from, to};
    }
    return picked;
}

static const char *find_replacements(struct editor *editor, struct slice word)
{
    int64_t number;
    if (slice_to_i64(word, &number) || word.p[0] == '$')
        return draw(editor, 2) ? SMALL_NUMBERS : EXTREME_NUMBERS;
    for (size_t i = 0; i < COUNT(related_words); i++) {
        for (struct slice rest = slice_text(related_words[i]), one;
             slice_split(&rest, ' ', &one);) {
            if (slice_eq(one, word)) return draw(editor, 4) ? related_words[i] : ODD_TEXTS;
        }
    }
    return ODD_TEXTS;
}

static void change_word(struct editor *editor, struct span line)
{
    struct span word = pick_word(editor, line);
    if (word.from == word.to) return;
    buf_clear(&editor->text);
    buf_put_slice(&editor->text, pick(editor, find_replacements(editor, text_of(editor, word))));
    replace(editor, word);
}

/* --- fields --- */

static void put_field(struct editor *editor, const struct header_kind *header)
{
    const struct field_row *row = &header->rows[draw(editor, header->count)];
    /* Many headers have the short fields ns, nsd, lo and oway, which few handlers read. */
    if (catalog_field_name(header, row).n <= strlen("oway"))
        row = &header->rows[draw(editor, header->count)];
    struct slice name = catalog_field_name(header, row), value = catalog_default_value(header, row);
    if (slice_eq(name, SLICE("attributes"))) value = pick(editor, TOPIC_ATTRIBUTES);
    buf_printf(&editor->text, " %.*s=%.*s", SLICE_ARG(name), SLICE_ARG(value));
}

/* The new field comes first, so it overrides one of the same name. */
static void add_field(struct editor *editor, struct span line)
{
    struct span name = {line.from, line.from};
    while (name.to < line.to && is_word_byte(editor->script.p[name.to]))
        name.to++;
    const struct request_type *type = catalog_find(text_of(editor, name));
    buf_clear(&editor->text);
    if (type && type->header && type->header->count && draw(editor, 5)) {
        put_field(editor, type->header);
        struct span field = insert(editor, name.to);
        if (draw(editor, 4)) change_word(editor, field);
    } else if (type || !line.from) {
        buf_put_u8(&editor->text, ' ');
        buf_put_slice(&editor->text, pick(editor, type ? COMMON_FIELDS : START_OPTIONS));
        insert(editor, name.to);
    }
}

static void remove_field(struct editor *editor, struct span line)
{
    struct span field = pick_word(editor, line);
    if (field.from == field.to) return;
    while (field.from > line.from && !strchr(" ,~", editor->script.p[field.from]))
        field.from--;
    while (field.to < line.to && !strchr(" ,~}]\n", editor->script.p[field.to]))
        field.to++;
    replace(editor, field);
}

static void add_property(struct editor *editor, struct span line)
{
    const uint8_t *end = memchr(editor->script.p + line.from, '~', editor->script.n - line.from);
    if (!end) return;
    buf_put_u8(&editor->text, '~');
    buf_put_slice(&editor->text, pick(editor, PROPERTIES));
    struct span property = insert(editor, (size_t)(end - editor->script.p));
    if (draw(editor, 2)) change_word(editor, property);
}

/* --- lines --- */

static void add_request(struct editor *editor, struct span line)
{
    buf_printf(&editor->text, "%s\n",
               catalog_pick(script_target, (uint32_t)draw(editor, INT32_MAX))->name);
    struct span added = insert(editor, line.to);
    for (size_t i = draw(editor, 3); i--;)
        add_field(editor, added);
}

static void add_step(struct editor *editor, struct span line)
{
    struct slice step = pick(editor, STEPS);
    for (size_t i = 0; i < step.n; i++)
        buf_put_u8(&editor->text, step.p[i] == '_' ? ' ' : step.p[i]);
    buf_put_u8(&editor->text, '\n');
    insert(editor, line.to);
}

static void add_setting(struct editor *editor, struct span line)
{
    struct config_key key, picked = {.name = "", .type = ""};
    for (size_t at = 0, seen = 0; config_next_key(&at, &key) && !key.ignored;) {
        if (key.live && key.owner & script_target && !draw(editor, ++seen)) picked = key;
    }
    buf_printf(&editor->text,
               "UPDATE_%s_CONFIG | %s=", script_target == CONFIG_BROKER ? "BROKER" : "NAMESRV",
               picked.name);
    if (!strcmp(picked.type, "bool"))
        buf_put_text(&editor->text, strcmp(picked.default_text, "true") ? "true" : "false");
    else if (picked.is_number)
        buf_put_i64_text(&editor->text, draw(editor, 2) ? picked.least : picked.most);
    else
        buf_put_slice(&editor->text,
                      draw(editor, 2) ? slice_text(picked.default_text) : pick(editor, ODD_TEXTS));
    buf_put_u8(&editor->text, '\n');
    insert(editor, line.to);
}

/* The valid request stays, for the sake of the lines that depend on it. */
static void add_variant(struct editor *editor, struct span line)
{
    if (!line.from) return;
    buf_put_slice(&editor->text, text_of(editor, line));
    size_t at = draw(editor, 4) ? line.from : pick_line(editor, buf_slice(&editor->script)).to;
    struct span copy = insert(editor, at);
    (draw(editor, 2) ? change_word : add_field)(editor, copy);
}

static void remove_line(struct editor *editor, struct span line)
{
    if (line.from) replace(editor, line);
}

/* --- libFuzzer's calls --- */

static struct editor begin_editing(struct slice script, unsigned seed)
{
    struct editor editor = {0};
    random_init(&editor.random, seed);
    if (!slice_starts(script, SLICE("start"))) buf_put_text(&editor.script, "start\n");
    buf_put_slice(&editor.script, script);
    if (script.n && script.p[script.n - 1] != '\n') buf_put_u8(&editor.script, '\n');
    return editor;
}

static void apply(struct editor *editor, void (*change)(struct editor *, struct span))
{
    buf_clear(&editor->text);
    change(editor, pick_line(editor, buf_slice(&editor->script)));
}

static size_t finish_editing(struct editor *editor, uint8_t *out, size_t max_bytes)
{
    static void (*const changes[])(struct editor *, struct span) = {
        change_word,  change_word,  change_word,  add_field,   add_field,   add_field,
        remove_field, add_property, add_property, add_request, add_request, add_step,
        add_step,     add_setting,  remove_line,  remove_line,
    };
    for (size_t i = 1 + draw(editor, CHANGES_MAX); i--;)
        apply(editor, changes[draw(editor, COUNT(changes))]);
    for (size_t i = draw(editor, VARIANTS_MAX); i--;)
        apply(editor, editor->script.n < max_bytes ? add_variant : remove_line);
    size_t size = editor->script.n < max_bytes ? editor->script.n : max_bytes;
    memcpy(out, editor->script.p, size);
    buf_done(&editor->script);
    buf_done(&editor->text);
    return size;
}

size_t LLVMFuzzerCustomMutator(uint8_t *p, size_t n, size_t max_bytes, unsigned seed)
{
    struct editor editor = begin_editing(slice_of(p, n), seed);
    return finish_editing(&editor, p, max_bytes);
}

size_t LLVMFuzzerCustomCrossOver(const uint8_t *p, size_t n, const uint8_t *other, size_t other_n,
                                 uint8_t *out, size_t max_bytes, unsigned seed)
{
    struct editor editor = begin_editing(slice_of(p, n), seed);
    struct slice rest = slice_of(other, other_n);
    rest = slice_skip(rest, pick_line(&editor, rest).to);
    for (size_t i = 1 + draw(&editor, COPIED_LINES_MAX); i-- && rest.n;) {
        buf_put_slice(&editor.text, value_take(&rest, '\n'));
        buf_put_u8(&editor.text, '\n');
    }
    insert(&editor, pick_line(&editor, buf_slice(&editor.script)).to);
    return finish_editing(&editor, out, max_bytes);
}
