/* Remembers the subscription with which each push consumer first joined a group. A consumer that
 * returns with the same one has reached its offsets under its class's filter, and keeps them, even
 * if the broker was killed before it saved them (invariant SC5). */
#include "broker/classes/classes_state.h"

#include <stdlib.h>

void known_clients_add(struct class_group *group, struct slice client_id, uint64_t class_id)
{
    if (group->client_count == CLASS_CLIENTS_MAX) {
        struct list_node *oldest = list_first(&group->clients);
        list_remove(oldest);
        free(LIST_OWNER(oldest, struct known_client, node));
        group->client_count--;
    }
    struct known_client *client = must_zero(sizeof *client + client_id.n + 1);
    if (client_id.n) memcpy(client->id, client_id.p, client_id.n);
    client->class_id = class_id;
    list_add(&group->clients, &client->node);
    group->client_count++;
}

bool known_clients_note(struct class_group *group, const struct member *member)
{
    if (member->type != CONSUME_PASSIVELY) return false;
    LIST_EACH(&group->clients, node) {
        struct known_client *client = LIST_OWNER(node, struct known_client, node);
        if (strcmp(client->id, member->client->id) != 0) continue;
        if (client->class_id == member->class_id) return true;
        if (client->class_id) class_file_mark(group);
        client->class_id = 0;
        return false;
    }
    known_clients_add(group, slice_text(member->client->id), member->class_id);
    class_file_mark(group);
    return false;
}

bool known_clients_any_changed(const struct class_group *group)
{
    LIST_EACH(&group->clients, node) {
        if (!LIST_OWNER(node, struct known_client, node)->class_id) return true;
    }
    return false;
}

void known_clients_done(struct class_group *group)
{
    LIST_EACH(&group->clients, node) {
        free(LIST_OWNER(node, struct known_client, node));
    }
    list_init(&group->clients);
    group->client_count = 0;
}
