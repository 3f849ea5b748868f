/* The libskylark producer of bench/failover, with default settings: NAME_SERVERS TOPIC.
 *
 * For each line of its standard input it sends once, and prints "ok" or "failed". */
#include <skylark/skylark.h>

#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>

static void check(struct sky_error *e)
{
    if (!e) return;
    fprintf(stderr, "%s\n", sky_error_text(e));
    exit(1);
}

static bool send_one(struct sky_producer *producer, const char *topic)
{
    struct sky_message *m = sky_message_new(topic, "probe", 5);
    struct sky_receipt *receipt = NULL;
    struct sky_error *e = sky_producer_send(producer, m, NULL, &receipt);
    bool is_stored = !e && sky_receipt_stored(receipt) == SKY_STORED;
    sky_error_free(e);
    sky_receipt_free(receipt);
    sky_message_free(m);
    return is_stored;
}

int main(int argc, char **argv)
{
    if (argc != 3) return 2;
    struct sky_client_options *options = sky_client_options_new();
    struct sky_producer_options *producer_options = sky_producer_options_new("P");
    struct sky_client *client;
    struct sky_producer *producer;
    check(sky_client_options_set_name_servers(options, argv[1]));
    check(sky_client_open(options, &client));
    check(sky_producer_open(client, producer_options, &producer));
    for (char line[16]; fgets(line, sizeof line, stdin);) {
        puts(send_one(producer, argv[2]) ? "ok" : "failed");
        fflush(stdout);
    }
    sky_producer_free(producer);
    sky_client_free(client);
    sky_producer_options_free(producer_options);
    sky_client_options_free(options);
    return 0;
}
