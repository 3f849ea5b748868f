#include "kit.h"

enum { CASES_MAX = 64, KEPT_MAX = 4096 };

static struct {
    const char *name, *needs;
    void (*run)(void);
} cases[CASES_MAX];
static size_t case_count, kept_count;
static struct sky_message *kept[KEPT_MAX];
static sem_t happened;
static struct handles {
    struct sky_client *client;
    struct sky_producer *producer;
    struct sky_simple_consumer *simple;
    struct sky_push_consumer *push;
} open;

const char *topic, *access_key;
bool over_grpc;
struct sky_client_options *client_options;
struct sky_producer_options *producer_options;
struct sky_push_consumer_options *push_options;
struct sky_simple_consumer_options *simple_options;
struct sky_send_options *how;

void case_register(const char *name, const char *needs, void (*run)(void))
{
    CHECK(case_count < CASES_MAX);
    cases[case_count].name = name;
    cases[case_count].needs = needs;
    cases[case_count++].run = run;
}

void check(bool fine, const char *what, const char *file, int line)
{
    if (fine) return;
    fprintf(stderr, "%s:%d: %s\n", file, line, what);
    _Exit(1);
}

void check_error(struct sky_error *e, enum sky_code code, const char *part, const char *file, int line)
{
    check(sky_error_code(e) == code && strstr(sky_error_text(e), part), sky_error_text(e), file, line);
    sky_error_free(e);
}

bool same(const char *a, const char *b) { return a && b && !strcmp(a, b); }
void happen(void) { sem_post(&happened); }

void await(int count)
{
    while (count) count -= !sem_wait(&happened);
}

/* --- handles --- */

struct sky_client *client(void)
{
    if (!open.client) OK(sky_client_open(client_options, &open.client));
    return open.client;
}

struct sky_producer *producer(void)
{
    if (!open.producer) OK(sky_producer_open(client(), producer_options, &open.producer));
    return open.producer;
}

struct sky_simple_consumer *simple(void)
{
    if (open.simple) return open.simple;
    OK(sky_simple_consumer_open(client(), simple_options, &open.simple));
    OK(sky_simple_consumer_subscribe(open.simple, topic, NULL));
    return open.simple;
}

struct sky_push_consumer *push(sky_consume_fn *consume, const char *tags)
{
    OK(sky_push_consumer_open(client(), push_options, consume, NULL, &open.push));
    OK(sky_push_consumer_subscribe(open.push, topic, tags));
    return open.push;
}

void reopen(void)
{
    sky_push_consumer_free(open.push);
    sky_simple_consumer_free(open.simple);
    sky_producer_free(open.producer);
    sky_client_free(open.client);
    open = (struct handles){.client = NULL};
}

/* --- messages --- */

struct sky_message *keep(struct sky_message *m)
{
    CHECK(kept_count < KEPT_MAX);
    return kept[kept_count++] = m;
}

struct sky_message *numbered(int number) { return keep(sky_message_new(topic, &number, sizeof number)); }

int number_of(const struct sky_message *m)
{
    size_t bytes;
    const void *body = sky_message_body(m, &bytes);
    int number;
    CHECK(bytes == sizeof number);
    memcpy(&number, body, sizeof number);
    return number;
}

void send_numbers(int first, int count)
{
    for (int i = 0; i < count; i++) OK(sky_producer_send(producer(), numbered(first + i), how, NULL));
}

struct sky_message *receive(int64_t invisible_ms)
{
    struct sky_messages *list;
    OK(sky_simple_consumer_receive(simple(), 1, invisible_ms, 600000, &list));
    CHECK(sky_messages_count(list) == 1);
    struct sky_message *m = keep(sky_messages_take(list, 0));
    sky_messages_free(list);
    return m;
}

void expect_numbers(int first, int count)
{
    bool seen[KEPT_MAX] = {false};
    for (int left = count; left;) {
        struct sky_messages *list;
        OK(sky_simple_consumer_receive(simple(), 32, 300000, 600000, &list));
        for (size_t i = 0; i < sky_messages_count(list); i++, left--) {
            int at = number_of(sky_messages_at(list, i)) - first;
            CHECK(at >= 0 && at < count && !seen[at]);
            seen[at] = true;
            OK(sky_simple_consumer_ack(simple(), sky_messages_at(list, i)));
        }
        sky_messages_free(list);
    }
}

/* --- the program --- */

static void print_line(void *user, enum sky_log_level level, const char *line)
{
    (void)user, (void)level;
    fprintf(stderr, "%s\n", line);
}

/* Timeouts are long: a JVM that has just started on a loaded machine is slow. */
static void set_up(void)
{
    struct sky_client_options *o = client_options = sky_client_options_new();
    topic = getenv("TOPIC");
    access_key = getenv("ACCESS_KEY") ? getenv("ACCESS_KEY") : "tester";
    over_grpc = getenv("ENDPOINTS");
    if (over_grpc) OK(sky_client_options_set_endpoints(o, getenv("ENDPOINTS")));
    else if (getenv("NAMES_URL")) OK(sky_client_options_set_name_server_url(o, getenv("NAMES_URL")));
    else OK(sky_client_options_set_name_servers(o, getenv("NAMESRV")));
    if (getenv("SECRET")) OK(sky_client_options_set_credentials(o, access_key, getenv("SECRET"), NULL));
    if (getenv("TRUST")) {
        OK(sky_client_options_set_tls(o, SKY_TLS_VERIFIED));
        OK(sky_client_options_set_tls_trust(o, getenv("TRUST")));
    }
    OK(sky_client_options_set_request_timeout_ms(o, 60000));
    OK(sky_client_options_set_route_refresh_ms(o, 1000));
    sky_client_options_set_log(o, SKY_LOG_INFO, print_line, NULL);
    producer_options = sky_producer_options_new(topic);
    push_options = sky_push_consumer_options_new(topic);
    simple_options = sky_simple_consumer_options_new(topic);
    how = sky_send_options_new();
    OK(sky_producer_options_set_send_timeout_ms(producer_options, 60000));
    OK(sky_push_consumer_options_set_threads(push_options, 4));
    if (!over_grpc) { /* where there is no choice, servers begin a young topic at its start */
        OK(sky_push_consumer_options_set_start(push_options, SKY_START_FIRST, 0));
        OK(sky_simple_consumer_options_set_start(simple_options, SKY_START_FIRST));
    }
    sem_init(&happened, 0, 0);
}

static void tear_down(void)
{
    reopen();
    while (kept_count) sky_message_free(kept[--kept_count]);
    sky_send_options_free(how);
    sky_simple_consumer_options_free(simple_options);
    sky_push_consumer_options_free(push_options);
    sky_producer_options_free(producer_options);
    sky_client_options_free(client_options);
}

/* Runs the case that is named; without a name, lists them. */
int main(int argc, char **argv)
{
    for (size_t i = 0; i < case_count; i++) {
        if (argc < 2) printf("%s %s\n", cases[i].name, cases[i].needs);
        if (argc < 2 || !same(argv[1], cases[i].name)) continue;
        set_up();
        cases[i].run();
        tear_down();
        return 0;
    }
    return argc > 1;
}
