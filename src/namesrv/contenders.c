#include "namesrv/contenders.h"

#include "base/log.h"
#include "codec/remoting/requests.h"
#include "namesrv/state.h"

#include <stdlib.h>

/* The whole time passes even if the holder answers: a DLedger leader that was voted out needs a
 * moment to register as a slave. */
enum { PROBE_MS = 2000, CONTENDERS_MAX = 256, WAITING_MAX_BYTES = 64 << 20 };

enum contender_state {
    CONTENDER_WAITING,
    CONTENDER_ADMITTED,
    CONTENDER_REFUSED,
    CONTENDER_REPLACED, /* It had the id, and did not answer the probe. */
};

struct contender {
    struct list_node node;
    struct contenders *all;
    char *cluster, *group, *address;
    uint64_t conn_id, holder_conn_id;
    enum contender_state state;
    struct call *call; /* While it waits; its frame is a copy. */
    struct frame *frame;
    struct timer wait;
};

/* The connection by which a master has registered. */
struct master_link {
    struct rpc_conn *conn;
    struct tasks *tasks;
    int64_t answered_ms; /* When it last answered a probe. */
    size_t references;
};

struct contenders {
    struct namesrv *ns;
    struct map links; /* connection id -> struct master_link */
    struct list list;
    size_t count, waiting_bytes;
};

/* --- probes --- */

static struct master_link *find_link(const struct contenders *all, uint64_t conn_id)
{
    return map_get(&all->links, slice_of(&conn_id, sizeof conn_id));
}

static void link_unref(void *ctx)
{
    struct master_link *link = ctx;
    if (!link || --link->references) return;
    rpc_conn_unref(link->conn);
    free(link);
}

static void on_probed(void *ctx, err_t e, const struct rpc_reply *reply)
{
    struct master_link *link = ctx;
    if (reply) link->answered_ms = tasks_mono_ms(link->tasks);
    err_drop(e, "the holder counts as down");
    link_unref(link);
}

/* No broker serves requests on this connection, but its refusal shows that it runs. */
static void probe(struct master_link *link)
{
    struct rpc_request request = {REQUEST_GET_REPLICATION_STATUS, .timeout_ms = PROBE_MS,
                                  .done = on_probed, .ctx = link};
    link->references++;
    rpc_conn_request(link->conn, &request);
}

/* --- the list --- */

static struct contender *find_contender(const struct contenders *all, const struct registration *r)
{
    LIST_EACH(&all->list, node) {
        struct contender *one = LIST_OWNER(node, struct contender, node);
        if (one->conn_id == r->conn_id && slice_eq(slice_text(one->group), r->group)) return one;
    }
    return NULL;
}

static void remove_contender(struct contender *one)
{
    timer_stop(one->all->ns->tasks, &one->wait);
    if (one->call) {
        one->all->waiting_bytes -= frame_copy_bytes(one->frame);
        call_fail(one->call, err_new(ERR_REFUSED, "a later registration has replaced this one"));
        free(one->frame);
    }
    list_remove(&one->node);
    one->all->count--;
    free(one->cluster);
    free(one->group);
    free(one->address);
    free(one);
}

static void set_refused(struct contender *one, struct slice holder)
{
    if (one->state != CONTENDER_REFUSED)
        log_error("namesrv.two_masters group=\"%s\" holder=\"%.*s\" refused=\"%s\" text=\"two "
                  "masters have the same brokerName; stop one of them, or give it another name\"",
                  one->group, SLICE_ARG(holder), one->address);
    one->state = CONTENDER_REFUSED;
}

static void end_wait(void *ctx)
{
    struct contender *one = ctx;
    struct contenders *all = one->all;
    struct call *call = one->call;
    struct frame *frame = one->frame;
    struct route_holder holder = route_table_holder(all->ns->routes, slice_text(one->group));
    const struct master_link *link = find_link(all, holder.conn_id);
    if (link && (holder.conn_id != one->holder_conn_id || link->answered_ms >= call->begun_ms))
        set_refused(one, holder.address);
    else
        one->state = CONTENDER_ADMITTED;
    one->call = NULL;
    all->waiting_bytes -= frame_copy_bytes(frame);
    namesrv_dispatch(all->ns, call);
    free(frame);
}

static void begin_wait(struct contenders *all, struct call *call, const struct registration *r,
                       uint64_t holder_conn_id)
{
    struct contender *one = must_alloc(sizeof *one);
    *one = (struct contender){
        .all = all,
        .cluster = must_dup(r->cluster),
        .group = must_dup(r->group),
        .address = must_dup(r->address),
        .conn_id = r->conn_id,
        .holder_conn_id = holder_conn_id,
        .call = call,
        .frame = frame_copy(call->frame),
    };
    call->frame = one->frame;
    call->body = one->frame->body;
    list_add(&all->list, &one->node);
    all->count++;
    all->waiting_bytes += frame_copy_bytes(one->frame);
    timer_init(&one->wait, end_wait, one);
    timer_start(all->ns->tasks, &one->wait, PROBE_MS);
    probe(find_link(all, holder_conn_id));
}

/* The entry passes to the silent holder, so that it cannot take the id back if it wakes up. */
static void replace_holder(struct contender *one, struct route_holder holder)
{
    log_warn(
        "namesrv.master_replaced group=\"%s\" old=\"%.*s\" new=\"%s\" text=\"the old master is "
        "connected, but does not answer; make sure that it stays down\"",
        one->group, SLICE_ARG(holder.address), one->address);
    free(one->address);
    one->address = must_dup(holder.address);
    one->conn_id = holder.conn_id;
    one->state = CONTENDER_REPLACED;
}

static bool can_wait(const struct contenders *all, const struct registration *r)
{
    return all->count < CONTENDERS_MAX && all->waiting_bytes < WAITING_MAX_BYTES &&
           r->address.n <= MEMBER_TEXT_MAX && r->cluster.n <= MEMBER_TEXT_MAX;
}

bool contenders_take(struct contenders *all, struct call *call, const struct registration *r)
{
    struct route_holder holder = route_table_holder(all->ns->routes, r->group);
    /* Elected masters are ranked by their epochs, and a running broker may change its address. */
    if (r->id || !holder.address.p || slice_eq(holder.address, r->address) ||
        holder.conn_id == r->conn_id || !find_link(all, holder.conn_id) ||
        holder.state_version != r->body->table.version->state_version)
        return false;
    struct contender *one = find_contender(all, r);
    if (one && one->state == CONTENDER_ADMITTED) {
        replace_holder(one, holder);
        return false;
    }
    if (!one && can_wait(all, r)) {
        begin_wait(all, call, r, holder.conn_id);
        return true;
    }
    if (one && !one->call) set_refused(one, holder.address);
    call_fail(call, err_new(ERR_REFUSED,
                            "%.*s already has a master at %.*s; stop one of the two, or give it "
                            "another brokerName",
                            SLICE_ARG(r->group), SLICE_ARG(holder.address)));
    return true;
}

void contenders_note_registered(struct contenders *all, struct rpc_conn *conn,
                                const struct registration *r)
{
    struct contender *one = find_contender(all, r);
    if (one) remove_contender(one);
    if (r->id || find_link(all, r->conn_id)) return;
    struct master_link *link = must_alloc(sizeof *link);
    *link = (struct master_link){rpc_conn_ref(conn), all->ns->tasks, INT64_MIN, 1};
    map_put(&all->links, slice_of(&r->conn_id, sizeof r->conn_id), link);
}

void contenders_note_closed(struct contenders *all, struct rpc_conn *conn)
{
    uint64_t conn_id = rpc_conn_id(conn);
    link_unref(map_remove(&all->links, slice_of(&conn_id, sizeof conn_id)));
    LIST_EACH(&all->list, node) {
        struct contender *one = LIST_OWNER(node, struct contender, node);
        if (one->conn_id == conn_id)
            remove_contender(one);
        else if (one->call && one->holder_conn_id == conn_id)
            timer_start(all->ns->tasks, &one->wait, 0);
    }
}

void contenders_list(const struct contenders *all, struct arena *arena, struct cluster_members *out)
{
    LIST_EACH(&all->list, node) {
        const struct contender *one = LIST_OWNER(node, struct contender, node);
        if (one->state != CONTENDER_REFUSED) continue;
        struct cluster_member *row = arena_list_add(arena, (void **)&out->second_masters.items,
                                                    &out->second_masters.count, sizeof *row);
        if (!row) return;
        *row = (struct cluster_member){MEMBER_BROKER, MEMBER_UP, slice_text(one->cluster),
                                       slice_text(one->group), slice_text(one->address)};
    }
}

struct contenders *contenders_new(struct namesrv *ns)
{
    struct contenders *all = must_zero(sizeof *all);
    all->ns = ns;
    list_init(&all->list);
    return all;
}

void contenders_free(struct contenders *all)
{
    LIST_EACH(&all->list, node)
        remove_contender(LIST_OWNER(node, struct contender, node));
    map_done_with(&all->links, link_unref);
    free(all);
}
