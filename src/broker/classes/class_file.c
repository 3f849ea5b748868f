/* config/subscriptionClasses.json. Each write takes a snapshot of the table, waits until the
 * consumer offsets of that moment are on disk, and then writes the snapshot (invariant SC2). */
#include "broker/classes/classes_state.h"
#include "broker/classes/share/absence_rows.h"
#include "broker/feature.h"
#include "broker/replicated/replicated.h"

#include "broker/handlers.h"
#include "meta/names.h"

#include <stdlib.h>

enum {
    /* Consumers are served after a failed write, and a crash before the retry forgets their
       classes. */
    RETRY_MS = 1000,
    HOLD_STEP_MS = 5,
};

struct stored_variant {
    bool reads_no_retries;
    BEAN_LIST(struct class_filter) filters;
};

struct stored_class {
    int64_t created_generation, created_ms, generation;
    bool awaits_peers, gone, is_ordered, keeps_heir, merged, pops, retired;
    BEAN_LIST(struct slice) hosts, lacking_peers, predecessors;
    int64_t seen_ms;
    int32_t slot;
    int64_t slot_since_ms;
    struct slice stored_as;
    BEAN_LIST(struct class_filter) filters;
    BEAN_LIST(struct slice) successors;
    struct slice token;
    BEAN_LIST(struct stored_variant) variants;
};

struct stored_group {
    BEAN_LIST(struct stored_class) classes;
    BEAN_LIST(struct pair) clients; /* client id -> class id */
    struct slice name;
    bool shares, was_split;
};

struct stored_table {
    struct stored_absences absences;
    BEAN_LIST(struct stored_group) groups;
};

#define ROW(kind, member, wire, type, more)                                                        \
    {                                                                                              \
        wire, offsetof(struct kind, member), &bean_##type, more, false                             \
    }

static const struct bean_field variant_rows[] = {
    ROW(stored_variant, reads_no_retries, "readsNoRetries", bool, NULL),
    ROW(stored_variant, filters, "subscriptions", list, &class_filter_bean),
};
static const struct bean variant_bean = BEAN(struct stored_variant, variant_rows, NULL);

static const struct bean_field class_rows[] = {
    ROW(stored_class, awaits_peers, "awaitsPeers", bool, NULL),
    ROW(stored_class, created_generation, "createdGeneration", i64, NULL),
    ROW(stored_class, created_ms, "createdMillis", i64, NULL),
    ROW(stored_class, generation, "generation", i64, NULL),
    ROW(stored_class, gone, "gone", bool, NULL),
    ROW(stored_class, hosts, "hosts", texts, NULL),
    ROW(stored_class, keeps_heir, "keepsHeir", bool, NULL),
    ROW(stored_class, lacking_peers, "lackingPeers", texts, NULL),
    ROW(stored_class, merged, "merged", bool, NULL),
    ROW(stored_class, is_ordered, "ordered", bool, NULL),
    ROW(stored_class, pops, "pops", bool, NULL),
    ROW(stored_class, predecessors, "predecessors", texts, NULL),
    ROW(stored_class, retired, "retired", bool, NULL),
    ROW(stored_class, seen_ms, "seenMillis", i64, NULL),
    ROW(stored_class, slot, "slot", i32, NULL),
    ROW(stored_class, slot_since_ms, "slotSinceMillis", i64, NULL),
    ROW(stored_class, stored_as, "storedAs", text, NULL),
    ROW(stored_class, filters, "subscriptions", list, &class_filter_bean),
    ROW(stored_class, successors, "successors", texts, NULL),
    ROW(stored_class, token, "token", text, NULL),
    ROW(stored_class, variants, "variants", list, &variant_bean),
};
static const struct bean class_bean = BEAN(struct stored_class, class_rows, NULL);

static const struct bean_field group_rows[] = {
    ROW(stored_group, classes, "classes", list, &class_bean),
    ROW(stored_group, clients, "clients", pairs, NULL),
    ROW(stored_group, name, "group", text, NULL),
    ROW(stored_group, shares, "shares", bool, NULL),
    ROW(stored_group, was_split, "wasSplit", bool, NULL),
};
static const struct bean group_bean = BEAN(struct stored_group, group_rows, NULL);

static const struct bean_field table_rows[] = {
    ROW(stored_table, absences, "absences", list, &stored_absence_bean),
    ROW(stored_table, groups, "groups", list, &group_bean),
};
static const struct bean table_bean = BEAN(struct stored_table, table_rows, NULL);

/* --- encoding --- */

static struct slice token_text(uint64_t token, struct arena *arena)
{
    return subscription_id_format(token, arena_take(arena, SUBSCRIPTION_ID_TEXT));
}

static struct slice *list_names(const struct map *names, struct arena *arena)
{
    struct slice *items = arena_take(arena, (names->count + 1) * sizeof *items);
    const struct map_entry *entry;
    for (size_t at = 0, i = 0; (entry = map_next(names, &at));)
        items[i++] = entry->key;
    return items;
}

static struct stored_variant *describe_variants(const struct subscription_class *class,
                                                struct arena *arena)
{
    struct stored_variant *items = arena_take(arena, (class->variant_count + 1) * sizeof *items);
    for (size_t i = 0; i < class->variant_count; i++) {
        const struct variant *variant = &class->variants[i];
        items[i] = (struct stored_variant){variant->reads_no_retries,
                                           {variant->set->filters, variant->set->count}};
    }
    return items;
}

static struct stored_class describe_class(const struct subscription_class *class,
                                          struct arena *arena)
{
    struct stored_class out = {
        .created_generation = class->created_generation,
        .awaits_peers = class->awaits_peers,
        .created_ms = class->created_ms,
        .generation = class->generation,
        .gone = class->gone,
        .hosts = {list_names(&class->hosts, arena), class->hosts.count},
        .is_ordered = class->is_ordered,
        .keeps_heir = class->keeps_heir,
        .lacking_peers = {list_names(&class->lacking_peers, arena), class->lacking_peers.count},
        .merged = class->merged,
        .pops = class->pops,
        .retired = class->retired,
        .seen_ms = class->seen_ms,
        .slot = class->slot,
        .slot_since_ms = class->slot_since_ms,
        .stored_as = class_stored_as(class),
        .filters = {class->set->filters, class->set->count},
        .token = token_text(class->token, arena),
        .variants = {describe_variants(class, arena), class->variant_count},
    };
    out.successors.items = arena_take(arena, (class->successor_count + 1) * sizeof(struct slice));
    for (size_t i = 0; i < class->successor_count; i++) {
        out.successors.items[out.successors.count++] = token_text(class->successors[i], arena);
    }
    out.predecessors.items =
        arena_take(arena, (class->predecessor_count + 1) * sizeof(struct slice));
    for (size_t i = 0; i < class->predecessor_count; i++) {
        out.predecessors.items[out.predecessors.count++] =
            token_text(class->predecessors[i], arena);
    }
    return out;
}

static void describe_clients(const struct class_group *group, struct arena *arena,
                             struct stored_group *out)
{
    out->clients.items = arena_take(arena, (group->client_count + 1) * sizeof(struct pair));
    LIST_EACH(&group->clients, node) {
        const struct known_client *client = LIST_OWNER(node, struct known_client, node);
        out->clients.items[out->clients.count++] =
            (struct pair){slice_text(client->id), token_text(client->class_id, arena)};
    }
}

static void encode_table(const struct classes *table, struct buf *out)
{
    struct arena arena = ARENA_EMPTY;
    struct stored_table stored = {.groups = {NULL, 0}};
    const struct map_entry *entry;
    arena.limit = SIZE_MAX / 2;
    stored.groups.items =
        arena_take(&arena, (table->groups.count + 1) * sizeof(struct stored_group));
    for (size_t at = 0; (entry = map_next(&table->groups, &at));) {
        const struct class_group *group = entry->value;
        if (!group->count) continue;
        struct stored_group *row = &stored.groups.items[stored.groups.count++];
        *row = (struct stored_group){
            .name = entry->key, .shares = group->shares, .was_split = group->was_split};
        describe_clients(group, &arena, row);
        row->classes.items = arena_take(&arena, group->count * sizeof(struct stored_class));
        for (size_t i = 0; i < group->count; i++) {
            row->classes.items[row->classes.count++] = describe_class(group->classes[i], &arena);
        }
    }
    stored.absences = absence_rows_describe(table, &arena);
    buf_clear(out);
    bean_encode(&table_bean, &stored, JSON_PRETTY, out);
    arena_done(&arena);
}

/* --- decoding --- */

static bool has_nul(struct slice name)
{
    return name.n && memchr(name.p, 0, name.n);
}

static bool is_valid(const struct class_group *group, const struct stored_class *row)
{
    uint64_t token = subscription_id_parse(row->token);
    if (row->slot < 0 || row->slot >= CLASS_SLOTS || class_by_slot(group, row->slot)) return false;
    if (row->successors.count >= CLASS_SLOTS || class_by_token(group, token)) return false;
    if ((row->merged && !row->retired) || (row->retired && !row->gone)) return false;
    if (row->seen_ms < 0 || row->generation < 0 || row->generation > INT64_MAX / 2) return false;
    if ((!row->merged && !token) || (row->successors.count && !row->gone)) return false;
    if (has_nul(row->stored_as)) return false;
    bool has_group_name = slice_eq(row->stored_as, slice_text(group->name));
    if (row->slot == 0) return has_group_name && !row->merged;
    return !has_group_name && class_name_is_storage_name(row->stored_as) &&
           row->stored_as.n <= GROUP_NAME_MAX &&
           !class_by_own_name(group->table->broker, row->stored_as);
}

static err_t load_variants(struct subscription_class *class, const struct stored_class *row)
{
    for (size_t i = 0; i < row->variants.count; i++) {
        const struct stored_variant *stored = &row->variants.items[i];
        struct subscription_set *set = NULL;
        err_t e = subscription_set_new(stored->filters.items, stored->filters.count, &set);
        if (e) return e;
        struct variant *variant = variants_find(class, set->id) ? NULL : variants_add(class, set);
        free(set);
        if (!variant) {
            return err_new(ERR_BODY, "group \"%s\" has repeated or too many subscriptions",
                           class->group->name);
        }
        variant->reads_no_retries = stored->reads_no_retries;
    }
    return NULL;
}

static err_t load_class(struct class_group *group, const struct stored_class *row)
{
    int64_t now_ms = tasks_wall_ms(group->table->broker->tasks);
    struct subscription_set *set = NULL;
    if (!is_valid(group, row)) {
        return err_new(ERR_BODY, "group \"%s\" has an invalid subscription class", group->name);
    }
    err_t e = subscription_set_new(row->filters.items, row->filters.count, &set);
    if (e) return e;
    struct subscription_class *class = class_add(group, set, row->stored_as, row->slot);
    free(set);
    class->token = subscription_id_parse(row->token);
    class->created_generation = row->created_generation;
    class->generation = row->generation;
    class->slot_since_ms = row->slot_since_ms <= now_ms ? row->slot_since_ms : now_ms + 1;
    class->created_ms = row->created_ms > 0 ? row->created_ms : class->slot_since_ms;
    if (class->created_ms < 0) class->created_ms = 0;
    class->awaits_peers = row->awaits_peers;
    class->gone = row->gone;
    class->is_ordered = row->is_ordered;
    class->merged = row->merged;
    class->pops = row->pops;
    class->retired = row->retired;
    class->keeps_heir = row->retired && row->keeps_heir;
    for (size_t i = 0; i < row->predecessors.count; i++)
        class_add_predecessor(class, subscription_id_parse(row->predecessors.items[i]));
    for (size_t i = 0; i < row->hosts.count; i++)
        class_names_add(&class->hosts, row->hosts.items[i]);
    for (size_t i = 0; i < row->lacking_peers.count; i++)
        class_names_add(&class->lacking_peers, row->lacking_peers.items[i]);
    class->departed = true;
    class->seen_ms = row->seen_ms < now_ms ? row->seen_ms : now_ms;
    if (!class->gone) class->seen_ms = now_ms + CLASS_RECONNECT_MS;
    if (class->generation > group->generation) group->generation = class->generation;
    if (!class->merged) group->isolated = true;
    return group->shares ? load_variants(class, row) : NULL;
}

static void load_successors(struct subscription_class *class, const struct stored_class *row)
{
    if (class->merged) class->successors[class->successor_count++] = 0;
    for (size_t i = 0; !class->merged && i < class->group->count; i++) {
        uint64_t token = class->group->classes[i]->token;
        bool listed = false;
        for (size_t k = 0; k < row->successors.count; k++) {
            listed |= token && subscription_id_parse(row->successors.items[k]) == token;
        }
        if (listed) class->successors[class->successor_count++] = token;
    }
}

/* Classes that succeed each other would copy their retries back and forth without end. */
static bool has_successor_cycle(const struct class_group *group)
{
    uint32_t reaches[CLASS_SLOTS] = {0}; /* by slot: one bit for each slot */
    for (size_t round = 0; round < group->count; round++) {
        for (size_t i = 0; i < group->count; i++) {
            const struct subscription_class *class = group->classes[i];
            for (size_t k = 0; k < class->successor_count; k++) {
                const struct subscription_class *next = class_by_token(group, class->successors[k]);
                if (next) reaches[class->slot] |= UINT32_C(1) << next->slot | reaches[next->slot];
            }
            if (reaches[class->slot] >> class->slot & 1) return true;
        }
    }
    return false;
}

static err_t load_group(struct classes *table, const struct stored_group *row)
{
    if (!row->name.n || has_nul(row->name) || class_group_find(table, row->name)) {
        return err_new(ERR_BODY, "a group has no valid name or is listed twice");
    }
    struct class_group *group = class_group_ensure(table, row->name);
    err_t e = NULL;
    group->shares = row->shares;
    group->was_split = row->was_split;
    for (size_t i = 0; i < row->clients.count; i++) {
        const struct pair *client = &row->clients.items[i];
        known_clients_add(group, client->key, subscription_id_parse(client->value));
    }
    for (size_t i = 0; !e && i < row->classes.count; i++) {
        e = load_class(group, &row->classes.items[i]);
    }
    for (size_t i = 0; !e && i < group->count; i++) {
        load_successors(group->classes[i], &row->classes.items[i]);
    }
    if (!e && has_successor_cycle(group)) {
        e = err_new(ERR_BODY, "a subscription class of group \"%s\" is among its own successors",
                    group->name);
    }
    return e;
}

static err_t decode_table(void *ctx, struct slice text)
{
    struct classes *table = ctx;
    struct arena arena = ARENA_EMPTY;
    struct stored_table stored;
    struct map_entry *entry;
    arena.limit = (size_t)1 << 30;
    err_t e = bean_decode(&table_bean, text, &arena, "subscription classes", &stored);
    for (size_t i = 0; !e && i < stored.groups.count; i++) {
        e = load_group(table, &stored.groups.items[i]);
    }
    if (!e) e = absence_rows_load(table, &stored.absences);
    if (e) absences_done(table);
    for (size_t at = 0; e && (entry = map_next(&table->groups, &at));) {
        class_group_free(entry->value);
    }
    arena_done(&arena);
    return e;
}

/* --- writing --- */

static struct classes *table_of(struct saver_waiter *step)
{
    return LIST_OWNER(step, struct classes, file.step);
}

static void end_write(struct saver_waiter *step, err_t e)
{
    struct classes *table = table_of(step);
    struct class_file *file = &table->file;
    file->attempted_version = file->writing_version;
    if (!e) file->saved_version = file->writing_version;
    file->writing_version = 0;
    if (!table->stopped && file->saved_version < file->version) {
        bool wanted = file->attempted_version < file->version;
        timer_start(table->broker->tasks, &file->start, wanted ? 0 : RETRY_MS);
    }
    if (!e) classes_schedule(table, 0);
    saver_run_waiters(&file->served, e);
    err_free(e);
}

static void write_snapshot(struct saver_waiter *step, err_t e)
{
    struct classes *table = table_of(step);
    struct class_file *file = &table->file;
    if (!e && table->stopped) e = err_new(ERR_CLOSED, "the broker is stopping");
    if (e) {
        end_write(step, e);
        return;
    }
    buf_done(&file->text);
    file->text = file->next_text;
    file->next_text = BUF_EMPTY;
    step->done = end_write;
    saver_mark(&file->saver);
    saver_wait(&file->saver, step);
}

static void begin_write(void *ctx)
{
    struct classes *table = ctx;
    struct class_file *file = &table->file;
    if (table->peer_checks && tasks_mono_ms(table->broker->tasks) < file->held_until_ms) {
        timer_start(table->broker->tasks, &file->start, HOLD_STEP_MS);
        return;
    }
    file->held_until_ms = 0;
    file->writing_version = file->version;
    encode_table(table, &file->next_text);
    list_move(&file->waiters, &file->served);
    file->step.done = write_snapshot;
    offsets_when_saved(table->broker->offsets, &file->step);
}

uint64_t class_file_mark_table(struct classes *table)
{
    if (!table->stopped && !table->file.writing_version)
        timer_start(table->broker->tasks, &table->file.start, 0);
    return ++table->file.version;
}

void class_file_mark(struct class_group *group)
{
    group->version = class_file_mark_table(group->table);
}

bool classes_are_saved(const struct broker *b, struct slice name)
{
    const struct class_file *file = &feature_classes(b)->file;
    if (file->version == file->attempted_version || feature_classes(b)->stopped) return true;
    const struct class_group *group = class_group_find(feature_classes(b), name);
    return !group || group->version <= file->attempted_version;
}

bool classes_await_peers(const struct broker *b, struct slice name)
{
    return feature_classes(b)->peer_checks && !classes_are_saved(b, name);
}

void classes_when_saved(struct broker *b, struct saver_waiter *waiter)
{
    struct class_file *file = &feature_classes(b)->file;
    if (file->version == file->saved_version || feature_classes(b)->stopped) {
        list_node_init(&waiter->node);
        waiter->done(waiter, NULL);
        return;
    }
    bool in_progress = file->writing_version == file->version;
    list_add(in_progress ? &file->served : &file->waiters, &waiter->node);
    if (!file->writing_version) timer_start(b->tasks, &file->start, 0);
}

uint64_t classes_file_version(const struct broker *b)
{
    return feature_classes(b)->file.version;
}

/* A slave keeps this text as its own file. */
void handle_class_file(struct broker *b, struct call *call)
{
    struct buf text = BUF_EMPTY;
    encode_table(feature_classes(b), &text);
    call_reply(call, RESPONSE_SUCCESS, NULL, NULL, NULL, buf_slice(&text));
    buf_done(&text);
}

/* --- life --- */

static void put_text(void *ctx, struct buf *out)
{
    const struct classes *table = ctx;
    buf_put_slice(out, buf_slice(&table->file.text));
}

err_t class_file_open(struct classes *table)
{
    static const struct table_format format = {TABLE_CLASSES, put_text, decode_table};
    struct broker *b = table->broker;
    struct class_file *file = &table->file;
    list_init(&file->waiters);
    list_init(&file->served);
    timer_init(&file->start, begin_write, table);
    saved_table_init(&file->saver, &format, table, b->config_directory, b->options.fs, b->tasks);
    if (b->first_role.kind == BROKER_SLAVE) return NULL; /* It only keeps its master's file. */
    err_t e = saved_table_load(&file->saver);
    if (e) return err_in(e, "load the subscription classes");
    if (replicated_is_on(b)) encode_table(table, &file->text);
    replicated_attach(b, &file->saver);
    return NULL;
}

void class_file_stop(struct classes *table)
{
    err_t e = err_new(ERR_CLOSED, "the broker is stopping");
    timer_stop(table->broker->tasks, &table->file.start);
    saver_run_waiters(&table->file.served, e);
    saver_run_waiters(&table->file.waiters, e);
    err_free(e);
}

err_t class_file_close(struct classes *table, bool offsets_saved)
{
    struct class_file *file = &table->file;
    if (offsets_saved && file->saved_version < file->version) {
        encode_table(table, &file->text);
        file->saver.dirty = true;
    }
    err_t e = saver_done(&file->saver);
    buf_done(&file->text);
    buf_done(&file->next_text);
    return e;
}
