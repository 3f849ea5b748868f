/* A pull consumer that assigns itself all queues, and reads what was stored since a time.
 * ./replay [NAME_SERVERS [TOPIC [TIME_MS]]] */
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

    struct sky_pull_consumer_options *how = sky_pull_consumer_options_new("hello_replay");
    struct sky_pull_consumer *consumer;
    sky_pull_consumer_options_set_auto_commit(how, false);
    check(sky_pull_consumer_open(client, how, &consumer));
    sky_pull_consumer_options_free(how);

    struct sky_queues *list;
    size_t count;
    check(sky_pull_consumer_queues(consumer, topic, &list));
    const struct sky_queue *queues = sky_queues_items(list, &count);
    check(sky_pull_consumer_assign(consumer, topic, "*", queues, count));

    int64_t since_ms = argc > 3 ? atoll(argv[3]) : 0, left = 0;
    for (size_t i = 0; i < count; i++) {
        int64_t from, end;
        check(sky_pull_consumer_offset(consumer, topic, &queues[i], SKY_OFFSET_AT_TIME, since_ms, &from));
        check(sky_pull_consumer_offset(consumer, topic, &queues[i], SKY_OFFSET_END, 0, &end));
        check(sky_pull_consumer_seek(consumer, topic, &queues[i], from));
        left += end - from;
    }
    sky_queues_free(list);

    while (left > 0) {
        struct sky_messages *messages;
        check(sky_pull_consumer_poll(consumer, 32, /* wait_ms */ 10000, &messages));
        for (size_t i = 0; i < sky_messages_count(messages); i++, left--) print(sky_messages_at(messages, i));
        sky_messages_free(messages);
    }
    sky_pull_consumer_free(consumer);
    sky_client_free(client);
    return 0;
}
