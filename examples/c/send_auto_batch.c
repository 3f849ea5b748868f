/* Single sends that travel in batches: ./send_auto_batch [NAME_SERVERS [TOPIC]] */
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

static void on_sent(void *user, const struct sky_error *error, const struct sky_receipt *receipt)
{
    (void)user;
    if (error) fprintf(stderr, "%s\n", sky_error_text(error));
    else printf("queue %d offset %lld\n", sky_receipt_queue_id(receipt), (long long)sky_receipt_queue_offset(receipt));
}

int main(int argc, char **argv)
{
    const char *topic = argc > 2 ? argv[2] : "Hello";
    struct sky_client_options *options = sky_client_options_new();
    struct sky_producer_options *how = sky_producer_options_new("hello_producer");
    struct sky_client *client;
    struct sky_producer *producer;
    check(sky_client_options_set_name_servers(options, argc > 1 ? argv[1] : "127.0.0.1:9876"));
    check(sky_producer_options_set_auto_batch(how, 10, 32768)); /* up to 10 ms, up to 32 KiB */
    check(sky_client_open(options, &client));
    check(sky_producer_open(client, how, &producer));

    struct sky_message *m = sky_message_new(topic, "hello", 5);
    for (int i = 0; i < 1000; i++) check(sky_producer_send_async(producer, m, NULL, on_sent, NULL));
    check(sky_producer_shutdown(producer)); /* sends the last batch and waits for all callbacks */

    sky_message_free(m);
    sky_producer_free(producer);
    sky_client_free(client);
    sky_producer_options_free(how);
    sky_client_options_free(options);
    return 0;
}
