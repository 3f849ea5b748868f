/* The libskylark producer of ../lost_replies: NAME NAMESRV TOPIC.
 *
 * With the name "c-resend", it gives each message a DEDUP_ID and sends it until that succeeds. */
#include <skylark/skylark.h>

#include <stdio.h>
#include <string.h>
#include <unistd.h>

static bool is_stored(struct sky_producer *producer, const struct sky_message *message)
{
    struct sky_receipt *receipt = NULL;
    usleep(40000);
    sky_error_free(sky_producer_send(producer, message, NULL, &receipt));
    bool stored = receipt && sky_receipt_stored(receipt) == SKY_STORED;
    sky_receipt_free(receipt);
    return stored;
}

int main(int argc, char **argv)
{
    if (argc != 4) return 2;
    bool resends = strcmp(argv[1], "c-resend") == 0;
    struct sky_client_options *where = sky_client_options_new();
    struct sky_producer_options *how = sky_producer_options_new("P");
    struct sky_client *client;
    struct sky_producer *producer;
    if (sky_client_options_set_name_servers(where, argv[2]) ||
        (resends && sky_producer_options_set_retries(how, 0)) || sky_client_open(where, &client) ||
        sky_producer_open(client, how, &producer))
        return 1;
    for (int number = 0;;) {
        char body[48];
        snprintf(body, sizeof body, "%s:%d", argv[1], number);
        struct sky_message *message = sky_message_new(argv[3], body, strlen(body));
        if (resends && sky_message_set_property(message, "DEDUP_ID", body)) return 1;
        bool stored = is_stored(producer, message);
        if (stored) dprintf(STDOUT_FILENO, "ok %s %s\n", argv[3], body);
        number += stored || !resends;
        sky_message_free(message);
    }
}
