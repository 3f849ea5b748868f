/* The load of bench/clients with libskylark, as Load.java and load.go: load send|consume NAMESRV TOPIC WARM COUNT */
#include <skylark/skylark.h>

#include <semaphore.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

enum { HALF_WINDOW = 256 };
static long warm, total;
static atomic_long done, cpu_before;
static sem_t room;

static void check(const struct sky_error *e)
{
    if (!e) return;
    fprintf(stderr, "%s\n", sky_error_text(e));
    _exit(1);
}

static long count_one(void)
{
    long n = ++done;
    if (n == warm) cpu_before = clock();
    if (n != total) return n;
    dprintf(STDOUT_FILENO, "%f\n", (double)(clock() - cpu_before) / CLOCKS_PER_SEC);
    _exit(0);
}

static void sent(void *user, const struct sky_error *error, const struct sky_receipt *receipt)
{
    check(error);
    if (count_one() % HALF_WINDOW == 0) sem_post(&room);
}

static void send_all(struct sky_client *client, const char *topic)
{
    static const char body[1024];
    struct sky_producer *producer;
    check(sky_producer_open(client, sky_producer_options_new("load"), &producer));
    sem_init(&room, 0, 2);
    for (long i = 0; i < total; i++) {
        if (i % HALF_WINDOW == 0) sem_wait(&room);
        struct sky_message *m = sky_message_new(topic, body, sizeof body);
        check(sky_producer_send_async(producer, m, NULL, sent, NULL));
        sky_message_free(m);
    }
}

static enum sky_consumed consume(void *user, struct sky_consume_context *x, const struct sky_message *const *messages,
                                 size_t count)
{
    while (count--) count_one();
    return SKY_CONSUMED;
}

static void consume_all(struct sky_client *client, const char *topic)
{
    char group[32];
    snprintf(group, sizeof group, "load%d", getpid());
    struct sky_push_consumer_options *o = sky_push_consumer_options_new(group);
    struct sky_push_consumer *consumer;
    check(sky_push_consumer_options_set_start(o, SKY_START_FIRST, 0));
    check(sky_push_consumer_open(client, o, consume, NULL, &consumer));
    check(sky_push_consumer_subscribe(consumer, topic, "*"));
}

int main(int argc, char **argv)
{
    if (argc != 6) return 2;
    struct sky_client_options *o = sky_client_options_new();
    struct sky_client *client;
    warm = atol(argv[4]);
    total = warm + atol(argv[5]);
    check(sky_client_options_set_name_servers(o, argv[2]));
    check(sky_client_open(o, &client));
    if (!strcmp(argv[1], "send")) send_all(client, argv[3]);
    else consume_all(client, argv[3]);
    pause();
}
