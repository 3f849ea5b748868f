#include "broker/quota/creators.h"

#include "base/log.h"
#include "broker/handlers.h"
#include "broker/replicated/replicated.h"
#include "codec/body/bean.h"
#include "rpc/reply.h"

#include <stdlib.h>

struct creator {
    size_t counts[CREATED_TYPES];
    struct slice name;
};

struct creators {
    struct map users;                /* name -> struct creator, which it owns */
    struct map names[CREATED_TYPES]; /* topic or group -> struct creator */
    struct saver saver;
};

struct creators_file {
    BEAN_LIST(struct pair) names[CREATED_TYPES];
};

static const struct bean_field file_rows[] = {
    {"groups", offsetof(struct creators_file, names[CREATED_GROUP]), &bean_pairs},
    {"topics", offsetof(struct creators_file, names[CREATED_TOPIC]), &bean_pairs},
};
static const struct bean file_bean = BEAN(struct creators_file, file_rows, NULL);

size_t creators_count(const struct broker *b, enum created_type type, struct slice user)
{
    const struct creator *creator = map_get(&feature_creators(b)->users, user);
    return creator ? creator->counts[type] : 0;
}

bool creators_next_user(const struct broker *b, size_t *at, struct slice *out_user)
{
    const struct map_entry *entry = map_next(&feature_creators(b)->users, at);
    if (entry) *out_user = entry->key;
    return entry != NULL;
}

struct slice creators_find(const struct broker *b, enum created_type type, struct slice name)
{
    const struct creator *creator = map_get(&feature_creators(b)->names[type], name);
    return creator ? creator->name : (struct slice){0};
}

static struct creator *find_or_add_user(struct creators *table, struct slice user)
{
    struct creator *creator = map_get(&table->users, user);
    if (creator) return creator;
    creator = must_zero(sizeof *creator + user.n + 1);
    char *text = (char *)(creator + 1);
    creator->name = slice_of(slice_place(&text, user), user.n);
    map_put(&table->users, user, creator);
    return creator;
}

static void replace_creator(struct creators *table, enum created_type type, struct slice name,
                            struct slice user)
{
    struct creator *old;
    if (user.n) {
        struct creator *creator = find_or_add_user(table, user);
        creator->counts[type]++;
        old = map_put(&table->names[type], name, creator);
    } else {
        old = map_remove(&table->names[type], name);
    }
    if (!old) return;
    old->counts[type]--;
    if (!old->counts[CREATED_TOPIC] && !old->counts[CREATED_GROUP])
        free(map_remove(&table->users, old->name));
}

void creators_set(struct broker *b, enum created_type type, struct slice name, struct slice user)
{
    if (slice_eq(creators_find(b, type, name), user)) return;
    replace_creator(feature_creators(b), type, name, user);
    saver_mark(&feature_creators(b)->saver);
}

static void clear_creators(struct creators *table)
{
    map_done_with(&table->users, free);
    for (enum created_type type = 0; type < CREATED_TYPES; type++)
        map_done(&table->names[type]);
}

static struct creators_file list_creators(const struct creators *table, struct arena *arena)
{
    struct creators_file file = {0};
    const struct map_entry *entry;
    for (enum created_type type = 0; type < CREATED_TYPES; type++) {
        struct pair *pairs = arena_take(arena, table->names[type].count * sizeof *pairs);
        file.names[type].items = pairs;
        for (size_t at = 0; (entry = map_next(&table->names[type], &at));) {
            const struct creator *creator = entry->value;
            pairs[file.names[type].count++] = (struct pair){entry->key, creator->name};
        }
    }
    return file;
}

static void encode_creators(void *table, struct buf *out)
{
    struct arena arena = ARENA_EMPTY;
    struct creators_file file = list_creators(table, &arena);
    bean_encode(&file_bean, &file, JSON_RAW, out);
    arena_done(&arena);
}

static err_t decode_creators(void *table, struct slice text)
{
    struct arena arena = ARENA_EMPTY;
    struct creators_file file;
    err_t e = bean_decode(&file_bean, text, &arena, "creators", &file);
    if (!e) clear_creators(table);
    for (enum created_type type = 0; !e && type < CREATED_TYPES; type++) {
        const struct pair *pairs = file.names[type].items;
        for (size_t i = 0; i < file.names[type].count; i++)
            replace_creator(table, type, pairs[i].key, pairs[i].value);
    }
    arena_done(&arena);
    return e;
}

void handle_get_creators(struct broker *b, struct call *call)
{
    struct arena arena = ARENA_EMPTY;
    struct creators_file file = list_creators(feature_creators(b), &arena);
    reply_bean(call, NULL, NULL, &file_bean, &file);
    arena_done(&arena);
}

static void warn_not_copied(const char *why)
{
    log_warn("slave.creators_not_copied why=\"%s\" text=\"the last list of who created each topic "
             "and group stays; check that the inner credentials are those of a super user\"",
             why);
}

static err_t open_creators(struct broker *b)
{
    static const struct table_format format = {TABLE_CREATORS, encode_creators, decode_creators,
                                               .warn_not_copied = warn_not_copied};
    struct creators *table = feature_creators(b);
    err_t e = saved_table_open(&table->saver, &format, table, b->config_directory, b->options.fs,
                               b->tasks, NULL);
    if (!e) replicated_attach(b, &table->saver);
    return e;
}

static err_t close_creators(struct broker *b, bool offsets_saved)
{
    (void)offsets_saved;
    err_t e = saver_done(&feature_creators(b)->saver);
    clear_creators(feature_creators(b));
    return e;
}

const struct feature creators_feature = {
    .state_bytes = sizeof(struct creators),
    .open = open_creators,
    .close = close_creators,
};
