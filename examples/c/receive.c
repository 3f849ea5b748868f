/* A simple consumer: receives messages, asks for more time, acknowledges each.
 * ./receive [NAME_SERVERS [TOPIC [COUNT]]] */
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

    struct sky_simple_consumer_options *how = sky_simple_consumer_options_new("hello_simple");
    struct sky_simple_consumer *consumer;
    check(sky_simple_consumer_options_set_start(how, SKY_START_FIRST));
    check(sky_simple_consumer_open(client, how, &consumer));
    sky_simple_consumer_options_free(how);
    check(sky_simple_consumer_subscribe(consumer, topic, "*"));

    for (int left = argc > 3 ? atoi(argv[3]) : 10; left > 0;) {
        struct sky_messages *messages;
        check(sky_simple_consumer_receive(consumer, 16, /* invisible_ms */ 30000, /* wait_ms */ 10000, &messages));
        for (size_t i = 0; i < sky_messages_count(messages); i++, left--) {
            struct sky_message *m = sky_messages_at(messages, i);
            check(sky_simple_consumer_change_invisible(consumer, m, 60000)); /* only if the work needs longer */
            print(m);
            check(sky_simple_consumer_ack(consumer, m));
        }
        sky_messages_free(messages);
    }
    sky_simple_consumer_free(consumer);
    sky_client_free(client);
    return 0;
}
