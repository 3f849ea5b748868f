/* The C member of tests/client/groups, which describes what it reads and prints. */
#include <skylark/skylark.h>

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { GROUPS = 16 };

static void check(struct sky_error *e)
{
    if (!e) return;
    fprintf(stderr, "%s\n", sky_error_text(e));
    exit(1);
}

static enum sky_consumed consume(void *group, struct sky_consume_context *x, const struct sky_message *const *messages,
                                 size_t count)
{
    (void)x;
    for (size_t i = 0; i < count; i++) printf("got %s %s\n", (char *)group, sky_message_id(messages[i]));
    return SKY_CONSUMED;
}

static void assigned(void *group, const char *topic, const struct sky_queue *queues, size_t count)
{
    (void)topic;
    flockfile(stdout);
    printf("has %s", (char *)group);
    for (size_t i = 0; i < count; i++) printf(" %s/%d", queues[i].broker, queues[i].id);
    printf("\n");
    funlockfile(stdout);
}

static const char *room_of(void *user, const char *name, bool is_broker)
{
    (void)user, (void)is_broker;
    return strstr(name, "east") ? "east" : "west";
}

static struct sky_strategy *strategy_of(const char *group)
{
    static const char *const names[] = {"average", "circle", "hash", "config", "room"};
    struct sky_strategy *s = sky_strategy_new();
    for (int i = 0; i < 5; i++)
        if (strcmp(group, names[i]) == 0) check(sky_strategy_set_allocation(s, (enum sky_allocation)i));
    if (strcmp(group, "nearby") == 0) sky_strategy_set_nearby(s, room_of, NULL);
    check(sky_strategy_set_virtual_nodes(s, 25));
    check(sky_strategy_add_room(s, "east"));
    check(sky_strategy_add_room(s, "west"));
    for (int32_t id = 0; id < 7; id += 3) {
        check(sky_strategy_add_queue(s, "Shared", &(struct sky_queue){"east@a", id}));
        check(sky_strategy_add_queue(s, "Shared", &(struct sky_queue){"west@b", id}));
    }
    return s;
}

static struct sky_push_consumer *join(struct sky_client *client, char *group)
{
    struct sky_push_consumer_options *o = sky_push_consumer_options_new(group);
    struct sky_strategy *s = strategy_of(group);
    struct sky_push_consumer *p;
    sky_push_consumer_options_set_strategy(o, s);
    sky_push_consumer_options_set_assignment_listener(o, assigned, group);
    check(sky_push_consumer_options_set_start(o, SKY_START_FIRST, 0));
    check(sky_push_consumer_open(client, o, consume, group, &p));
    check(sky_push_consumer_subscribe(p, "Shared", "*"));
    sky_strategy_free(s);
    sky_push_consumer_options_free(o);
    return p;
}

int main(int argc, char **argv)
{
    if (argc < 4 || argc > 3 + GROUPS) return 2;
    struct sky_client_options *o = sky_client_options_new();
    struct sky_push_consumer *consumers[GROUPS];
    struct sky_client *client;
    setlinebuf(stdout);
    check(sky_client_options_set_name_servers(o, argv[1]));
    check(sky_client_options_set_instance(o, argv[2]));
    check(sky_client_open(o, &client));
    sky_client_options_free(o);
    for (int i = 3; i < argc; i++) consumers[i - 3] = join(client, argv[i]);
    while (getchar() != EOF) continue;
    for (int i = 3; i < argc; i++) sky_push_consumer_free(consumers[i - 3]);
    sky_client_free(client);
    return 0;
}
