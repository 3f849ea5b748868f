/* A request and the consumer that answers it, usually two programs: ./request_reply [NAME_SERVERS [TOPIC]] */
#include <skylark/skylark.h>

#include <stdio.h>
#include <stdlib.h>

static void check(struct sky_error *e)
{
    if (!e) return;
    fprintf(stderr, "%s: %s\n", sky_code_name(sky_error_code(e)), sky_error_text(e));
    sky_error_free(e);
    exit(1);
}

static enum sky_consumed answer(void *producer, struct sky_consume_context *x, const struct sky_message *const *messages,
                                size_t count)
{
    struct sky_message *reply = sky_message_new(NULL, "welcome", 7);
    (void)x;
    for (size_t i = 0; i < count; i++) /* a reply fails when its requester is gone: no reason to try again */
        if (sky_message_is_request(messages[i])) sky_error_free(sky_producer_reply(producer, messages[i], reply));
    sky_message_free(reply);
    return SKY_CONSUMED;
}

int main(int argc, char **argv)
{
    const char *topic = argc > 2 ? argv[2] : "Hello";
    struct sky_client_options *options = sky_client_options_new();
    struct sky_producer_options *how = sky_producer_options_new("hello_producer");
    struct sky_client *client;
    struct sky_producer *producer;
    check(sky_client_options_set_name_servers(options, argc > 1 ? argv[1] : "127.0.0.1:9876"));
    check(sky_producer_options_set_send_timeout_ms(how, 60000)); /* includes the wait for the reply */
    check(sky_client_open(options, &client));
    check(sky_producer_open(client, how, &producer));

    struct sky_message *m = sky_message_new(topic, "hello", 5);
    struct sky_push_consumer_options *group = sky_push_consumer_options_new("hello_responder");
    struct sky_push_consumer *responder;
    check(sky_push_consumer_options_set_start(group, SKY_START_FIRST, 0));
    check(sky_push_consumer_open(client, group, answer, producer, &responder));
    check(sky_push_consumer_subscribe(responder, topic, "*"));

    struct sky_message *reply;
    size_t bytes;
    check(sky_producer_request(producer, m, NULL, &reply));
    const char *body = sky_message_body(reply, &bytes);
    printf("%.*s\n", (int)bytes, body);

    sky_message_free(reply);
    sky_push_consumer_free(responder);
    sky_push_consumer_options_free(group);
    sky_message_free(m);
    sky_producer_free(producer);
    sky_client_free(client);
    sky_producer_options_free(how);
    sky_client_options_free(options);
    return 0;
}
