#include "admin/definitions_file/history.h"

#include <openssl/sha.h>
#include <stdlib.h>

/* The leading bytes of a part that identify its item, the part itself, and also its value. */
enum {
    BY_ITEM = offsetof(struct applied_part, name),
    BY_NAME = offsetof(struct applied_part, value),
    BY_VALUE = offsetof(struct applied_part, file),
};

struct part_range {
    const struct applied_part *items;
    size_t count;
};

struct part_list {
    struct applied_part *items;
    size_t count;
};

/* --- hashes --- */

static struct applied_hash hash_bytes(struct slice bytes)
{
    uint8_t digest[SHA256_DIGEST_LENGTH];
    struct applied_hash hash;
    memcpy(hash.bytes, SHA256(bytes.p, bytes.n, digest), sizeof hash.bytes);
    return hash;
}

static struct applied_hash hash_names(const char *first, const struct slice *rest, size_t count)
{
    struct buf text = BUF_EMPTY;
    buf_put_text(&text, first);
    for (size_t i = 0; i < count; i++) {
        buf_put_u8(&text, 0);
        buf_put_slice(&text, rest[i]);
    }
    struct applied_hash hash = hash_bytes(buf_slice(&text));
    buf_done(&text);
    return hash;
}

static bool hash_eq(struct applied_hash a, struct applied_hash b)
{
    return !memcmp(a.bytes, b.bytes, sizeof a.bytes);
}

/* Returns the part which says that the item exists on its brokers. */
static struct applied_part hash_item(const struct decl *decl)
{
    return (struct applied_part){hash_names(decl_schemas[decl->kind].section, &decl->name, 1),
                                 hash_names("brokers", decl->brokers.items, decl->brokers.count)};
}

static struct applied_part hash_part(const struct decl *decl, struct decl_part part)
{
    struct decl_names key =
        part.field->is_placement ? decl->brokers : (struct decl_names){&part.key, 1};
    return (struct applied_part){hash_item(decl).item,
                                 hash_names(part.field->name, key.items, key.count),
                                 hash_bytes(part.value)};
}

/* --- lists of parts --- */

static int compare_parts(const void *a, const void *b)
{
    return memcmp(a, b, BY_VALUE);
}

static void set_parts(struct applied_files *record, struct part_list list)
{
    size_t kept = 0;
    if (list.count) qsort(list.items, list.count, sizeof *list.items, compare_parts);
    for (size_t i = 0; i < list.count; i++) {
        if (!kept || compare_parts(&list.items[i], &list.items[kept - 1]))
            list.items[kept++] = list.items[i];
    }
    record->parts = list.items;
    record->part_count = kept;
}

static struct part_range find_parts(const struct applied_files *record, struct applied_part key,
                                    size_t key_bytes)
{
    size_t first = 0, count = 0;
    for (size_t step = record->part_count; step;) {
        if (first + step <= record->part_count &&
            memcmp(&record->parts[first + step - 1], &key, key_bytes) < 0)
            first += step;
        else
            step /= 2;
    }
    while (first + count < record->part_count &&
           !memcmp(&record->parts[first + count], &key, key_bytes)) {
        count++;
    }
    return (struct part_range){count ? &record->parts[first] : NULL, count};
}

static void add_parts(struct part_list *list, struct part_range range, struct arena *arena)
{
    for (size_t i = 0; i < range.count && list->count < APPLIED_PARTS_MAX; i++) {
        *DECL_APPEND(arena, *list) = range.items[i];
    }
}

/* --- the file --- */

static void hash_decl(const struct decl *decl, struct part_list *list, struct arena *arena)
{
    *DECL_APPEND(arena, *list) = hash_item(decl);
    for (size_t field = 0; field < decl_schemas[decl->kind].field_count; field++) {
        if (decl->defaults & 1U << field) continue;
        struct decl_parts parts = decl_split(decl, field, arena);
        for (size_t i = 0; i < parts.count; i++) {
            *DECL_APPEND(arena, *list) = hash_part(decl, parts.items[i]);
        }
    }
}

struct history history_of_file(const struct decl_set *set, struct slice source, struct arena *arena)
{
    struct applied_source *own = arena_take(arena, sizeof *own);
    struct history h = {{.sources = own, .source_count = 1}};
    struct part_list list = {0};
    for (const struct decl_list *kind = set->lists; kind < set->lists + DECL_KINDS; kind++) {
        for (size_t i = 0; i < kind->count; i++) {
            hash_decl(&kind->items[i], &list, arena);
        }
    }
    set_parts(&h.file, list);
    own->name = hash_bytes(source);
    own->file = hash_bytes(slice_of(list.items, h.file.part_count * sizeof *list.items));
    for (size_t i = 0; i < list.count; i++) {
        list.items[i].file = own->file;
    }
    return h;
}

/* --- comparing --- */

static const struct applied_source *find_source(const struct history *h)
{
    for (size_t i = 0; i < h->record.source_count; i++) {
        if (hash_eq(h->record.sources[i].name, h->file.sources->name)) return &h->record.sources[i];
    }
    return NULL;
}

void history_set_record(struct history *h, struct applied_files record)
{
    h->record = record;
    const struct applied_source *own = find_source(h);
    h->is_unchanged = own && hash_eq(own->file, h->file.sources->file);
    /* A replaced machine may bring the file that any source had. */
    for (size_t i = 0; !own && i < record.source_count; i++) {
        h->is_unchanged |= hash_eq(record.sources[i].file, h->file.sources->file);
    }
    h->is_new = !own && !h->is_unchanged;
}

static bool has_changed(const struct history *h, struct applied_part key, size_t key_bytes)
{
    struct part_range now = find_parts(&h->file, key, key_bytes);
    struct part_range last = find_parts(&h->record, key, key_bytes);
    bool differs = now.count != last.count;
    for (size_t i = 0; !differs && i < now.count; i++) {
        differs = compare_parts(&now.items[i], &last.items[i]);
    }
    return differs && !h->is_unchanged;
}

bool history_has_item(const struct history *h, const struct decl *wanted)
{
    return find_parts(&h->record, hash_item(wanted), BY_ITEM).count;
}

bool history_item_changed(const struct history *h, const struct decl *wanted)
{
    return has_changed(h, hash_item(wanted), BY_ITEM);
}

bool history_had_value(const struct history *h, const struct decl *wanted, struct decl_part part)
{
    struct applied_part key = hash_part(wanted, part);
    if (!part.value.p) return !find_parts(&h->record, key, BY_NAME).count;
    return find_parts(&h->record, key, BY_VALUE).count;
}

bool history_part_changed(const struct history *h, const struct decl *wanted,
                          const struct decl_field *field, struct slice key)
{
    struct decl_part usual = {field, key, slice_text(field->fallback)};
    bool is_omitted = wanted->defaults & 1U << (field - decl_schemas[wanted->kind].fields);
    /* To remove a line that only repeated the default changes nothing. */
    if (is_omitted && history_had_value(h, wanted, usual)) return false;
    return has_changed(h, hash_part(wanted, usual), BY_NAME);
}

/* --- changing the record --- */

/* The source's earlier files stay behind it, so that they are known as stale. */
static void add_source(struct history *h, struct applied_hash file, struct arena *arena)
{
    size_t kept = h->record.source_count - (h->record.source_count == APPLIED_SOURCES_MAX);
    struct applied_source *sources = arena_take(arena, (kept + 1) * sizeof *sources);
    sources[0] = (struct applied_source){h->file.sources->name, file};
    if (kept) memcpy(sources + 1, h->record.sources, kept * sizeof *sources);
    h->record.sources = sources;
    h->record.source_count = kept + 1;
}

void history_adopt(struct history *h, struct decl_list items, struct arena *arena)
{
    struct part_list list = {0};
    for (size_t i = 0; i < items.count; i++) {
        add_parts(&list, find_parts(&h->file, hash_item(&items.items[i]), BY_ITEM), arena);
    }
    add_parts(&list, (struct part_range){h->record.parts, h->record.part_count}, arena);
    set_parts(&h->record, list);
    add_source(h, (struct applied_hash){{0}}, arena);
}

/* The items of other files stay. Those that the source has removed from its own are forgotten. */
static void replace_parts(struct history *h, const struct applied_source *own, struct arena *arena)
{
    struct part_list list = {0};
    add_parts(&list, (struct part_range){h->file.parts, h->file.part_count}, arena);
    for (size_t i = 0; i < h->record.part_count; i++) {
        const struct applied_part *part = &h->record.parts[i];
        if (!(own && hash_eq(part->file, own->file)) && !find_parts(&h->file, *part, BY_ITEM).count)
            add_parts(&list, (struct part_range){part, 1}, arena);
    }
    set_parts(&h->record, list);
}

void history_complete(struct history *h, struct arena *arena)
{
    const struct applied_source *own = find_source(h);
    if (!h->is_unchanged) replace_parts(h, own, arena);
    if (!h->is_unchanged || !own) add_source(h, h->file.sources->file, arena);
}
