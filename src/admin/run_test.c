#include "admin/admin_fixture.h"
#include "admin/run.h"

struct attempt {
    struct cluster *cluster;
    struct admin_run_request request;
    struct admin_run *run;
    int done;
};

static void on_done(void *ctx, struct admin_run *run)
{
    struct attempt *a = ctx;
    EXPECT(run == a->run);
    a->done++;
}

static void start_run(void *ctx)
{
    struct attempt *a = ctx;
    a->request.options.loop = a->cluster->loop;
    a->request.options.namesrv = SLICE("10.0.0.1:1");
    a->request.done = on_done;
    a->request.ctx = a;
    a->run = admin_run_start(&a->request);
}

static void free_run(void *ctx)
{
    struct attempt *a = ctx;
    admin_run_free(a->run);
    a->run = NULL;
}

/* The name server lists servers 1 and 2 as brokers, and not server 3. */
static void begin(struct attempt *a, int32_t answer)
{
    a->cluster = cluster_start();
    cluster_serve(a->cluster, 0,
                  (struct line[]){{REQUEST_GET_BROKER_CLUSTER_INFO, 0, two_cluster}, {0}});
    for (int i = 1; i <= 3; i++) {
        cluster_serve(a->cluster, i,
                      (struct line[]){
                          {REQUEST_GET_BROKER_CONFIG, answer, "a=1\n"},
                          {REQUEST_AUTH_GET_USER, answer, ""},
                          {REQUEST_AUTH_GET_ACL, answer, ""},
                          {REQUEST_AUTH_DELETE_USER, answer, ""},
                          {REQUEST_GET_DEFINITIONS_STATUS, RESPONSE_REQUEST_CODE_NOT_SUPPORTED, ""},
                          {REQUEST_GET_REPLICATION_STATUS, RESPONSE_REQUEST_CODE_NOT_SUPPORTED, ""},
                          {0}});
    }
    sim_call(a->cluster->loop, start_run, a);
    EXPECT_EQ(a->done, 0);
}

static const struct admin_result *run_to_end(struct attempt *a, int32_t answer)
{
    begin(a, answer);
    sim_run_for(a->cluster->sim, 10000);
    EXPECT_EQ(a->done, 1);
    return admin_run_result(a->run);
}

static void end(struct attempt *a)
{
    sim_call(a->cluster->loop, free_run, a);
    cluster_stop(a->cluster);
}

TEST(run, a_value_that_looks_like_an_option_stays_a_value)
{
    struct admin_value name = {"username", SLICE("--broker=10.0.0.4:1")};
    struct attempt a = {.request = {"user delete", &name, 1}};
    EXPECT_EQ(run_to_end(&a, 0)->error.kind, ADMIN_ERROR_NONE);
    EXPECT_TEXT(cluster_field(a.cluster, 1, "username"), "--broker=10.0.0.4:1");
    EXPECT_EQ(a.cluster->servers[3].asked, 0);
    end(&a);
}

TEST(run, a_remote_caller_cannot_have_a_definitions_file_read)
{
    struct admin_value file = {"file", SLICE("cluster.yaml")};
    struct attempt a = {.request = {"cluster apply", &file, 1}};
    EXPECT_EQ(run_to_end(&a, 0)->error.kind, ADMIN_ERROR_NOT_SUPPORTED);
    EXPECT_EQ(a.cluster->servers[0].asked, 0);
    end(&a);
}

TEST(run, a_listed_broker_is_asked_alone)
{
    struct attempt a = {.request = {"broker config get", .options.broker = SLICE("10.0.0.3:1")}};
    EXPECT_EQ(table_rows(run_to_end(&a, 0)->outcome->items.items[0].table), 1);
    EXPECT_EQ(a.cluster->servers[1].asked, 0);
    EXPECT_EQ(a.cluster->servers[2].asked, 1);
    end(&a);
}

TEST(run, a_broker_that_no_name_server_lists_is_not_asked)
{
    struct attempt a = {.request = {"broker config get", .options.broker = SLICE("10.0.0.4:1")}};
    EXPECT_EQ(run_to_end(&a, 0)->error.kind, ADMIN_ERROR_NOT_FOUND);
    EXPECT_EQ(a.cluster->servers[3].asked, 0);
    end(&a);
}

TEST(run, wrong_use_asks_nobody)
{
    const struct admin_value address = {"namesrv", SLICE("10.0.0.4:1")};
    const struct {
        struct admin_run_request request;
        enum admin_error_kind kind;
    } cases[] = {
        {{"user delete"}, ADMIN_ERROR_VALUE},
        {{"broker config get", &address, 1}, ADMIN_ERROR_VALUE},
        {{"getBrokerConfig"}, ADMIN_ERROR_NOT_SUPPORTED},
        {{"no such"}, ADMIN_ERROR_NOT_SUPPORTED},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct attempt a = {.request = cases[i].request};
        EXPECT_EQ(run_to_end(&a, 0)->error.kind, cases[i].kind);
        EXPECT_EQ(a.cluster->servers[0].asked, 0);
        end(&a);
    }
}

TEST(run, cannot_read_a_file)
{
    const struct admin_value values[] = {{"username", SLICE("u")}, {"passwordFile", SLICE("f")}};
    struct attempt a = {.request = {"user create", values, 2}};
    EXPECT_EQ(run_to_end(&a, 0)->error.kind, ADMIN_ERROR_NOT_SUPPORTED);
    end(&a);
}

TEST(run, silence_is_a_timeout)
{
    struct attempt a = {.request = {"broker config get"}};
    EXPECT_EQ(run_to_end(&a, SILENT)->error.kind, ADMIN_ERROR_TIMEOUT);
    end(&a);
}

TEST(run, a_cancelled_run_reports_nothing)
{
    for (int64_t ms = 0; ms < 1000; ms = ms * 2 + 1) {
        struct attempt a = {
            .request = {"broker config get", .options.broker = SLICE("10.0.0.3:1")}};
        begin(&a, SILENT);
        sim_run_for(a.cluster->sim, ms);
        sim_call(a.cluster->loop, free_run, &a);
        sim_run_for(a.cluster->sim, 10000);
        EXPECT_EQ(a.done, 0);
        end(&a);
    }
}

TEST(run, errors_are_classified_by_the_servers_answer_and_not_by_a_quoted_name)
{
    struct admin_error e = admin_classify_error(
        ERR_REFUSED, SLICE("broker a: User:u has no permission to access T (code 16); ask"));
    EXPECT_EQ(e.kind, ADMIN_ERROR_RIGHTS);
    EXPECT_TEXT(e.message, "broker a: User:u has no permission to access T (code 16)");
    EXPECT_TEXT(e.hint, "ask");
    e = admin_classify_error(ERR_NOT_FOUND, SLICE("no user \"check signature failed (code 16)\""));
    EXPECT_EQ(e.kind, ADMIN_ERROR_NOT_FOUND);
    e = admin_classify_error(ERR_REFUSED, SLICE("x (code 22) is busy (code 2)"));
    EXPECT_EQ(e.kind, ADMIN_ERROR_UNAVAILABLE);
    e = admin_classify_error(ERR_REFUSED,
                             SLICE("The xMetadataProvider is not configured. (code 1)"));
    EXPECT_EQ(e.kind, ADMIN_ERROR_NOT_SUPPORTED);
}

/* --- large lists --- */

enum { TOPICS = 9000, PADDING = 120, WORK_MS = 1000 };

static int processed, released;

static void process_slowly(void *ctx, struct outcome *outcome)
{
    const struct attempt *a = ctx;
    const struct table *table = outcome->items.items[0].table;
    EXPECT_EQ(table_rows(table) + table->omitted_rows, TOPICS);
    EXPECT_TEXT(table->cells.items[0].text, "T0001");
    processed = (int)table_rows(table);
    sim_work_takes(a->cluster->sim, WORK_MS);
}

static bool is_processed(void *ctx)
{
    (void)ctx;
    return processed;
}

static void begin_large_list(struct attempt *a)
{
    struct buf text = BUF_EMPTY;
    buf_put_text(&text, "{'rows':[");
    for (int i = TOPICS; i > 0; i--)
        buf_printf(&text, "{'name':'T%04d'}%*s", i, PADDING, i > 1 ? "," : "]}");
    buf_put_u8(&text, 0);
    struct line rows[] = {{REQUEST_GET_TOPIC_SUMMARIES, 0, (const char *)text.p}, {0}};
    processed = released = 0;
    a->request.command = "topic list";
    a->request.process = process_slowly;
    a->cluster = cluster_start();
    cluster_serve(a->cluster, 0,
                  (struct line[]){{REQUEST_GET_BROKER_CLUSTER_INFO, 0, two_cluster}, {0}});
    cluster_serve(a->cluster, 1, rows);
    cluster_serve(a->cluster, 2, rows);
    sim_call(a->cluster->loop, start_run, a);
    EXPECT(sim_run_until(a->cluster->sim, is_processed, NULL, 10000));
    EXPECT_EQ(a->done, 0);
    buf_done(&text);
}

TEST(run, a_worker_processes_a_large_list_with_only_the_rows_that_its_order_needs)
{
    for (int is_descending = 0; is_descending < 2; is_descending++) {
        struct attempt a = {.request.options.first_rows = {10, SLICE("topic"), is_descending}};
        begin_large_list(&a);
        sim_run_for(a.cluster->sim, 10000);
        EXPECT_EQ(a.done, 1);
        EXPECT_EQ(processed, is_descending ? TOPICS : 10);
        end(&a);
    }
}

static void note_release(void *ctx)
{
    (void)ctx;
    released++;
}

static void cancel_run(void *ctx)
{
    admin_run_free_then(((struct attempt *)ctx)->run, note_release, NULL);
}

TEST(run, one_that_is_freed_at_a_worker_is_released_afterwards_and_reports_nothing)
{
    struct attempt a = {NULL};
    begin_large_list(&a);
    sim_call(a.cluster->loop, cancel_run, &a);
    EXPECT_EQ(released, 0);
    sim_run_for(a.cluster->sim, 10000);
    EXPECT_EQ(released, 1);
    EXPECT_EQ(a.done, 0);
    cluster_stop(a.cluster);
}
