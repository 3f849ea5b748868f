#include "broker/bridges/table.h"

#include "base/log.h"
#include "broker/feature.h"
#include "broker/replicated/table.h"

#include <stdlib.h>

const struct bridge_definition *bridges_find(const struct broker *b, enum bridge_kind kind,
                                             struct slice name)
{
    return map_get(&feature_bridges(b)->definitions[kind], name);
}

const struct bridge_definition *bridges_find_rule_of(const struct broker *b, struct slice group)
{
    struct slice prefix = SLICE(BRIDGE_RULE_GROUP_PREFIX);
    if (!slice_starts(group, prefix)) return NULL;
    return bridges_find(b, BRIDGE_RULE, slice_skip(group, prefix.n));
}

const struct bridge_definition *bridges_next(const struct broker *b, enum bridge_kind kind,
                                             size_t *at)
{
    const struct map_entry *entry = map_next(&feature_bridges(b)->definitions[kind], at);
    return entry ? entry->value : NULL;
}

void bridges_set_engine(struct broker *b, enum bridge_kind kind, const struct bridge_engine *engine)
{
    const struct bridge_definition *definition;
    feature_bridges(b)->engines[kind] = engine;
    for (size_t at = 0; engine && (definition = bridges_next(b, kind, &at));)
        engine->changed(b, definition);
}

static struct slice place(char **room, struct slice text)
{
    return slice_of(slice_place(room, text), text.n);
}

static struct bridge_definition *copy_definition(const struct bridge_definition *d)
{
    enum { TEXTS = 5 };
    size_t bytes = d->name.n + d->owner.n + d->owner_address.n + d->spec.n + d->secret_versions.n;
    struct bridge_definition *copy = must_alloc(sizeof *copy + bytes + TEXTS);
    char *room = (char *)(copy + 1);
    *copy = *d;
    copy->name = place(&room, d->name);
    copy->owner = place(&room, d->owner);
    copy->owner_address = place(&room, d->owner_address);
    copy->spec = place(&room, d->spec);
    copy->secret_versions = place(&room, d->secret_versions);
    return copy;
}

static const struct bridge_definition *insert(struct bridges *table,
                                              const struct bridge_definition *wanted)
{
    struct bridge_definition *copy = copy_definition(wanted);
    struct bridge_definition *old = map_put(&table->definitions[copy->kind], copy->name, copy);
    table->spec_bytes += copy->spec.n - (old ? old->spec.n : 0);
    free(old);
    return copy;
}

static void clear(struct bridges *table)
{
    for (int kind = 0; kind < BRIDGE_KINDS; kind++) {
        map_done_with(&table->definitions[kind], free);
        table->definitions[kind] = MAP_EMPTY;
    }
    table->spec_bytes = 0;
}

err_t bridges_check_room(const struct broker *b, const struct bridge_definition *wanted)
{
    static const size_t limits[BRIDGE_KINDS] = {MIRRORS_MAX, RULES_MAX, WEBHOOKS_MAX};
    const struct bridges *table = feature_bridges(b);
    const struct bridge_definition *old = bridges_find(b, wanted->kind, wanted->name);
    if (!old && table->definitions[wanted->kind].count >= limits[wanted->kind])
        return err_new(ERR_INVALID, "a broker has at most %zu %ss; delete one first",
                       limits[wanted->kind], bridge_kind_name(wanted->kind));
    size_t before = old ? old->spec.n : 0;
    if (wanted->spec.n > before && table->spec_bytes - before + wanted->spec.n > BRIDGES_MAX_BYTES)
        return err_new(ERR_INVALID,
                       "all mirrors, rules and webhooks together have at most %d bytes; delete or "
                       "shorten one first",
                       BRIDGES_MAX_BYTES);
    return NULL;
}

void bridges_put(struct broker *b, const struct bridge_definition *wanted)
{
    struct bridges *table = feature_bridges(b);
    const struct bridge_definition *stored = insert(table, wanted);
    saver_mark(&table->saver);
    if (table->engines[stored->kind]) table->engines[stored->kind]->changed(b, stored);
}

void bridges_remove(struct broker *b, enum bridge_kind kind, struct slice name)
{
    struct bridges *table = feature_bridges(b);
    struct bridge_definition *old = map_remove(&table->definitions[kind], name);
    table->spec_bytes -= old->spec.n;
    saver_mark(&table->saver);
    if (table->engines[kind]) table->engines[kind]->removed(b, old->name);
    free(old);
}

/* --- the file --- */

void bridges_encode(const struct bridges *table, struct buf *out)
{
    const char *separator = "\n";
    buf_put_text(out, "{\"bridges\":[");
    for (int kind = 0; kind < BRIDGE_KINDS; kind++) {
        const struct map_entry *entry;
        for (size_t at = 0; (entry = map_next(&table->definitions[kind], &at)); separator = ",\n") {
            struct json_out w;
            buf_put_text(out, separator);
            json_out_init(&w, out, JSON_RAW);
            json_put_object(&w);
            bridge_definition_put(&w, entry->value, BRIDGE_SECRETS_SHOWN);
            json_put_object_end(&w);
        }
    }
    buf_put_text(out, "\n]}\n");
}

static void encode_file(void *table, struct buf *out)
{
    bridges_encode(table, out);
}

static err_t decode_file(void *ctx, struct slice text)
{
    struct bridges *table = ctx;
    struct arena arena = ARENA_EMPTY;
    struct bridge_list list;
    err_t e = bridge_list_decode(text, &arena, &list);
    if (!e) clear(table);
    for (size_t i = 0; !e && i < list.count; i++)
        insert(table, &list.items[i].definition);
    arena_done(&arena);
    return e;
}

/* A slave runs no definition. It keeps them for the day on which it is made the master. */
static void warn_not_copied(const char *why)
{
    log_warn("slave.bridges_not_copied why=\"%s\" text=\"the last mirrors, rules and webhooks "
             "stay; check that the inner credentials are those of a super user\"",
             why);
}

static err_t open_bridges(struct broker *b)
{
    static const struct table_format format = {TABLE_BRIDGES, encode_file, decode_file,
                                               .warn_not_copied = warn_not_copied};
    struct bridges *table = feature_bridges(b);
    return replicated_open_table(b, &table->saver, &format, table);
}

static err_t close_bridges(struct broker *b, bool offsets_saved)
{
    (void)offsets_saved;
    struct bridges *table = feature_bridges(b);
    err_t e = saver_done(&table->saver);
    clear(table);
    return e;
}

const struct feature bridges_feature = {
    .state_bytes = sizeof(struct bridges),
    .open = open_bridges,
    .close = close_bridges,
};
