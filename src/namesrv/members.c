#include "namesrv/members.h"

#include "base/log.h"
#include "base/map.h"
#include "os/saver.h"
#include "rpc/reply.h"

#include <stdlib.h>

enum {
    PROXY_SILENCE_MS = 30000,
    PROXY_KEPT_MS = 3600000,
    NAMESRV_KEPT_MS = 130000, /* Two of the brokers' longest registration periods. */
    TEXTS = 9,
};

/* `member.state` is the state as of the last report or scan. A closed connection does not change
 * it at once, so that the name server's own shutdown does not save all members as down. */
struct known {
    struct cluster_member member;
    struct rpc_conn *conn; /* Of a proxy; else NULL. */
    int64_t heard_ms;      /* On the monotonic clock. */
    bool is_saved;
    uint8_t texts[];
};

struct known_members {
    struct tasks *tasks;
    const struct route_table *routes;
    struct map of_kind[MEMBER_KINDS]; /* See put_key(); the values are struct known. */
    struct saver saver;
};

static void known_free(void *value)
{
    struct known *known = value;
    if (known && known->conn) rpc_conn_unref(known->conn);
    free(known);
}

/* Returns NULL if a text is too long. */
static struct known *known_new(struct cluster_member member)
{
    struct slice *texts[TEXTS] = {
        &member.cluster,          &member.name,           &member.address,
        &member.version,          &member.instance,       &member.problem,
        &member.certificate_path, &member.authority_path, &member.route_address};
    size_t bytes = 0;
    for (size_t i = 0; i < TEXTS; i++) {
        if (texts[i]->n > MEMBER_TEXT_MAX) return NULL;
        bytes += texts[i]->n;
    }
    struct known *known = must_zero(sizeof *known + bytes);
    uint8_t *at = known->texts;
    for (size_t i = 0; i < TEXTS; i++) {
        texts[i]->p = texts[i]->n ? memcpy(at, texts[i]->p, texts[i]->n) : NULL;
        at += texts[i]->n;
    }
    known->member = member;
    return known;
}

/* Proxies in containers can share an address, and those of one host a name. */
static void put_key(struct buf *key, const struct cluster_member *member)
{
    buf_put_slice(key, member->name);
    if (member->kind != MEMBER_BROKER) buf_put_counted(key, member->address);
}

static enum member_state state_of(const struct known_members *members, const struct known *known)
{
    enum member_state state = (enum member_state)known->member.state;
    if (known->member.kind == MEMBER_BROKER) {
        if (route_table_has_group(members->routes, known->member.name)) return MEMBER_UP;
        return state == MEMBER_UNKNOWN ? state : MEMBER_DOWN;
    }
    if (known->member.kind == MEMBER_NAMESRV || state == MEMBER_STOPPED) return state;
    bool is_silent = tasks_mono_ms(members->tasks) - known->heard_ms > PROXY_SILENCE_MS;
    return is_silent || (known->conn && !rpc_conn_open(known->conn)) ? MEMBER_DOWN : state;
}

static void remove_entry(struct known_members *members, const struct map_entry *entry)
{
    struct known *known = entry->value;
    map_remove(&members->of_kind[known->member.kind], entry->key);
    if (known->is_saved) saver_mark(&members->saver);
    known_free(known);
}

/* --- reports --- */

/* A proxy that returns with another address or another host name is the same member. */
static void remove_former_runs(struct known_members *members, const struct cluster_member *proxy)
{
    struct map_entry *entry;
    for (size_t at = 0; (entry = map_next(&members->of_kind[MEMBER_PROXY], &at));) {
        const struct known *known = entry->value;
        bool is_same = slice_eq(known->member.name, proxy->name) ||
                       slice_eq(known->member.address, proxy->address);
        if (is_same && state_of(members, known) != MEMBER_UP) remove_entry(members, entry);
    }
}

static bool needs_saving(const struct known *before, const struct known *now)
{
    if (!before) return now->is_saved;
    if (!before->is_saved || !now->is_saved) return before->is_saved || now->is_saved;
    const struct cluster_member *a = &before->member, *b = &now->member;
    return a->state != b->state || !slice_eq(a->address, b->address) ||
           !slice_eq(a->cluster, b->cluster) || !slice_eq(a->version, b->version);
}

/* A proxy's last report can arrive after the first one of its next run. */
static bool is_late_stop(const struct known_members *members, const struct known *known,
                         const struct cluster_member *report, const struct rpc_conn *conn)
{
    if (!known || !known->conn || report->state != MEMBER_STOPPED) return false;
    return known->conn != conn && state_of(members, known) == MEMBER_UP;
}

/* `conn` is NULL for a member from the file. */
static err_t put_under(struct known_members *members, struct slice key,
                       const struct cluster_member *member, struct rpc_conn *conn)
{
    struct map *table = &members->of_kind[member->kind];
    struct known *before = map_get(table, key);
    if (is_late_stop(members, before, member, conn)) return NULL;
    struct known *known = known_new(*member);
    if (!known) return err_new(ERR_INVALID, "a member's text exceeds %d bytes", MEMBER_TEXT_MAX);
    bool is_proxy_report = conn && member->kind == MEMBER_PROXY;
    if (!before && is_proxy_report) remove_former_runs(members, member);
    if (!before && table->count == MEMBERS_OF_KIND_MAX) {
        known_free(known);
        return err_new(ERR_INVALID, "%d members of this kind are known; forget those that are gone",
                       MEMBERS_OF_KIND_MAX);
    }
    known->heard_ms = tasks_mono_ms(members->tasks);
    known->is_saved =
        member->kind != MEMBER_NAMESRV && !(conn && rpc_conn_origin(conn).is_own_process);
    if (conn) known->member.last_seen_ms = tasks_wall_ms(members->tasks);
    if (is_proxy_report) known->conn = rpc_conn_ref(conn);
    map_put(table, key, known);
    if (conn && needs_saving(before, known)) saver_mark(&members->saver);
    known_free(before);
    return NULL;
}

err_t known_members_put(struct known_members *members, const struct cluster_member *member,
                        struct rpc_conn *conn)
{
    bool has_name = member->name.n || member->kind == MEMBER_NAMESRV;
    if (member->kind < 0 || member->state < 0 || !member->address.n || !has_name)
        return err_new(ERR_INVALID, "a member needs a kind, a state, a name and an address");
    struct buf key = BUF_EMPTY;
    put_key(&key, member);
    err_t e = put_under(members, buf_slice(&key), member, conn);
    buf_done(&key);
    return e;
}

bool known_members_have_group(const struct known_members *members, struct slice name)
{
    return map_get(&members->of_kind[MEMBER_BROKER], name);
}

struct rpc_conn *known_members_find_proxy(const struct known_members *members,
                                          const struct cluster_member *proxy)
{
    struct buf key = BUF_EMPTY;
    put_key(&key, proxy);
    const struct known *known = map_get(&members->of_kind[MEMBER_PROXY], buf_slice(&key));
    buf_done(&key);
    return known && known->conn && rpc_conn_open(known->conn) ? known->conn : NULL;
}

static void set_state(struct known_members *members, struct known *known, enum member_state state)
{
    if (known->member.state == (int32_t)state) return;
    known->member.state = (int32_t)state;
    if (known->is_saved) saver_mark(&members->saver);
}

void known_members_give_up(struct known_members *members, struct slice name)
{
    struct known *known = map_get(&members->of_kind[MEMBER_BROKER], name);
    if (known && state_of(members, known) == MEMBER_UNKNOWN) set_state(members, known, MEMBER_DOWN);
}

void known_members_scan(struct known_members *members)
{
    static const int64_t kept_ms[MEMBER_KINDS] = {
        [MEMBER_BROKER] = INT64_MAX,
        [MEMBER_NAMESRV] = NAMESRV_KEPT_MS,
        [MEMBER_PROXY] = PROXY_KEPT_MS,
    };
    for (int kind = 0; kind < MEMBER_KINDS; kind++) {
        struct map_entry *entry;
        for (size_t at = 0; (entry = map_next(&members->of_kind[kind], &at));) {
            struct known *known = entry->value;
            if (tasks_mono_ms(members->tasks) - known->heard_ms > kept_ms[kind])
                remove_entry(members, entry);
            else
                set_state(members, known, state_of(members, known));
        }
    }
}

/* --- lists --- */

static void drop_unsaved(struct cluster_member *member)
{
    member->supports_checks = false;
    member->certificate_end_ms = member->authority_end_ms = 0;
    member->certificate_path = member->authority_path = member->route_address = slice_of(NULL, 0);
}

static struct cluster_members list_members(const struct known_members *members, bool for_file,
                                           struct arena *arena)
{
    struct cluster_members all = {0};
    arena->limit = SIZE_MAX;
    for (int kind = 0; kind < MEMBER_KINDS; kind++) {
        struct map_entry *entry;
        for (size_t at = 0; (entry = map_next(&members->of_kind[kind], &at));) {
            const struct known *known = entry->value;
            if (for_file && !known->is_saved) continue;
            struct cluster_member *member =
                arena_list_add(arena, (void **)&all.list.items, &all.list.count, sizeof *member);
            *member = known->member;
            if (for_file)
                drop_unsaved(member);
            else
                member->state = (int32_t)state_of(members, known);
        }
    }
    return all;
}

struct cluster_members known_members_list(const struct known_members *members, struct arena *arena)
{
    return list_members(members, false, arena);
}

/* --- forgetting --- */

void known_members_forget(struct known_members *members, struct slice name, struct call *call)
{
    size_t running = 0, removed = 0;
    for (int kind = 0; kind < MEMBER_KINDS; kind++) {
        struct map_entry *entry;
        for (size_t at = 0; (entry = map_next(&members->of_kind[kind], &at));) {
            const struct known *known = entry->value;
            bool has_address = kind != MEMBER_BROKER && slice_eq(known->member.address, name);
            if (!name.n || (!has_address && !slice_eq(known->member.name, name))) continue;
            if (state_of(members, known) == MEMBER_UP) {
                running++;
            } else {
                remove_entry(members, entry);
                removed++;
            }
        }
    }
    if (running && !removed)
        call_fail(call, err_new(ERR_REFUSED, "%.*s is running; stop it first", SLICE_ARG(name)));
    else
        saver_wait(&members->saver, reply_when_saved(call));
}

/* --- the file --- */

static void encode_file(void *ctx, struct buf *out)
{
    struct arena arena = ARENA_EMPTY;
    struct cluster_members saved = list_members(ctx, true, &arena);
    bean_encode(&cluster_members_bean, &saved, JSON_STRICT, out);
    arena_done(&arena);
}

static err_t decode_file(void *ctx, struct slice text)
{
    struct arena arena = ARENA_EMPTY;
    struct cluster_members saved;
    err_t e = bean_decode(&cluster_members_bean, text, &arena, "members", &saved);
    for (size_t i = 0; !e && i < saved.list.count; i++) {
        struct cluster_member *member = &saved.list.items[i];
        if (member->state == MEMBER_UP) member->state = MEMBER_UNKNOWN;
        err_drop(known_members_put(ctx, member, NULL), "a later version may have written it");
    }
    arena_done(&arena);
    return e;
}

struct known_members *known_members_open(struct fs *fs, struct tasks *tasks, const char *path,
                                         const struct route_table *routes, bool *out_found)
{
    struct known_members *members = must_zero(sizeof *members);
    members->tasks = tasks;
    members->routes = routes;
    saver_init(&members->saver, fs, tasks, path, encode_file, members);
    err_t e = saver_load(fs, path, decode_file, members, out_found);
    if (e) {
        *out_found = false;
        log_warn("namesrv.members_lost why=\"%s\" text=\"members that are down now are not "
                 "reported until they have returned once\"",
                 err_text(e));
    }
    err_free(e);
    return members;
}

void known_members_close(struct known_members *members)
{
    err_drop(saver_done(&members->saver), "running members report again after the next start");
    for (int kind = 0; kind < MEMBER_KINDS; kind++)
        map_done_with(&members->of_kind[kind], known_free);
    free(members);
}
