#include "sim/fake_controller.h"

#include "codec/body/body_replicas.h"
#include "codec/remoting/requests.h"
#include "kit/test.h"
#include "rpc/reply.h"

#include <stdio.h>
#include <stdlib.h>

struct noted_request {
    int32_t code;
    char ip[ADDR_TEXT_MAX];
};

static struct view_replica *find_replica(struct fake_controller *c, int64_t id)
{
    const struct view_replica *found = group_view_find(&c->view, id);
    return found ? &c->view.replicas[found - c->view.replicas] : NULL;
}

static void reply_code(struct call *call, int32_t code)
{
    call_reply(call, code, NULL, NULL, NULL, SLICE(""));
}

/* --- ids --- */

static void offer_id(const struct fake_controller *c, struct call *call)
{
    struct next_broker_id_reply_header header = {.next_broker_id = c->next_id};
    call_reply(call, RESPONSE_SUCCESS, NULL, &next_broker_id_reply_kind, &header, SLICE(""));
}

static int32_t grant_id(struct fake_controller *c, const struct call *call)
{
    struct apply_broker_id_header header;
    EXPECT_OK(header_decode(&apply_broker_id_kind, call->frame, &header));
    if (header.applied_broker_id != c->next_id) return RESPONSE_CONTROLLER_BROKER_ID_INVALID;
    c->next_id++;
    return RESPONSE_SUCCESS;
}

static int32_t register_replica(struct fake_controller *c, const struct call *call)
{
    struct register_replica_header header;
    EXPECT_OK(header_decode(&register_replica_kind, call->frame, &header));
    if (header.broker_id >= c->next_id) return RESPONSE_CONTROLLER_BROKER_NEED_TO_BE_REGISTERED;
    struct view_replica *replica = find_replica(c, header.broker_id);
    if (!replica) {
        replica = &c->view.replicas[c->view.count++];
        *replica = (struct view_replica){.id = header.broker_id};
    }
    snprintf(replica->address, sizeof replica->address, "%.*s", SLICE_ARG(header.broker_address));
    return RESPONSE_SUCCESS;
}

/* --- heartbeats --- */

static int32_t take_heartbeat(struct fake_controller *c, const struct call *call)
{
    struct broker_heartbeat_header header;
    EXPECT_OK(header_decode(&broker_heartbeat_kind, call->frame, &header));
    EXPECT(header.broker_id > 0 && header.broker_id < VIEW_REPLICAS_MAX);
    c->heartbeat_connections[header.broker_id] = rpc_conn_id(call->conn);
    return RESPONSE_SUCCESS;
}

static void on_closed(void *ctx, struct rpc_conn *conn)
{
    struct fake_controller *c = ctx;
    for (size_t id = 0; id < VIEW_REPLICAS_MAX; id++) {
        if (c->heartbeat_connections[id] == rpc_conn_id(conn)) c->heartbeat_connections[id] = 0;
    }
}

/* --- the view --- */

static void reply_leader(const struct fake_controller *c, struct call *call)
{
    struct controller_metadata_header header = {.leader_address = slice_text(c->leader_address)};
    call_reply(call, RESPONSE_SUCCESS, NULL, &controller_metadata_kind, &header, SLICE(""));
}

static void reply_view(const struct fake_controller *c, struct call *call)
{
    struct replica in_sync[VIEW_REPLICAS_MAX], behind[VIEW_REPLICAS_MAX];
    struct replica_set set = {
        .name = SLICE(GROUP_BROKER_NAME),
        .in_sync = {in_sync},
        .behind = {behind},
        .master_id = c->view.master_id,
        .master_epoch = c->view.epoch,
        .epoch = c->view.set_epoch,
    };
    for (size_t i = 0; i < c->view.count; i++) {
        const struct view_replica *from = &c->view.replicas[i];
        struct replica *to =
            from->in_sync ? &in_sync[set.in_sync.count++] : &behind[set.behind.count++];
        *to = (struct replica){c->heartbeat_connections[from->id] != 0, slice_text(from->address),
                               from->id, set.name};
        if (from->id == set.master_id) set.master_address = to->address;
    }
    reply_bean(call, NULL, NULL, &replica_sets_bean, &(struct replica_sets){{&set, 1}});
}

void fake_controller_elect(struct fake_controller *c, int64_t id)
{
    c->view.master_id = id;
    c->view.epoch++;
    c->view.set_epoch++;
    for (size_t i = 0; id > 0 && i < c->view.count; i++)
        c->view.replicas[i].in_sync = c->view.replicas[i].id == id;
}

static int32_t hold_election(struct fake_controller *c, const struct call *call)
{
    struct elect_master_header header;
    EXPECT_OK(header_decode(&elect_master_kind, call->frame, &header));
    if (c->view.master_id > 0 && c->heartbeat_connections[c->view.master_id])
        return RESPONSE_CONTROLLER_MASTER_STILL_EXIST;

    const struct view_replica *asker = find_replica(c, header.broker_id);
    if (asker && c->view.epoch && !asker->in_sync) return RESPONSE_CONTROLLER_ELECT_MASTER_FAILED;
    fake_controller_elect(c, header.broker_id);
    return asker ? RESPONSE_SUCCESS : RESPONSE_CONTROLLER_MASTER_NOT_AVAILABLE;
}

static int32_t alter_set(struct fake_controller *c, const struct call *call)
{
    struct alter_sync_set_header header;
    EXPECT_OK(header_decode(&alter_sync_set_kind, call->frame, &header));
    if (header.master_broker_id != c->view.master_id) return RESPONSE_CONTROLLER_INVALID_MASTER;
    if (header.master_epoch != c->view.epoch) return RESPONSE_CONTROLLER_FENCED_MASTER_EPOCH;

    char tail[64];
    struct slice rest = call->body, head, ids, number;
    snprintf(tail, sizeof tail, ",\"syncStateSetEpoch\":%d}", c->view.set_epoch);
    EXPECT(slice_split(&rest, '[', &head) && slice_split(&rest, ']', &ids));
    EXPECT_TEXT(head, "{\"syncStateSet\":");
    if (!slice_eq(rest, slice_text(tail))) return RESPONSE_CONTROLLER_FENCED_SYNC_STATE_SET_EPOCH;

    for (size_t i = 0; i < c->view.count; i++)
        c->view.replicas[i].in_sync = false;
    for (int64_t id; slice_split(&ids, ',', &number);) {
        EXPECT(slice_to_i64(number, &id) && find_replica(c, id));
        find_replica(c, id)->in_sync = true;
    }
    c->view.set_epoch++;
    return RESPONSE_SUCCESS;
}

/* --- the server --- */

static void handle(void *ctx, struct call *call)
{
    struct fake_controller *c = ctx;
    struct noted_request noted = {call->code};
    addr_format_ip(rpc_conn_remote(call->conn), noted.ip);
    buf_put(&c->requests, &noted, sizeof noted);
    if (call->code == c->refused_request) {
        reply_code(call, c->refusal);
        return;
    }

    switch (call->code) {
    case REQUEST_CONTROLLER_GET_METADATA_INFO: reply_leader(c, call); break;
    case REQUEST_CONTROLLER_GET_NEXT_BROKER_ID: offer_id(c, call); break;
    case REQUEST_CONTROLLER_GET_SYNC_STATE_DATA: reply_view(c, call); break;
    case REQUEST_CONTROLLER_APPLY_BROKER_ID: reply_code(call, grant_id(c, call)); break;
    case REQUEST_CONTROLLER_REGISTER_BROKER: reply_code(call, register_replica(c, call)); break;
    case REQUEST_CONTROLLER_ELECT_MASTER: reply_code(call, hold_election(c, call)); break;
    case REQUEST_CONTROLLER_ALTER_SYNC_STATE_SET: reply_code(call, alter_set(c, call)); break;
    case REQUEST_BROKER_HEARTBEAT: reply_code(call, take_heartbeat(c, call)); break;
    default: reply_code(call, RESPONSE_REQUEST_CODE_NOT_SUPPORTED);
    }
}

int fake_controller_count(const struct fake_controller *c, const struct host *h, int32_t code)
{
    int count = 0;
    struct noted_request noted;
    for (size_t at = 0; at < c->requests.n; at += sizeof noted) {
        memcpy(&noted, c->requests.p + at, sizeof noted);
        count += noted.code == code && !strcmp(noted.ip, h->ip);
    }
    return count;
}

struct fake_controller *fake_controller_new(struct sim *sim, const char *ip)
{
    struct fake_controller *c = must_zero(sizeof *c);
    c->view.master_id = -1;
    c->next_id = 1;
    c->leader_address = c->address;
    c->service = (struct rpc_service){handle, on_closed, c};
    snprintf(c->address, sizeof c->address, "%s" FAKE_CONTROLLER_PORT, ip);

    struct addr at;
    struct rpc_options options = rpc_options_default();
    struct loop *loop = sim_loop_new(sim_process_new(sim, ip));
    EXPECT_OK(addr_parse(slice_text(c->address), &at));
    EXPECT_OK(rpc_listen(loop, &at, 0, &c->service, &options, &c->listener));
    return c;
}

void fake_controller_free(struct fake_controller *c)
{
    rpc_listener_close(c->listener);
    buf_done(&c->requests);
    free(c);
}
