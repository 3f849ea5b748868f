/* Takes a delayed message back; the broker needs recallMessageEnable=true: ./recall [NAME_SERVERS [TOPIC]] */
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

int main(int argc, char **argv)
{
    const char *topic = argc > 2 ? argv[2] : "Hello";
    struct sky_client_options *options = sky_client_options_new();
    struct sky_producer_options *how = sky_producer_options_new("hello_producer");
    struct sky_client *client;
    struct sky_producer *producer;
    check(sky_client_options_set_name_servers(options, argc > 1 ? argv[1] : "127.0.0.1:9876"));
    check(sky_client_open(options, &client));
    check(sky_producer_open(client, how, &producer));

    struct sky_message *m = sky_message_new(topic, "hello", 5);
    struct sky_receipt *receipt;
    check(sky_message_set_delay_ms(m, 3600000));
    check(sky_producer_send(producer, m, NULL, &receipt));
    check(sky_producer_recall(producer, topic, sky_receipt_recall_handle(receipt)));
    puts("recalled");

    sky_receipt_free(receipt);
    sky_message_free(m);
    sky_producer_free(producer);
    sky_client_free(client);
    sky_producer_options_free(how);
    sky_client_options_free(options);
    return 0;
}
