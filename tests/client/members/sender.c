/* The sender of tests/client/groups: NAME_SERVER COUNT. Prints the id of each message, and waits long for a busy machine. */
#include <skylark/skylark.h>

#include <stdio.h>
#include <stdlib.h>

enum { PATIENCE_MS = 60000 };

static void check(struct sky_error *e)
{
    if (!e) return;
    fprintf(stderr, "%s\n", sky_error_text(e));
    exit(1);
}

int main(int argc, char **argv)
{
    if (argc != 3) return 2;
    struct sky_client_options *o = sky_client_options_new();
    struct sky_producer_options *how = sky_producer_options_new("sender");
    struct sky_client *client;
    struct sky_producer *producer;
    check(sky_client_options_set_name_servers(o, argv[1]));
    check(sky_client_options_set_request_timeout_ms(o, PATIENCE_MS));
    check(sky_producer_options_set_send_timeout_ms(how, PATIENCE_MS));
    check(sky_client_open(o, &client));
    check(sky_producer_open(client, how, &producer));
    for (int left = atoi(argv[2]); left > 0; left--) {
        struct sky_message *m = sky_message_new("Shared", "x", 1);
        struct sky_receipt *receipt;
        check(sky_producer_send(producer, m, NULL, &receipt));
        puts(sky_receipt_message_id(receipt));
        sky_receipt_free(receipt);
        sky_message_free(m);
    }
    sky_producer_free(producer);
    sky_client_free(client);
    sky_producer_options_free(how);
    sky_client_options_free(o);
    return 0;
}
