#include "admin/yaml_tree.h"

#include "base/buf.h"
#include "base/map.h"

#include <ctype.h>
#include <regex.h>
#include <stdlib.h>
#include <yaml.h>

enum { SHOWN_KEY_MAX_BYTES = 40 };

static const struct yaml_tree nothing = {.line = 1, .weight = 1};

struct reader {
    yaml_parser_t parser;
    yaml_event_t event; /* The current one. */
    struct slice text;
    const char *path;
    struct arena *arena;
    struct map anchors;
    size_t nodes;
};

static err_t refuse(const struct reader *r, int line, const char *why)
{
    return err_new(ERR_CONFIG, "%s:%d: %s", r->path, line, why);
}

static err_t refuse_excess(const struct reader *r, int line, int limit, const char *what)
{
    return err_new(ERR_CONFIG, "%s:%d: more than %d %s", r->path, line, limit, what);
}

static int event_line(const struct reader *r)
{
    return (int)r->event.start_mark.line + 1;
}

static int line_at(struct slice text, size_t offset)
{
    int line = 1;
    for (size_t i = 0; i < offset && i < text.n; i++) {
        line += text.p[i] == '\n';
    }
    return line;
}

static err_t next_event(struct reader *r)
{
    const yaml_parser_t *p = &r->parser;
    yaml_event_delete(&r->event);
    if (yaml_parser_parse(&r->parser, &r->event)) return NULL;
    const char *problem = p->problem ? p->problem : "out of memory";
    if (p->error == YAML_READER_ERROR)
        return err_new(ERR_CONFIG, "%s:%d: %s; save the file as UTF-8 text", r->path,
                       line_at(r->text, p->problem_offset), problem);
    /* Text that was copied from a web page has these, and the parser may stumble one line later. */
    const uint8_t *space = r->text.n ? memmem(r->text.p, r->text.n, "\xC2\xA0", 2) : NULL;
    size_t line = space ? (size_t)line_at(r->text, (size_t)(space - r->text.p)) : 0;
    if (line && (line == p->problem_mark.line || line == p->problem_mark.line + 1))
        return refuse(r, (int)line, "invalid YAML; replace the no-break space with a space");
    if (slice_starts(slice_trim(r->text), SLICE("```")))
        return refuse(r, (int)p->problem_mark.line + 1, "invalid YAML; remove the lines with ```");
    return err_new(ERR_CONFIG, "%s:%d: invalid YAML in column %d: %s; %s", r->path,
                   (int)p->problem_mark.line + 1, (int)p->problem_mark.column + 1, problem,
                   "indent with spaces, and quote values that contain special characters");
}

static err_t count_nodes(struct reader *r, size_t nodes)
{
    r->nodes += nodes;
    if (r->nodes <= YAML_MAX_NODES) return NULL;
    return refuse_excess(r, event_line(r), YAML_MAX_NODES, "values, with aliases expanded");
}

static err_t add_item(struct reader *r, struct yaml_tree *parent, const struct yaml_tree *item)
{
    const struct yaml_tree **slot = (const struct yaml_tree **)arena_list_add(
        r->arena, (void **)&parent->items, &parent->count, sizeof(void *));
    if (!slot) return refuse(r, item->line, "the file needs too much memory");
    *slot = item;
    parent->weight += item->weight;
    return NULL;
}

static const struct yaml_tree *find_value(const struct yaml_tree *map, struct slice key)
{
    for (size_t i = 0; i + 1 < map->count; i += 2) {
        if (slice_eq(map->items[i]->text, key)) return map->items[i + 1];
    }
    return NULL;
}

static err_t add_pair(struct reader *r, struct yaml_tree *map, const struct yaml_tree *key,
                      const struct yaml_tree *value)
{
    if (map->count / 2 >= YAML_MAX_KEYS) return refuse_excess(r, key->line, YAML_MAX_KEYS, "keys");
    err_t e = add_item(r, map, key);
    return e ? e : add_item(r, map, value);
}

static err_t merge_map(struct reader *r, struct yaml_tree *map, const struct yaml_tree *from)
{
    map->has_unknown_tag |= from->has_unknown_tag;
    if (from->kind != YAML_KIND_MAP) return refuse(r, map->line, "<< must name a mapping");
    err_t e = NULL;
    for (size_t i = 0; !e && i < from->count; i += 2) {
        if (find_value(map, from->items[i]->text)) continue;
        e = add_pair(r, map, from->items[i], from->items[i + 1]);
    }
    return e;
}

/* The mapping's own keys win, then those of the earlier source. */
static err_t merge(struct reader *r, struct yaml_tree *map, const struct yaml_tree *sources)
{
    if (sources->kind != YAML_KIND_LIST) return merge_map(r, map, sources);
    err_t e = NULL;
    for (size_t i = 0; !e && i < sources->count; i++) {
        e = merge_map(r, map, sources->items[i]);
    }
    return e;
}

/* These functions recurse at most YAML_MAX_DEPTH levels deep. */
/* NOLINTBEGIN(misc-no-recursion) */
static err_t read_node(struct reader *r, int depth, const struct yaml_tree **out);

static err_t read_list(struct reader *r, int depth, struct yaml_tree *list)
{
    err_t e = next_event(r);
    while (!e && r->event.type != YAML_SEQUENCE_END_EVENT) {
        const struct yaml_tree *item = &nothing;
        e = read_node(r, depth + 1, &item);
        if (!e) e = add_item(r, list, item);
    }
    return e;
}

static err_t read_map(struct reader *r, int depth, struct yaml_tree *map)
{
    const struct yaml_tree *merged = NULL;
    err_t e = next_event(r);
    while (!e && r->event.type != YAML_MAPPING_END_EVENT) {
        const struct yaml_tree *key = &nothing, *value = &nothing;
        e = read_node(r, depth + 1, &key);
        if (!e) e = read_node(r, depth + 1, &value);
        if (e) return e;
        if (key->kind != YAML_KIND_TEXT) return refuse(r, key->line, "a key must be a word");
        bool is_merge = key->is_plain && slice_eq(key->text, SLICE("<<"));
        if (is_merge ? merged : find_value(map, key->text))
            return refuse(r, key->line, "this key is given twice; remove one");
        if (is_merge)
            merged = value;
        else
            e = add_pair(r, map, key, value);
    }
    return e || !merged ? e : merge(r, map, merged);
}

static err_t read_scalar(struct reader *r, struct yaml_tree *node)
{
    static const char *const nulls[] = {"", "~", "null", "Null", "NULL"};
    struct slice text = slice_of(r->event.data.scalar.value, r->event.data.scalar.length);
    node->kind = YAML_KIND_TEXT;
    node->is_plain = r->event.data.scalar.plain_implicit;
    node->text = text.n ? arena_copy(r->arena, text) : SLICE("");
    for (size_t i = 0; node->is_plain && i < sizeof nulls / sizeof *nulls; i++) {
        if (slice_eq(text, slice_text(nulls[i]))) node->kind = YAML_KIND_NULL;
    }
    return node->text.p ? NULL : refuse(r, node->line, "the file needs too much memory");
}

/* An anchor is known only after the end of its node, so no node can contain itself. */
static err_t read_alias(struct reader *r, const struct yaml_tree **out)
{
    const struct yaml_tree *node =
        map_get(&r->anchors, slice_text((const char *)r->event.data.alias.anchor));
    if (!node) return refuse(r, event_line(r), "unknown alias; quote a value that starts with *");
    *out = node;
    return count_nodes(r, node->weight);
}

static const char *event_anchor(const yaml_event_t *event)
{
    if (event->type == YAML_SCALAR_EVENT) return (const char *)event->data.scalar.anchor;
    if (event->type == YAML_MAPPING_START_EVENT)
        return (const char *)event->data.mapping_start.anchor;
    return (const char *)event->data.sequence_start.anchor;
}

static struct slice event_tag(const yaml_event_t *event)
{
    const yaml_char_t *tag = event->data.sequence_start.tag;
    if (event->type == YAML_SCALAR_EVENT) tag = event->data.scalar.tag;
    if (event->type == YAML_MAPPING_START_EVENT) tag = event->data.mapping_start.tag;
    return slice_text((const char *)tag);
}

static bool is_unknown_tag(struct slice tag)
{
    static const char *const known[] = {YAML_STR_TAG,  YAML_INT_TAG,       YAML_FLOAT_TAG,
                                        YAML_BOOL_TAG, YAML_TIMESTAMP_TAG, YAML_SEQ_TAG,
                                        YAML_MAP_TAG};
    for (size_t i = 0; i < sizeof known / sizeof *known; i++) {
        if (slice_eq(tag, slice_text(known[i]))) return false;
    }
    return tag.n > strlen("!");
}

static err_t read_content(struct reader *r, int depth, struct yaml_tree *node)
{
    if (r->event.type == YAML_SCALAR_EVENT) return read_scalar(r, node);
    node->kind = r->event.type == YAML_MAPPING_START_EVENT ? YAML_KIND_MAP : YAML_KIND_LIST;
    return node->kind == YAML_KIND_MAP ? read_map(r, depth, node) : read_list(r, depth, node);
}

static err_t read_new_node(struct reader *r, int depth, const struct yaml_tree **out)
{
    int line = event_line(r);
    if (depth > YAML_MAX_DEPTH) return refuse_excess(r, line, YAML_MAX_DEPTH, "levels of nesting");
    /* libyaml copies a directive's prefix into the tag of each node that uses it. */
    if (event_tag(&r->event).n > YAML_MAX_TAG_BYTES)
        return refuse_excess(r, line, YAML_MAX_TAG_BYTES, "bytes in a tag");
    struct yaml_tree *node = arena_take(r->arena, sizeof *node);
    if (!node) return refuse(r, line, "the file needs too much memory");
    *node = (struct yaml_tree){.line = line, .weight = 1};
    node->has_unknown_tag = is_unknown_tag(event_tag(&r->event));
    *out = node;
    char *anchor = event_anchor(&r->event) ? must_strdup(event_anchor(&r->event)) : NULL;
    err_t e = count_nodes(r, 1);
    if (!e) e = read_content(r, depth, node);
    if (!e && anchor) map_put(&r->anchors, slice_text(anchor), node);
    free(anchor);
    if (e || r->anchors.count <= YAML_MAX_ANCHORS) return e;
    return refuse_excess(r, line, YAML_MAX_ANCHORS, "anchors");
}

/* Reads the node that begins with the current event, and advances to the event after it. */
static err_t read_node(struct reader *r, int depth, const struct yaml_tree **out)
{
    bool is_alias = r->event.type == YAML_ALIAS_EVENT;
    err_t e = is_alias ? read_alias(r, out) : read_new_node(r, depth, out);
    return e ? e : next_event(r);
}
/* NOLINTEND(misc-no-recursion) */

static err_t read_stream(struct reader *r, struct yaml_tree *out)
{
    struct yaml_tree documents = {YAML_KIND_LIST, .line = 1};
    err_t e = next_event(r);
    if (!e) e = next_event(r);
    while (!e && r->event.type == YAML_DOCUMENT_START_EVENT) {
        const struct yaml_tree *document = &nothing;
        e = next_event(r);
        if (!e) e = read_node(r, 1, &document);
        if (!e) e = next_event(r);
        if (!e && document->kind != YAML_KIND_NULL) e = add_item(r, &documents, document);
    }
    if (!e) *out = documents;
    return e;
}

/* libyaml compares each directive with all earlier ones before it reports any, so they are counted
 * in the text. Skipping NUL bytes makes that work for UTF-16 too. */
static err_t count_directives(const struct reader *r)
{
    const uint32_t keyword = get_be32((const uint8_t *)"%TAG");
    uint32_t last_bytes = 0;
    int count = 0;
    for (size_t i = 0; i < r->text.n; i++) {
        uint8_t c = r->text.p[i];
        if (last_bytes == keyword && isblank(c) && ++count > YAML_MAX_DIRECTIVES)
            return refuse_excess(r, line_at(r->text, i), YAML_MAX_DIRECTIVES, "%TAG directives");
        if (c) last_bytes = last_bytes << 8 | c;
    }
    return NULL;
}

err_t yaml_tree_parse_all(struct slice text, const char *path, struct arena *arena,
                          struct yaml_tree *out)
{
    struct reader r = {.text = text, .path = path, .arena = arena, .anchors = MAP_EMPTY};
    if (text.n > YAML_MAX_BYTES)
        return err_new(ERR_CONFIG, "%s: larger than %d MiB", path, YAML_MAX_BYTES >> 20);
    if (!yaml_parser_initialize(&r.parser)) return err_new(ERR_OUT_OF_MEMORY, NULL);
    yaml_parser_set_input_string(&r.parser, text.n ? text.p : (const uint8_t *)"", text.n);
    err_t e = count_directives(&r);
    if (!e) e = read_stream(&r, out);
    yaml_event_delete(&r.event);
    yaml_parser_delete(&r.parser);
    map_done(&r.anchors);
    return e;
}

err_t yaml_tree_parse(struct slice text, const char *path, struct arena *arena,
                      const struct yaml_tree **out)
{
    struct yaml_tree documents = {0};
    err_t e = yaml_tree_parse_all(text, path, arena, &documents);
    if (documents.count > 1)
        return err_new(ERR_CONFIG, "%s:%d: a second document begins; give it its own file", path,
                       documents.items[1]->line);
    if (!e) *out = documents.count ? documents.items[0] : &nothing;
    return e;
}

const struct yaml_tree *yaml_tree_get(const struct yaml_tree *map, const char *key)
{
    const struct yaml_tree *value = find_value(map, slice_text(key));
    return value && value->kind != YAML_KIND_NULL ? value : NULL;
}

/* After a slip of the pen a key can contain the value, so only its first word is shown. */
static struct slice first_word(struct slice key)
{
    size_t n = 0;
    while (n < key.n && n < SHOWN_KEY_MAX_BYTES && (isalpha(key.p[n]) || key.p[n] == '_')) {
        n++;
    }
    return slice_of(key.p, n);
}

static err_t refuse_key(const struct yaml_tree *key, const char *path, const char *const *known)
{
    struct buf list = BUF_EMPTY;
    struct slice word = first_word(key->text);
    for (size_t i = 0; known[i]; i++) {
        buf_printf(&list, "%s%s", i ? ", " : "", known[i]);
    }
    err_t e =
        err_new(ERR_CONFIG, "%s:%d: unknown key \"%.*s%s\"; valid keys: %.*s", path, key->line,
                SLICE_ARG(word), word.n < key->text.n ? "..." : "", SLICE_ARG(buf_slice(&list)));
    buf_done(&list);
    return e;
}

err_t yaml_tree_check_keys(const struct yaml_tree *map, const char *path, const char *const *known)
{
    for (size_t i = 0; i < map->count; i += 2) {
        size_t k = 0;
        while (known[k] && !slice_eq(map->items[i]->text, slice_text(known[k]))) {
            k++;
        }
        if (!known[k]) return refuse_key(map->items[i], path, known);
    }
    return NULL;
}

bool yaml_tree_is_ambiguous(const struct yaml_tree *scalar)
{
    /* The booleans, integers and floats of YAML 1.1 that Java does not print as they are written.
     */
    static const char pattern[] = "^(yes|no|on|off|[-+]?0[0-7_]+|[-+]?0x[0-9a-f_]+|[-+]?0b[01_]+|"
                                  "\\+[0-9]+|[-+]?[0-9]+_[0-9_]*|[-+]?[1-9][0-9]*(:[0-5]?[0-9])+|"
                                  "[-+]?[0-9]*\\.[0-9]+|[-+]?[0-9.]+e[-+]?[0-9]+)$";
    struct slice text = scalar->text;
    regex_t compiled;
    if (!scalar->is_plain || !text.n || !strchr("0123456789+-.yYnNoO", text.p[0])) return false;
    if (regcomp(&compiled, pattern, REG_EXTENDED | REG_ICASE | REG_NOSUB)) return false;
    char *copy = must_dup(text);
    bool matches = !regexec(&compiled, copy, 0, NULL, 0);
    free(copy);
    regfree(&compiled);
    return matches;
}
