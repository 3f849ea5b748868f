/* A pull consumer that shares queues with its group, and commits after each batch.
 * ./pull [NAME_SERVERS [TOPIC [COUNT]]] */
#include <skylark/skylark.h>

#include <stdio.h>
#include <stdlib.h>

static void check(struct sky_error *e)
{
    if (!e) return;
    fprintf(stderr, "%s: %s\n", sky_code_name(sky_error_code(e)), sky_error_text(e));
    exit(1);
}

static void print(const struct sky_message *m)
{
    size_t bytes;
    const char *body = sky_message_body(m, &bytes);
    printf("%.*s\n", (int)bytes, body);
}

int main(int argc, char **argv)
{
    const char *topic = argc > 2 ? argv[2] : "Hello";
    struct sky_client_options *options = sky_client_options_new();
    struct sky_client *client;
    check(sky_client_options_set_name_servers(options, argc > 1 ? argv[1] : "127.0.0.1:9876"));
    check(sky_client_open(options, &client));
    sky_client_options_free(options);

    struct sky_pull_consumer_options *how = sky_pull_consumer_options_new("hello_pull");
    struct sky_pull_consumer *consumer;
    check(sky_pull_consumer_options_set_start(how, SKY_START_FIRST, 0));
    sky_pull_consumer_options_set_auto_commit(how, false);
    check(sky_pull_consumer_open(client, how, &consumer));
    sky_pull_consumer_options_free(how);
    check(sky_pull_consumer_subscribe(consumer, topic, "*"));

    for (int left = argc > 3 ? atoi(argv[3]) : 10; left > 0;) {
        struct sky_messages *messages;
        check(sky_pull_consumer_poll(consumer, 32, /* wait_ms */ 10000, &messages));
        for (size_t i = 0; i < sky_messages_count(messages); i++, left--) print(sky_messages_at(messages, i));
        sky_messages_free(messages);
        check(sky_pull_consumer_commit(consumer));
    }
    sky_pull_consumer_free(consumer);
    sky_client_free(client);
    return 0;
}
