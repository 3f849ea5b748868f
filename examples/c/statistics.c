/* Prints the client's log and its statistics: ./statistics [NAME_SERVERS [TOPIC]] */
#include <skylark/skylark.h>

#include <semaphore.h>
#include <stdio.h>
#include <stdlib.h>

static void check(struct sky_error *e)
{
    if (!e) return;
    fprintf(stderr, "%s: %s\n", sky_code_name(sky_error_code(e)), sky_error_text(e));
    sky_error_free(e);
    exit(1);
}

static void on_log(void *user, enum sky_log_level level, const char *line)
{
    fprintf(user, "%s %s\n", level >= SKY_LOG_WARN ? "WARN" : "INFO", line);
}

static void on_statistics(void *reported, const char *json)
{
    puts(json);
    sem_post(reported);
}

int main(int argc, char **argv)
{
    const char *topic = argc > 2 ? argv[2] : "Hello";
    struct sky_client_options *options = sky_client_options_new();
    struct sky_producer_options *how = sky_producer_options_new("hello_producer");
    struct sky_client *client;
    struct sky_producer *producer;
    check(sky_client_options_set_name_servers(options, argc > 1 ? argv[1] : "127.0.0.1:9876"));
    sem_t reported;
    sem_init(&reported, 0, 0);
    sky_client_options_set_log(options, SKY_LOG_INFO, on_log, stdout);
    check(sky_client_options_set_statistics(options, 200, on_statistics, &reported));
    check(sky_client_open(options, &client));
    check(sky_producer_open(client, how, &producer));

    struct sky_message *m = sky_message_new(topic, "hello", 5);
    for (int i = 0; i < 3; i++) {
        check(sky_producer_send(producer, m, NULL, NULL));
        sem_wait(&reported);
    }

    sky_message_free(m);
    sky_producer_free(producer);
    sky_client_free(client);
    sky_producer_options_free(how);
    sky_client_options_free(options);
    return 0;
}
