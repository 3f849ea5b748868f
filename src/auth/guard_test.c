#include "auth/accounts_kit.h"
#include "auth/guard.h"
#include "base/log.h"
#include "base/metrics/metrics.h"
#include "codec/remoting/requests.h"
#include "kit/fake_tasks.h"

#include <stdio.h>
#include <stdlib.h>

#define LOCKED .authentication = true, .authorization = true
#define GRPC_SEND "apache.rocketmq.v2.SendMessageRequest"

/* The users are root (super), alice (Get and Delete on Topic:mine) and bob (no entry). */
struct fixture {
    struct config_security config;
    struct fake_tasks tasks;
    struct metrics metrics;
    struct auth *accounts;
    struct guard *guard;
    struct origin origin;
    struct principal principal;
    struct log_sink sink;
    struct buf audit;
};

struct request {
    int32_t code;                /* 0: GET_TOPIC_CONFIG */
    const char *user, *password; /* Without a password, it has no signature. */
    const char *fields[8];       /* Names and values. */
    const char *body;
};

#define ROOT .user = "root", .password = "root-secret"
#define ALICE .user = "alice", .password = "alice-secret"
#define BOB .user = "bob", .password = "bob-secret"
#define MINE .fields = {"topic", "mine"}
#define ADMIT(f, ...) admit(f, (struct request){__VA_ARGS__})
#define REFUSED(call) EXPECT_ERR(call, ERR_NO_PERMISSION)

static const struct need get_mine = {RESOURCE_TOPIC, {(const uint8_t *)"mine", 4}, ACTION_GET, {0}};

static void keep_line(void *ctx, enum log_level level, const char *text)
{
    (void)level;
    if (!strncmp(text, "audit.", 6)) buf_printf(ctx, "%s\n", text);
}

static struct fixture *start_server(struct config_security config, enum config_owner server)
{
    struct fixture *f = must_zero(sizeof *f);
    f->config = config;
    if (!config.failures_per_minute) f->config.failures_per_minute = 60;
    f->sink = (struct log_sink){LOG_INFO, keep_line, &f->audit};
    log_set_sink(&f->sink);
    fake_tasks_init(&f->tasks, 0);
    f->accounts = auth_new_in_memory();
    kit_add_user(f->accounts, "root", "root-secret", "Super");
    kit_add_user(f->accounts, "alice", "alice-secret", "Normal");
    kit_add_user(f->accounts, "bob", "bob-secret", "Normal");
    EXPECT_OK(kit_set_entries(f->accounts, "User:alice", "Custom",
                              ENTRY_FROM("Topic:mine", "Get','Delete", "Allow", "10.0.0.0/8")));
    EXPECT_OK(guard_check_config(&f->config));
    f->guard = guard_new(
        &(struct guard_options){&f->config, server, SLICE("east"), &f->tasks.tasks, &f->metrics});
    guard_use_accounts(f->guard, f->accounts);
    f->origin.connection_id = 1;
    EXPECT_OK(addr_parse(SLICE("10.0.0.1:4000"), &f->origin.source));
    return f;
}

#define START(...) start_server((struct config_security){__VA_ARGS__}, CONFIG_BROKER)

static void stop(struct fixture *f)
{
    guard_free(f->guard);
    EXPECT_EQ(fake_tasks_timers(&f->tasks), 0);
    EXPECT_OK(auth_close(f->accounts));
    log_set_sink(NULL);
    fake_tasks_done(&f->tasks);
    buf_done(&f->audit);
    free(f);
}

static void add_field(struct frame *frame, const char *name, const char *value)
{
    frame->fields[frame->count++] = (struct frame_field){slice_text(name), slice_text(value)};
}

static err_t admit(struct fixture *f, struct request request)
{
    struct frame frame = {.code = request.code ? request.code : REQUEST_GET_TOPIC_CONFIG,
                          .version = VERSION_5_5_0};
    struct slice body = slice_text(request.body);
    char signature[SIGNATURE_TEXT];
    for (size_t i = 0; request.fields[i]; i += 2)
        add_field(&frame, request.fields[i], request.fields[i + 1]);
    if (request.user) add_field(&frame, "AccessKey", request.user);
    if (request.password) {
        auth_sign_frame(&frame, body, slice_text(request.password), signature);
        add_field(&frame, "Signature", signature);
    }
    return guard_admit_frame(f->guard, &frame, body, &f->origin, &f->principal);
}

static err_t admit_grpc(struct fixture *f, const char *user, const char *password)
{
    struct grpc_credentials call = {
        .request = GRPC_SEND, .rpc = SLICE("SendMessage"), .date_time = SLICE("20231114T221320Z")};
    struct buf header = BUF_EMPTY;
    uint8_t code[HMAC_BYTES];
    if (user) {
        auth_sign_text(call.date_time, slice_text(password), code);
        buf_printf(&header, "MQv2-HMAC-SHA1 Credential=%s, Signature=", user);
        for (size_t i = 0; i < HMAC_BYTES; i++)
            buf_printf(&header, "%02X", code[i]);
    }
    call.authorization = buf_slice(&header);
    err_t e = guard_authenticate_grpc(f->guard, &call, &f->origin, &f->principal);
    buf_done(&header);
    return e;
}

static err_t require_mine(struct fixture *f)
{
    return guard_require(f->guard, &f->principal, SLICE("GET_TOPIC_CONFIG"), &get_mine);
}

static int audited(const struct fixture *f, const char *text)
{
    int count = 0;
    for (size_t at = 0; at < f->audit.n; at++)
        count += slice_starts(slice_skip(buf_slice(&f->audit), at), slice_text(text));
    return count;
}

static void expect_user(const struct fixture *f, enum principal_kind kind, const char *name)
{
    EXPECT_EQ(f->principal.kind, kind);
    EXPECT_TEXT(guard_user_name(f->guard, &f->principal), name);
}

static void expect_words(err_t e, const char *text)
{
    EXPECT_EQ(err_code(e), ERR_NO_PERMISSION);
    EXPECT_TEXT(slice_text(err_text(e)), text);
    err_free(e);
}

TEST(guard, does_not_exist_with_security_off)
{
    EXPECT(!guard_new(&(struct guard_options){.config = &(struct config_security){0}}));
}

TEST(guard, admits_only_a_signed_request_with_the_right)
{
    struct fixture *f = START(LOCKED);
    EXPECT_OK(ADMIT(f, ALICE, MINE));
    expect_user(f, PRINCIPAL_SIGNATURE, "alice");
    EXPECT_OK(ADMIT(f, ROOT, MINE));
    EXPECT_EQ(f->audit.n, 0);
    expect_words(ADMIT(f, MINE), "username cannot be null.");
    expect_words(ADMIT(f, .user = "root", MINE), "check signature failed.");
    expect_words(ADMIT(f, .user = "root", .password = "guess", MINE), "check signature failed.");
    expect_words(ADMIT(f, .user = "eve", .password = "guess", MINE), "User:eve is not found.");
    expect_words(ADMIT(f, BOB, MINE), "User:bob has no permission to access Topic:mine from "
                                      "10.0.0.1, no matched policies.");
    REFUSED(ADMIT(f, ALICE, .fields = {"topic", "other"}));
    EXPECT_EQ(metric_get(&f->metrics, METRIC_AUTH_REFUSALS), 6);
    EXPECT_EQ(audited(f, "audit.refused"), 6);
    EXPECT_EQ(audited(f, "user=\"root\" authenticated=false"), 2);
    EXPECT_EQ(audited(f, "user=\"alice\" authenticated=true source=\"10.0.0.1:4000\" "
                         "request=\"GET_TOPIC_CONFIG\" target=\"Topic:other\""),
              1);
    stop(f);
}

TEST(guard, refuses_what_it_cannot_decode_or_has_no_row_for)
{
    struct fixture *f = START(LOCKED);
    err_t e = ADMIT(f, ALICE);
    EXPECT(e);
    err_free(e);
    REFUSED(ADMIT(f, .code = 31999, ALICE));
    EXPECT_OK(ADMIT(f, .code = 31999, ROOT));
    stop(f);
}

TEST(guard, judges_cluster_requests_by_its_own_cluster)
{
    struct fixture *f = START(LOCKED);
    EXPECT_OK(kit_set_entries(f->accounts, "User:alice", "Custom",
                              ENTRY("Cluster:east", "Get", "Allow")));
    EXPECT_OK(
        kit_set_entries(f->accounts, "User:bob", "Custom", ENTRY("Cluster:west", "Get", "Allow")));
    EXPECT_OK(ADMIT(f, .code = REQUEST_GET_BROKER_CONFIG, ALICE));
    REFUSED(ADMIT(f, .code = REQUEST_GET_BROKER_CONFIG, BOB));
    stop(f);
}

TEST(guard, authentication_alone_keeps_only_the_accounts_from_ordinary_users)
{
    struct fixture *f = START(.authentication = true);
    EXPECT_OK(ADMIT(f, BOB, MINE));
    EXPECT_OK(require_mine(f));
    REFUSED(guard_require_super(f->guard, &f->principal, SLICE("Test")));
    EXPECT_OK(ADMIT(f, .code = 31999, BOB));
    REFUSED(ADMIT(f, .code = REQUEST_AUTH_GET_USER, BOB, .fields = {"username", "root"}));
    REFUSED(ADMIT(f, .code = REQUEST_AUTH_CREATE_ACL, BOB, .fields = {"subject", "User:bob"}));
    REFUSED(ADMIT(f, .code = REQUEST_AUTH_GET_ACL, BOB, .fields = {"subject", "User:alice"}));
    EXPECT_OK(ADMIT(f, .code = REQUEST_AUTH_GET_ACL, BOB, .fields = {"subject", "User:bob"}));
    EXPECT_OK(ADMIT(f, .code = REQUEST_AUTH_GET_USER, ROOT, .fields = {"username", "root"}));
    stop(f);
}

TEST(guard, a_whitelist_believes_no_unchecked_name_and_opens_no_super_request)
{
    struct fixture *f = START(LOCKED, .authentication_whitelist = "351, 26,3004,",
                              .authorization_whitelist = "26,3004");
    REFUSED(ADMIT(f, .user = "root", MINE));
    EXPECT_OK(ADMIT(f, ALICE, MINE));
    EXPECT_OK(ADMIT(f, .code = REQUEST_GET_BROKER_CONFIG, .user = "root", .password = "guess"));
    expect_user(f, PRINCIPAL_ANONYMOUS, "");
    EXPECT(!guard_is_super(f->guard, &f->principal));
    REFUSED(require_mine(f));
    EXPECT_OK(guard_require(f->guard, &f->principal, SLICE("GET_BROKER_CONFIG"), &get_mine));
    REFUSED(ADMIT(f, .code = REQUEST_AUTH_GET_USER, .user = "root"));
    REFUSED(ADMIT(f, .code = REQUEST_AUTH_GET_USER, BOB));
    stop(f);
}

TEST(guard, report_only_serves_and_records_each_request_once)
{
    struct fixture *f = START(LOCKED, .report_only = true);
    EXPECT_OK(ADMIT(f, .user = "root", MINE));
    expect_user(f, PRINCIPAL_ANONYMOUS, "");
    EXPECT(!guard_is_super(f->guard, &f->principal));
    EXPECT_OK(require_mine(f));
    EXPECT_OK(ADMIT(f, BOB, MINE));
    expect_user(f, PRINCIPAL_SIGNATURE, "bob");
    EXPECT(guard_allows(f->guard, &f->principal, &get_mine));
    EXPECT_OK(admit_grpc(f, "bob", "guess"));
    EXPECT_EQ(audited(f, "audit.would_refuse"), 3);
    EXPECT_EQ(metric_get(&f->metrics, METRIC_AUTH_REFUSALS), 3);
    stop(f);
}

TEST(guard, a_certificate_names_the_user_only_if_allowed_and_unsigned)
{
    struct fixture *f = START(LOCKED);
    f->origin.certificate_name = "alice";
    REFUSED(ADMIT(f, MINE));
    f->config.by_certificate = true;
    EXPECT_OK(ADMIT(f, .user = "root", MINE));
    expect_user(f, PRINCIPAL_CERTIFICATE, "alice");
    EXPECT_OK(admit_grpc(f, NULL, NULL));
    expect_user(f, PRINCIPAL_CERTIFICATE, "alice");
    REFUSED(ADMIT(f, .user = "alice", .password = "guess", MINE));
    REFUSED(ADMIT(f, BOB, MINE));
    kit_update_user(f->accounts, "alice", NULL, "disable");
    expect_words(ADMIT(f, MINE), "User:alice is disabled.");
    stop(f);
}

#define FOR(user, source) .fields = {"topic", "mine", "skylarkUser", user, "skylarkSource", source}

TEST(guard, only_a_super_user_or_this_process_can_delegate)
{
    struct fixture *f = START(LOCKED);
    REFUSED(ADMIT(f, BOB, FOR("root", "10.0.0.2")));
    EXPECT_OK(ADMIT(f, ALICE, FOR("root", "11.0.0.2")));
    expect_user(f, PRINCIPAL_SIGNATURE, "alice");
    EXPECT(addr_eq(&f->principal.source, &f->origin.source));
    EXPECT_OK(ADMIT(f, ROOT, FOR("alice", "10.0.0.2:5")));
    expect_user(f, PRINCIPAL_DELEGATED, "alice");
    EXPECT(!guard_is_super(f->guard, &f->principal));
    EXPECT_OK(require_mine(f));
    f->origin.is_own_process = true;
    EXPECT_OK(ADMIT(f, FOR("alice", "11.0.0.2")));
    REFUSED(require_mine(f));
    EXPECT_OK(ADMIT(f, FOR("stranger", "10.0.0.2")));
    expect_user(f, PRINCIPAL_DELEGATED, "");
    REFUSED(require_mine(f));
    REFUSED(ADMIT(f, FOR("alice", "nowhere")));
    kit_update_user(f->accounts, "alice", NULL, "disable");
    REFUSED(ADMIT(f, FOR("alice", "10.0.0.2")));
    EXPECT_OK(ADMIT(f, .code = REQUEST_AUTH_LIST_USER));
    expect_user(f, PRINCIPAL_PROCESS, "");
    EXPECT_OK(require_mine(f));
    stop(f);
}

TEST(guard, a_principal_is_revoked_with_its_user_or_password)
{
    struct fixture *f = START(LOCKED);
    EXPECT_OK(ADMIT(f, ALICE, MINE));
    EXPECT(!guard_is_revoked(f->guard, &f->principal));
    kit_update_user(f->accounts, "alice", NULL, "disable");
    EXPECT(guard_is_revoked(f->guard, &f->principal));
    REFUSED(require_mine(f));
    kit_update_user(f->accounts, "alice", "new", "enable");
    EXPECT(guard_is_revoked(f->guard, &f->principal));
    EXPECT(!guard_allows(f->guard, &f->principal, &get_mine));
    REFUSED(ADMIT(f, ALICE, MINE));
    EXPECT_OK(ADMIT(f, .user = "alice", .password = "new", MINE));
    stop(f);
}

TEST(guard, without_accounts_only_a_name_server_answers_and_only_routes)
{
    struct fixture *f = start_server((struct config_security){LOCKED}, CONFIG_NAMESRV);
    guard_use_accounts(f->guard, NULL);
    EXPECT_OK(ADMIT(f, .code = REQUEST_GET_ROUTEINFO_BY_TOPIC, MINE));
    EXPECT_ERR(ADMIT(f, ROOT, MINE), ERR_NOT_AVAILABLE);
    EXPECT_ERR(admit_grpc(f, "root", "root-secret"), ERR_NOT_AVAILABLE);
    stop(f);
    f = start_server((struct config_security){LOCKED}, CONFIG_PROXY);
    REFUSED(ADMIT(f, .code = REQUEST_GET_ROUTEINFO_BY_TOPIC, MINE));
    stop(f);
}

TEST(guard, authenticates_grpc_calls)
{
    struct fixture *f = START(LOCKED);
    EXPECT_OK(admit_grpc(f, "alice", "alice-secret"));
    expect_user(f, PRINCIPAL_SIGNATURE, "alice");
    expect_words(admit_grpc(f, "alice", "guess"), "check signature failed.");
    expect_words(admit_grpc(f, NULL, NULL), "username cannot be null.");
    EXPECT(!guard_exempts_grpc(f->guard, GRPC_SEND));
    stop(f);
    f = START(LOCKED, .authentication_whitelist = GRPC_SEND, .authorization_whitelist = GRPC_SEND);
    EXPECT(guard_exempts_grpc(f->guard, GRPC_SEND));
    EXPECT_OK(admit_grpc(f, "root", "guess"));
    expect_user(f, PRINCIPAL_ANONYMOUS, "");
    EXPECT_OK(admit_grpc(f, "bob", "bob-secret"));
    expect_user(f, PRINCIPAL_SIGNATURE, "bob");
    stop(f);
}

#define THROTTLED "too many failed logins from 10.0.0.1; try again later."

TEST(guard, limits_guesses_over_all_connections_but_spares_those_with_a_proof)
{
    struct fixture *f = START(LOCKED, .failures_per_minute = 3);
    EXPECT_OK(ADMIT(f, ALICE, MINE));
    for (f->origin.connection_id = 2; f->origin.connection_id < 50; f->origin.connection_id++) {
        REFUSED(ADMIT(f, MINE));
        REFUSED(ADMIT(f, .user = "alice", .password = "guess", MINE));
        bool is_checked = f->origin.connection_id == 2;
        EXPECT_ERR(admit_grpc(f, "alice", "guess"), is_checked ? ERR_NO_PERMISSION : ERR_BUSY);
    }
    EXPECT_EQ(audited(f, "check signature failed."), 3);
    expect_words(ADMIT(f, ALICE, MINE), THROTTLED);
    EXPECT_OK(ADMIT(f, ROOT, MINE));
    expect_words(ADMIT(f, ALICE, MINE), THROTTLED);
    f->origin.connection_id = 1;
    EXPECT_OK(ADMIT(f, ALICE, MINE));
    expect_words(ADMIT(f, .user = "alice", .password = "guess", MINE), "check signature failed.");
    expect_words(ADMIT(f, .user = "alice", .password = "guess", MINE), THROTTLED);
    fake_tasks_advance(&f->tasks, 20000);
    EXPECT_OK(ADMIT(f, ALICE, MINE));
    stop(f);
}

TEST(guard, a_whitelisted_request_is_no_way_around_the_limit)
{
    struct fixture *f = START(LOCKED, .failures_per_minute = 1, .authentication_whitelist = "351");
    REFUSED(ADMIT(f, .user = "alice", .password = "guess", MINE));
    expect_words(ADMIT(f, ALICE, MINE), "username cannot be null.");
    stop(f);
}

#define DELETE_MINE .code = REQUEST_DELETE_TOPIC_IN_BROKER, ALICE, MINE

TEST(guard, audits_each_change_once_with_its_outcome)
{
    struct fixture *f = START(LOCKED);
    EXPECT_OK(ADMIT(f, DELETE_MINE));
    struct principal first = f->principal;
    EXPECT_OK(ADMIT(f, .code = REQUEST_AUTH_CREATE_USER, ROOT, .fields = {"username", "eve"},
                    .body = "{\"password\":\"eve-secret\"}"));
    EXPECT_EQ(f->audit.n, 0);
    guard_note_outcome(f->guard, &f->principal, RESPONSE_SYSTEM_ERROR);
    EXPECT_EQ(audited(f, "outcome=\"SYSTEM_ERROR\""), 1);
    EXPECT_EQ(audited(f, "target=\"User:eve\""), 1);
    auth_remove_account(f->accounts, SLICE("alice"));
    guard_note_outcome(f->guard, &first, RESPONSE_SUCCESS);
    guard_note_outcome(f->guard, &first, RESPONSE_SUCCESS);
    EXPECT_EQ(audited(f, "audit.change server=\"broker\" user=\"alice\" authenticated=true"), 1);
    guard_begin_change(f->guard, &f->principal, SLICE("Rpc"), SLICE("Group:g"), SLICE("why"));
    guard_note_outcome_text(f->guard, &f->principal, SLICE("OK"));
    EXPECT_EQ(audited(f, "request=\"Rpc\" target=\"Group:g\" detail=\"why\" outcome=\"OK\""), 1);
    EXPECT_EQ(audited(f, "secret"), 0);
    stop(f);
}

TEST(guard, audits_a_change_whose_outcome_never_comes)
{
    struct fixture *f = START(LOCKED);
    EXPECT_OK(ADMIT(f, DELETE_MINE));
    fake_tasks_advance(&f->tasks, 10000);
    for (f->origin.connection_id = 2; f->origin.connection_id < 4; f->origin.connection_id++)
        EXPECT_OK(ADMIT(f, DELETE_MINE));
    guard_note_closed(f->guard, 2);
    EXPECT_EQ(audited(f, "UNKNOWN"), 1);
    fake_tasks_advance(&f->tasks, 20000);
    EXPECT_EQ(audited(f, "UNKNOWN"), 2);
    fake_tasks_advance(&f->tasks, 10000);
    EXPECT_EQ(audited(f, "UNKNOWN"), 3);
    for (int i = 0; i < 1025; i++)
        EXPECT_OK(ADMIT(f, DELETE_MINE));
    EXPECT_EQ(audited(f, "UNKNOWN"), 4);
    guard_free(f->guard);
    f->guard = NULL;
    EXPECT_EQ(audited(f, "UNKNOWN"), 3 + 1025);
    stop(f);
}

TEST(guard, with_only_an_audit_file_serves_everybody_and_audits_changes)
{
    struct fixture *f = START(.audit_file = "audit.log");
    guard_use_accounts(f->guard, NULL);
    EXPECT_OK(ADMIT(f, .code = REQUEST_AUTH_DELETE_USER, .user = "eve"));
    EXPECT_OK(require_mine(f));
    EXPECT_OK(guard_require_super(f->guard, &f->principal, SLICE("Test")));
    guard_note_outcome(f->guard, &f->principal, RESPONSE_SUCCESS);
    EXPECT_EQ(audited(f, "audit.change server=\"broker\" user=\"eve\" authenticated=false"), 1);
    stop(f);
}

TEST(guard, an_invalid_configuration_is_refused_without_showing_a_secret)
{
    const struct config_security wrong[] = {
        {.authorization = true},
        {.report_only = true},
        {.by_certificate = true},
        {LOCKED, .authentication_whitelist = "10,SendMessage"},
        {LOCKED, .authorization_whitelist = "10.0.0.1"},
        {LOCKED, .authorization_whitelist = "10;11"},
        {.proxy_networks = "10.0.0.0/8, balancer"},
        {LOCKED, .first_user = "{\"username\":\"root\",\"password\":\"hunter2"},
        {LOCKED, .first_user = "{\"username\":\" \",\"password\":\"hunter2\"}"},
        {LOCKED, .inner_user = "{\"secretKey\":\"hunter2\"}"},
    };
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++) {
        err_t e = guard_check_config(&wrong[i]);
        EXPECT(e && !strstr(err_text(e), "hunter2"));
        err_free(e);
    }
}

static err_t log_in(struct fixture *f, const char *user, const char *password, const char *client)
{
    struct password_credentials credentials = {SLICE("MQTT_CONNECT"), slice_text(user),
                                               slice_text(password), slice_text(client)};
    return guard_authenticate_password(f->guard, &credentials, &f->origin, &f->principal);
}

TEST(guard, takes_a_password_or_the_one_derived_for_the_client_id)
{
    const char *derived = "dsCaFsHpMm4G5upKl9DrUlmQ+JU="; /* For meter-7, by Python's hmac. */
    struct fixture *f = START(LOCKED);
    f->origin.is_own_process = true;
    EXPECT_OK(log_in(f, "alice", "alice-secret", "meter-7"));
    EXPECT_OK(require_mine(f));
    EXPECT_OK(log_in(f, "alice", derived, "meter-7"));
    REFUSED(log_in(f, "alice", derived, "meter-8"));
    REFUSED(log_in(f, "bob", derived, "meter-7"));
    REFUSED(log_in(f, "alice", "alice-secre", "meter-7"));
    REFUSED(log_in(f, "alice", NULL, "meter-7"));
    REFUSED(log_in(f, NULL, NULL, "meter-7"));
    EXPECT_EQ(audited(f, "MQTT_CONNECT"), 5);
    EXPECT_EQ(audited(f, "alice-secre"), 0);
    stop(f);
}

TEST(guard, limits_password_guesses_after_a_login_on_the_same_connection)
{
    struct fixture *f = START(LOCKED, .failures_per_minute = 2);
    EXPECT_OK(log_in(f, "alice", "alice-secret", "a"));
    REFUSED(log_in(f, "alice", "one", "a"));
    EXPECT_OK(log_in(f, "alice", "alice-secret", "a"));
    REFUSED(log_in(f, "alice", "two", "a"));
    EXPECT_ERR(log_in(f, "alice", "alice-secret", "a"), ERR_BUSY);
    stop(f);
}

TEST(guard, reports_each_change_of_the_accounts_to_requests_that_began_before_it)
{
    struct fixture *f = START(LOCKED);
    EXPECT(guard_may_have_changed(f->guard, tasks_mono_ms(&f->tasks.tasks)));
    fake_tasks_advance(&f->tasks, 1);
    int64_t begun_ms = tasks_mono_ms(&f->tasks.tasks);
    EXPECT(!guard_may_have_changed(f->guard, begun_ms));
    EXPECT_OK(kit_set_entries(f->accounts, "User:alice", "Custom",
                              ENTRY_FROM("Topic:mine", "Get", "Deny", "10.0.0.0/8")));
    EXPECT(guard_may_have_changed(f->guard, begun_ms));
    fake_tasks_advance(&f->tasks, 1);
    EXPECT(guard_may_have_changed(f->guard, begun_ms));
    EXPECT(!guard_may_have_changed(f->guard, begun_ms + 1));
    guard_use_accounts(f->guard, f->accounts);
    EXPECT(guard_may_have_changed(f->guard, begun_ms + 1));
    stop(f);
}
