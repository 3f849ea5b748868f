/* read.c: the sections and items of a definitions file. */
#include "admin/definitions_file/values.h"
#include "admin/definitions_file/wire.h"

#include "base/text.h"
#include "base/utf8.h"
#include "meta/names.h"

#include <assert.h>

enum { KEYS_MAX = 32, SHOWN_NAME_BYTES = 255 };

err_t decl_file_blame(const struct decl *decl, err_t cause)
{
    if (!cause) return NULL;
    err_t e = err_new(ERR_CONFIG, "%s:%d: %s %.*s: %s", decl->path, decl->line,
                      decl_schemas[decl->kind].noun,
                      SLICE_ARG(utf8_cut(decl->name, SHOWN_NAME_BYTES)), err_text(cause));
    err_free(cause);
    return e;
}

/* Aliases can make a tree deeper and larger than its text. */
/* NOLINTNEXTLINE(misc-no-recursion) */
static err_t check_tree(struct decl_file *file, const struct yaml_tree *node, int depth)
{
    if (depth > YAML_MAX_DEPTH)
        return DECL_REFUSE(file, node, "more than %d levels of nesting", YAML_MAX_DEPTH);
    if (node->text.n && memchr(node->text.p, 0, node->text.n))
        return DECL_REFUSE(file, node, "a text must not contain NUL");
    if (node->is_plain && text_contains(node->text, "\xC2\xA0"))
        return DECL_REFUSE(file, node, "replace the no-break space, or quote the text");
    if (node->has_unknown_tag)
        decl_file_warn(file, DECL_REFUSE(file, node,
                                         "tags such as !ENV are ignored, so what follows is used "
                                         "as it is; quote a value that starts with !"));
    if (++file->node_count > YAML_MAX_NODES)
        return DECL_REFUSE(file, node, "more than %d values in all files", YAML_MAX_NODES);
    err_t e = decl_count_text(file, node, node->text.n);
    for (size_t i = 0; !e && i < node->count; i++) {
        e = check_tree(file, node->items[i], depth + 1);
    }
    return e;
}

static err_t check_item_keys(const struct decl_file *file, enum decl_kind kind,
                             const struct yaml_tree *item)
{
    const char *keys[KEYS_MAX] = {NULL};
    size_t count = 0;
    if (kind != DECL_MODE) keys[count++] = "name";
    if (kind == DECL_TOPIC) keys[count++] = "queues";
    if (kind == DECL_TOPIC) keys[count++] = "brokers";
    assert(count + decl_schemas[kind].field_count < KEYS_MAX);
    for (size_t i = 0; i < decl_schemas[kind].field_count; i++) {
        keys[count++] = decl_schemas[kind].fields[i].name;
    }
    return decl_check_mapping(file, item, keys);
}

static err_t read_placement(struct decl_file *file, const struct yaml_tree *item,
                            struct decl *topic)
{
    static const struct decl_field brokers = {"brokers", VALUE_LIST};
    const struct decl_schema *schema = &decl_schemas[DECL_TOPIC];
    struct slice list = {0};
    err_t e = decl_read_field(file, &brokers, item, &list);
    topic->brokers = decl_decode_list(list, file->arena);
    if (list.p && !topic->brokers.count)
        return DECL_REFUSE(file, item, "brokers is empty; leave it out to use all brokers");
    /* `queues` stands for each of the two counts that is not given. */
    for (size_t i = 0; !e && i < schema->field_count; i++) {
        struct decl_field queues = schema->fields[i];
        if (queues.type != VALUE_NUMBER || yaml_tree_get(item, queues.name)) continue;
        queues.name = "queues";
        if (yaml_tree_get(item, queues.name)) topic->defaults &= ~(1U << i);
        e = decl_read_field(file, &queues, item, &topic->values[i]);
    }
    return e;
}

/* Brokers create "%DLQ%GROUP" themselves, so such an item only gives its group attributes. */
static err_t defer_dead_letters(struct decl_file *file, const struct yaml_tree *item)
{
    static const char *const keys[] = {"name", "attributes", "queues", NULL};
    struct decl_list *topics = &file->set.lists[DECL_TOPIC];
    const struct yaml_tree *queues = yaml_tree_get(item, "queues");
    *DECL_APPEND(file->arena, file->dead_letters) = topics->items[--topics->count];
    if (queues && !slice_eq(queues->text, SLICE("1")))
        return DECL_REFUSE(file, queues, "a dead-letter topic has one queue");
    return decl_check_mapping(file, item, keys);
}

static err_t add_dead_letter_rule(struct decl *group, const struct decl *topic, struct arena *arena)
{
    struct attributes all = decl_attributes(group, arena), own = decl_attributes(topic, arena);
    for (size_t i = 0; i < own.pairs.count; i++) {
        struct pair pair = own.pairs.items[i];
        struct buf key = BUF_EMPTY;
        buf_printf(&key, DEAD_LETTER_PREFIX "%.*s", SLICE_ARG(pair.key));
        pair.key = decl_take(&key, arena);
        if (decl_attribute(group, pair.key, arena).p)
            return err_new(ERR_CONFIG, "its group has %s too; remove one", pair.key.p);
        *DECL_APPEND(arena, all.pairs) = pair;
    }
    decl_set_attributes(group, all.pairs.items, all.pairs.count, arena);
    return decl_check(group, arena);
}

static struct decl *add_partial_group(struct decl_file *file, const struct decl *topic)
{
    const struct decl_schema *schema = &decl_schemas[DECL_GROUP];
    struct decl *group =
        decl_add(&file->set, DECL_GROUP, topic_name_group(topic->name), file->arena);
    file->set.kinds |= 1U << DECL_GROUP;
    group->path = topic->path;
    group->line = topic->line;
    group->is_partial = true;
    for (size_t i = 0; i < schema->field_count; i++) {
        group->values[i] = slice_text(schema->fields[i].fallback);
        if (group->values[i].p) group->defaults |= 1U << i;
    }
    return group;
}

static err_t join_dead_letters(struct decl_file *file)
{
    struct decl_set sorted = file->set;
    err_t e = NULL;
    for (size_t i = 0; !e && i < file->dead_letters.count; i++) {
        const struct decl *topic = &file->dead_letters.items[i];
        sorted.lists[DECL_GROUP].items = file->set.lists[DECL_GROUP].items;
        struct decl *group =
            decl_find_all(&sorted, DECL_GROUP, topic_name_group(topic->name)).items;
        if (!group) group = add_partial_group(file, topic);
        e = decl_file_blame(topic, add_dead_letter_rule(group, topic, file->arena));
    }
    decl_sort(&file->set);
    return e;
}

static err_t read_item(struct decl_file *file, enum decl_kind kind, const struct yaml_tree *item)
{
    static const struct decl_field name_field = {"name", VALUE_TEXT, .is_required = true};
    struct slice name = {0};
    err_t e = check_item_keys(file, kind, item);
    if (!e && kind != DECL_MODE) e = decl_read_field(file, &name_field, item, &name);
    if (e) return e;
    struct decl *decl = decl_add(&file->set, kind, decl_unquote(name, file->arena), file->arena);
    decl->path = file->path;
    decl->line = item->line;
    for (size_t i = 0; !e && i < decl_schemas[kind].field_count; i++) {
        const struct decl_field *field = &decl_schemas[kind].fields[i];
        if (field->fallback && !yaml_tree_get(item, field->name)) decl->defaults |= 1U << i;
        e = decl_read_field(file, field, item, &decl->values[i]);
    }
    if (!e && kind == DECL_TOPIC) e = read_placement(file, item, decl);
    if (e) return e;
    if (kind == DECL_MODE) decl_name_mode(decl, file->arena);
    decl_find_warnings(file, decl);
    if (kind == DECL_TOPIC && topic_name_is_dead_letter(decl->name))
        return defer_dead_letters(file, item);
    return decl_file_blame(decl, decl_check(decl, file->arena));
}

static err_t read_setting(struct decl_file *file, const struct decl_set *known,
                          const struct yaml_tree *section, size_t at)
{
    const struct yaml_tree *key = section->items[at], *value = section->items[at + 1];
    const struct decl *usual = decl_find(known, DECL_SETTING, key->text);
    struct pair pair = {key->text, value->text};
    if (value->kind != YAML_KIND_TEXT) return DECL_REFUSE(file, key, "a setting needs one value");
    if (usual &&
        (decl_has_word(usual, "value", "true") || decl_has_word(usual, "value", "false"))) {
        struct decl_field flag = {(const char *)usual->name.p, VALUE_FLAG};
        err_t e = decl_read_field(file, &flag, section, &pair.value);
        if (e) return e;
    }
    struct decl *setting = decl_add(&file->set, DECL_SETTING, key->text, file->arena);
    setting->path = file->path;
    setting->line = key->line;
    err_t cause = decl_check_setting(known, pair, file->arena, setting->values);
    decl_find_warnings(file, setting);
    err_t e = cause ? DECL_REFUSE(file, key, "%s", err_text(cause)) : NULL;
    err_free(cause);
    return e;
}

static err_t read_settings(struct decl_file *file, const struct yaml_tree *section)
{
    struct decl_set known = {0};
    if (section->kind != YAML_KIND_MAP)
        return DECL_REFUSE(file, section, "settings must be lines of the form \"key: value\"");
    decl_list_settings(file->arena, &known);
    err_t e = NULL;
    for (size_t i = 0; !e && i < section->count; i += 2) {
        e = read_setting(file, &known, section, i);
    }
    return e;
}

static err_t read_section(struct decl_file *file, enum decl_kind kind,
                          const struct yaml_tree *section)
{
    file->set.kinds |= 1U << kind;
    file->sections |= 1U << kind;
    if (kind == DECL_SETTING) return read_settings(file, section);
    if (section->kind != YAML_KIND_LIST)
        return DECL_REFUSE(file, section, "%s must be a list, whose items start with \"- %s:\"",
                           decl_schemas[kind].section, kind == DECL_MODE ? "group" : "name");
    err_t e = NULL;
    for (size_t i = 0; !e && i < section->count; i++) {
        e = read_item(file, kind, section->items[i]);
    }
    return e;
}

static err_t read_document(struct decl_file *file, const struct yaml_tree *root)
{
    const char *sections[DECL_KINDS + 1] = {NULL};
    for (int kind = 0; kind < DECL_KINDS; kind++) {
        sections[kind] = decl_schemas[kind].section;
    }
    err_t e = check_tree(file, root, 1) ?: decl_check_mapping(file, root, sections);
    for (enum decl_kind kind = 0; !e && kind < DECL_KINDS; kind++) {
        const struct yaml_tree *section = yaml_tree_get(root, sections[kind]);
        if (section) e = read_section(file, kind, section);
    }
    return e;
}

err_t decl_file_add(struct decl_file *file, struct slice text)
{
    struct yaml_tree documents;
    err_t e = yaml_tree_parse_all(text, file->path, file->arena, &documents);
    if (!e && !documents.count) return DECL_REFUSE(file, &documents, "the file is empty");
    for (size_t i = 0; !e && i < documents.count; i++) {
        e = read_document(file, documents.items[i]);
    }
    return e;
}

err_t decl_file_finish(struct decl_file *file)
{
    decl_sort(&file->set);
    return join_dead_letters(file) ?: decl_file_check(file);
}

err_t decl_file_parse(struct decl_file *file, struct slice text)
{
    return decl_file_add(file, text) ?: decl_file_finish(file);
}
