/* Answers GET_ALL_CONSUMERS. */
#include "auth/guard.h"
#include "broker/accounts/access.h"
#include "broker/handlers.h"
#include "broker/summary/summaries.h"

#include <stdlib.h>

struct consumer_walk {
    struct walk walk;
    int64_t hidden;
    /* The state when the current step began, to which a restart returns. */
    int64_t hidden_before;
    size_t bytes_before;
    struct json_out json_before;
};

static struct consumer_walk *consumers_of(struct walk *walk)
{
    return LIST_OWNER(walk, struct consumer_walk, walk);
}

static void write_consumer(struct walk *walk, const struct consumer_summary *row)
{
    walk->budget -= COST_OF_ROW;
    if (!guard_shows_name(walk->broker->guard, &walk->call->principal, RESOURCE_GROUP, row->group))
        return;
    if (access_allows_group(walk->broker, walk->call, row->group, ACTION_GET)) {
        bean_write(&walk->json, &consumer_summary_bean, row);
    } else {
        consumers_of(walk)->hidden++;
    }
}

static void write_members(struct walk *walk, void *value)
{
    struct member_group *group = value;
    LIST_EACH(&group->members, node) {
        const struct client *client = MEMBER_OF(node)->client;
        char address[ADDR_TEXT_MAX];
        if (members_is_alias(MEMBER_OF(node))) continue;
        addr_format(rpc_conn_remote(client->conn), address);
        struct connection_row connection = {slice_text(client->id), slice_text(address),
                                            slice_text(language_name(client->language)),
                                            client->version};
        write_consumer(walk, &(struct consumer_summary){slice_text(group->name), connection});
    }
}

static void write_guest(struct walk *walk, void *value)
{
    const struct guest_row *guest = &((const struct guest *)value)->row;
    struct connection_row connection = {guest->client_id, guest->address, guest->language,
                                        guest->version};
    write_consumer(walk, &(struct consumer_summary){guest->group, connection});
}

static enum walk_result write_table(struct walk *walk, const struct map *table,
                                    void (*write)(struct walk *walk, void *value))
{
    struct consumer_walk *consumers = consumers_of(walk);
    if (walk_restarts(walk, table->moves)) {
        consumers->hidden = consumers->hidden_before;
        walk->body.n = consumers->bytes_before;
        walk->json = consumers->json_before;
    } else if (!walk->at) {
        consumers->hidden_before = consumers->hidden;
        consumers->bytes_before = walk->body.n;
        consumers->json_before = walk->json;
    }
    while (walk->budget > 0) {
        const struct map_entry *entry = map_next(table, &walk->at);
        if (!entry) return WALK_DONE;
        write(walk, entry->value);
    }
    return WALK_MORE;
}

static enum walk_result open_list(struct walk *walk)
{
    walk_open_rows(walk);
    return WALK_DONE;
}

static enum walk_result write_remoting(struct walk *walk)
{
    return write_table(walk, &walk->broker->members.consumers, write_members);
}

static enum walk_result write_grpc(struct walk *walk)
{
    return write_table(walk, &walk->broker->guests.table, write_guest);
}

static enum walk_result reply_consumers(struct walk *walk)
{
    json_put_array_end(&walk->json);
    json_put_key(&walk->json, SLICE("hidden"));
    json_put_i64(&walk->json, consumers_of(walk)->hidden);
    json_put_object_end(&walk->json);
    walk_reply(walk);
    return WALK_DONE;
}

static void release_consumers(struct walk *walk)
{
    free(consumers_of(walk));
}

void handle_all_consumers(struct broker *broker, struct call *call)
{
    static walk_step *const steps[] = {open_list, write_remoting, write_grpc, reply_consumers,
                                       NULL};
    struct consumer_walk *consumers = must_zero(sizeof *consumers);
    consumers->walk =
        (struct walk){.broker = broker, .call = call, .steps = steps, .release = release_consumers};
    walk_start(&consumers->walk);
}
