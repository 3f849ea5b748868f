/* A push consumer whose queues the brokers assign. It pops after
 *   skylark admin updateSubGroup -c DefaultCluster -g hello_pop
 *   skylark admin setConsumeMode -c DefaultCluster -t Hello -g hello_pop -m POP
 * ./consume_pop [NAME_SERVERS [TOPIC [COUNT]]] */
#include <skylark/skylark.h>

#include <semaphore.h>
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
    printf("%s %.*s\n", sky_message_receipt_handle(m) ? "popped" : "pulled", (int)bytes, body);
}

static enum sky_consumed consume(void *consumed, struct sky_consume_context *x, const struct sky_message *const *messages,
                                 size_t count)
{
    (void)x;
    for (size_t i = 0; i < count; i++) {
        print(messages[i]);
        sem_post(consumed);
    }
    return SKY_CONSUMED;
}

int main(int argc, char **argv)
{
    const char *topic = argc > 2 ? argv[2] : "Hello";
    struct sky_client_options *options = sky_client_options_new();
    struct sky_client *client;
    check(sky_client_options_set_name_servers(options, argc > 1 ? argv[1] : "127.0.0.1:9876"));
    check(sky_client_open(options, &client));
    sky_client_options_free(options);

    sem_t consumed;
    sem_init(&consumed, 0, 0);
    struct sky_push_consumer_options *how = sky_push_consumer_options_new("hello_pop");
    struct sky_push_consumer *consumer;
    check(sky_push_consumer_options_set_start(how, SKY_START_FIRST, 0));
    sky_push_consumer_options_set_server_assignment(how, true);
    check(sky_push_consumer_open(client, how, consume, &consumed, &consumer));
    sky_push_consumer_options_free(how);
    check(sky_push_consumer_subscribe(consumer, topic, "*"));

    for (int left = argc > 3 ? atoi(argv[3]) : 10; left > 0; left--) sem_wait(&consumed);
    sky_push_consumer_free(consumer);
    sky_client_free(client);
    return 0;
}
