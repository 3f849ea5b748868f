/* Adds a property to every message and observes how each send ends: ./hooks [NAME_SERVERS [TOPIC]] */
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

static void *before(void *service, struct sky_message *m)
{
    check(sky_message_set_property(m, "origin", service));
    return NULL; /* or a span, a start time: after() gets it as `state` */
}

static void after(void *service, void *state, const struct sky_message *m, const struct sky_error *error,
                  const struct sky_receipt *receipt)
{
    (void)service, (void)state, (void)receipt;
    printf("from %s: %s\n", sky_message_property(m, "origin"), sky_code_name(sky_error_code(error)));
}

int main(int argc, char **argv)
{
    const char *topic = argc > 2 ? argv[2] : "Hello";
    struct sky_client_options *options = sky_client_options_new();
    struct sky_producer_options *how = sky_producer_options_new("hello_producer");
    struct sky_client *client;
    struct sky_producer *producer;
    check(sky_client_options_set_name_servers(options, argc > 1 ? argv[1] : "127.0.0.1:9876"));
    static char service[] = "checkout";
    sky_producer_options_set_hooks(how, before, after, service);
    check(sky_client_open(options, &client));
    check(sky_producer_open(client, how, &producer));

    struct sky_message *m = sky_message_new(topic, "hello", 5);
    check(sky_producer_send(producer, m, NULL, NULL));

    sky_message_free(m);
    sky_producer_free(producer);
    sky_client_free(client);
    sky_producer_options_free(how);
    sky_client_options_free(options);
    return 0;
}
