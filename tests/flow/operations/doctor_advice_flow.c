/* Each case stages a finding of `doctor`, runs the command that it prints, and sees it go. */
#include "broker/state.h"
#include "codec/body/body_host.h"
#include "flow/operations/advice_kit.h"
#include "flow/operations/inspect_kit.h"
#include "flow/security/grpc_access_kit.h"

#include <stdlib.h>

#define ON_A " -b 10.0.0.2:10911"

enum { SETTLE_MS = 35000 };

static void examine(struct team *t)
{
    sim_run_for(t->world->sim, SETTLE_MS);
    team_run(t, "doctor");
    team_expect(t, "fine broker");
}

static void expect_cure(struct team *t, const char *finding, const char *part, const char *values)
{
    examine(t);
    advice_follow(t, finding, part, values);
    examine(t);
    advice_expect_gone(t, finding);
}

TEST(doctor_advice, repairs_a_rule_and_a_webhook_that_a_broker_lacks)
{
    struct team *t = team_start(2, 1, NULL);
    inspect_run(t, "topic create U");
    inspect_run(t, "rule create r --topic T --target-topic U" ON_A);
    inspect_run(t, "webhook create w --topic T" ON_A);
    expect_cure(t, "rule r out of sync", "update", NULL);
    expect_cure(t, "webhook w out of sync", "update", NULL);
    team_stop(t);
}

TEST(doctor_advice, resumes_a_rule_and_creates_its_target)
{
    struct team *t = team_start(1, 1, "autoCreateTopicEnable=false");
    inspect_run(t, "topic create U");
    inspect_run(t, "rule create r --topic T --target-topic U --paused");
    expect_cure(t, "rule r paused", "resume", NULL);
    inspect_run(t, "topic delete U --yes");
    inspect_run(t, "message send T text");
    expect_cure(t, "for the target topic U", "topic create", "TOPIC=U");
    team_expect(t, "fine bridges");
    team_stop(t);
}

TEST(doctor_advice, repairs_and_resumes_a_mirror)
{
    struct team *t = team_start(2, 1, NULL);
    inspect_run(t, "mirror create m --source-namesrv 10.0.0.1:9876 --topics T --target-brokers "
                   "broker-a --paused" ON_A);
    expect_cure(t, "mirror m out of sync", "update", NULL);
    expect_cure(t, "mirror m paused", "resume", "NAME=m");
    team_stop(t);
}

TEST(doctor_advice, deduplicates_on_all_brokers)
{
    struct team *t = team_start(2, 1, NULL);
    inspect_run(t, "topic update T --attributes +dedup.window=120" ON_A);
    expect_cure(t, "broker-b does not deduplicate", "update", "TOPIC=T SECONDS=120");
    team_stop(t);
}

TEST(doctor_advice, binds_lite_groups_to_a_lite_topic)
{
    struct team *t = team_start(2, 1, "enableLmq=true");
    inspect_run(t, "group create early --attributes +lite.bind.topic=Chats");
    inspect_run(t, "group create plain --attributes +lite.bind.topic=T");
    team_admin(t, "doctor --limit 1", ADMIN_FINE, "look lite group all 1 more");
    expect_cure(t, "early lite.bind.topic names Chats", "topic create", "TOPIC=Chats");
    expect_cure(t, "plain lite.bind.topic names T", "group update", "GROUP=plain TOPIC=Chats");
    inspect_run(t, "topic create OnlyOnA --type LITE" ON_A);
    inspect_run(t, "group create partial --attributes +lite.bind.topic=OnlyOnA");
    examine(t);
    advice_expect_gone(t, "look lite");
    team_stop(t);
}

TEST(doctor_advice, enables_lite_topics_on_all_brokers)
{
    struct team *t = team_start(2, 1, NULL);
    for (int i = 0; i < 2; i++) {
        world_stop_broker(t->world, i);
        EXPECT_OK(config_set(&t->world->brokers[i].config, SLICE("enableLmq"), SLICE("true")));
        world_start_broker(t->world, i);
        examine(t);
        if (!i) team_expect(t, "look lite topics broker-b enableLmq is false");
    }
    advice_expect_gone(t, "look lite");
    team_stop(t);
}

static struct team *start_with_lite_disabled(const char *setting, const char *values)
{
    struct team *t = team_start(1, 1, setting);
    team_admin(t, "topic create L --type LITE", ADMIN_FINE, "10.0.0.2:10911 does not have both");
    team_admin(t, "topic create M --attributes +message.type=LITE" ON_A, ADMIN_FINE, "enableLmq");
    team_admin(t, "topic create F --type FIFO", ADMIN_FINE, "topic saved");
    advice_expect_gone(t, "enableLmq");
    inspect_run(t, "group create chat --attributes +lite.bind.topic=L");
    team_admin(t, "why send L", ADMIN_FINE, values);
    advice_expect_gone(t, "would be accepted");
    team_admin(t, "why group chat", ADMIN_FINE, values);
    advice_expect_gone(t, "topic names");
    team_admin(t, "why send F", ADMIN_FINE, "sendVerdict clear");
    return t;
}

TEST(doctor_advice, create_and_why_name_the_keys_for_lite_topics)
{
    team_stop(start_with_lite_disabled(NULL, "enableLmq=false, enableMultiDispatch=false"));
    team_stop(start_with_lite_disabled("enableMultiDispatch=true",
                                       "enableLmq=false, enableMultiDispatch=true"));
    struct team *t =
        start_with_lite_disabled("enableLmq=true", "enableLmq=true, enableMultiDispatch=false");
    inspect_run(t, "broker config set enableMultiDispatch true");
    team_admin(t, "topic create N --type LITE", ADMIN_FINE, "topic saved");
    advice_expect_gone(t, "enableLmq");
    team_admin(t, "why send L", ADMIN_FINE, "sendVerdict clear");
    team_admin(t, "why group chat", ADMIN_FINE, "no consumer");
    advice_expect_gone(t, "enableLmq");
    team_stop(t);
}

TEST(doctor_advice, copies_the_rights_of_a_user_that_both_brokers_have)
{
    static const char *const locked[] = {LOCKED, NULL};
    struct team *t = must_zero(sizeof *t);
    t->world = grpc_world_start(&(struct world_options){1, 2, NULL, locked});
    t->user = "root";
    inspect_run(t, "user create ann --password ann-secret");
    inspect_run(t, "acl grant ann --resources Topic:T --actions Pub" ON_A);
    expect_cure(t, "their ACLs differ", "import", "SOURCE=10.0.0.2:10911 TARGET=10.0.0.3:10911");
    team_stop(t);
}

TEST(doctor_advice, turns_authentication_on)
{
    static const char finding[] = "look authentication broker-a off";
    struct team *t = team_start(1, 1, NULL);
    examine(t);
    team_expect(t, finding);
    const char *row = strstr(t->output, finding), *password = strstr(row, "PASSWORD");
    const char *rest = password + strlen("PASSWORD");
    struct slice words = slice_text(inspect_text(t, "%.*sNAME-secret%.*s", (int)(password - row),
                                                 row, (int)strcspn(rest, "\n"), rest));
    struct slice value, key;
    world_stop_broker(t->world, 0);
    while (slice_split(&words, ' ', &value)) {
        if (!slice_split(&value, '=', &key) || !value.n) continue;
        if (value.p[value.n - 1] == ',') value.n--;
        EXPECT_OK(config_set(&t->world->brokers[0].config, key, value));
    }
    world_start_broker(t->world, 0);
    t->user = "NAME";
    examine(t);
    team_expect(t, "fine authentication broker-a on, with ACLs");
    team_stop(t);
}

/* Each file of the commit log takes a fifth of the simulated disk. */
static void measure_disk(struct team *t)
{
    enum { FILES = 4, FILE_BYTES = 65536, FILE_PERCENT = 20 };
    struct sim_fs *disk = t->world->brokers[0].disk;
    int32_t percent = 0;
    for (int i = 0; i < FILES; i++) {
        struct file_info info;
        err_t e = fs_info(sim_fs_disk(disk),
                          inspect_text(t, "/store/commitlog/%020d", i * FILE_BYTES), &info);
        if (!e) percent += FILE_PERCENT;
        err_free(e);
    }
    sim_fs_set_used(disk, percent);
}

TEST(doctor_advice, frees_disk_space)
{
    static const char body[40000];
    struct team *t = inspect_start(
        1, 1, (const char *[]){"mappedFileSizeCommitLog=65536", "fileReservedTime=1000000", NULL});
    struct message first;
    for (int i = 0; i < 4; i++)
        inspect_send(t, (struct inspect_message){.properties = "TAGS=m",
                                                 .body = slice_of(body, sizeof body)});
    measure_disk(t);
    examine(t);
    EXPECT(world_pull(t->world, 0, "T", 0, 0, &first));
    advice_follow(t, "look disk", "config set", "HOURS=0");
    team_run(t, "doctor");
    advice_follow(t, "look disk", "deleteExpiredCommitLog", NULL);
    sim_run_for(t->world->sim, SETTLE_MS);
    EXPECT(!world_pull(t->world, 0, "T", 0, 0, &first));
    measure_disk(t);
    examine(t);
    team_expect(t, "fine disk");
    team_stop(t);
}

static void resume(struct team *t, const char *finding, struct slice offset_id)
{
    team_run(t, "doctor");
    advice_follow(t, finding, "resume",
                  inspect_text(t, "TOPIC=T OFFSET_ID=%.*s", SLICE_ARG(offset_id)));
}

/* Returns the unique key. */
static const char *give_up_transaction(struct team *t)
{
    struct v2_message *m = world_message(t->world, "T", "x");
    m->system_properties->message_type = V2_MESSAGE_TYPE_TRANSACTION;
    EXPECT_EQ(world_send(t->world, m)->status->code, V2_CODE_OK);
    sim_run_for(t->world->sim, SETTLE_MS);
    return inspect_text(t, "%.*s", SLICE_ARG(m->system_properties->message_id));
}

TEST(doctor_advice, resumes_transactions_and_a_newer_one_hides_no_older_one)
{
    struct team *t = inspect_start(
        1, 1, (const char *[]){"transactionCheckMax=1", "transactionCheckInterval=10000", NULL});
    world_topic(t->world, "T", 1, "+message.type=TRANSACTION");
    world_producer(t->world, "p", "T");
    const char *key = give_up_transaction(t);
    give_up_transaction(t);
    examine(t);
    advice_follow(t, "2 given up", "browse", NULL);
    struct slice older = slice_text(inspect_values(t, "offsetId")), newer;
    EXPECT(slice_split(&older, ' ', &newer));
    inspect_run(t, "transaction list");
    advice_expect_gone(t, key);
    resume(t, "2 given up", newer);
    resume(t, "2 given up", older);
    team_admin(t, "transaction list", ADMIN_FINE, key);
    resume(t, "1 given up after the last check, from queueOffset 1", newer);
    team_admin(t, "doctor", ADMIN_FINE, "fine broker");
    advice_expect_gone(t, "given up");
    team_stop(t);
}

/* --- kernel settings, on a simulated machine --- */

struct kernel {
    int64_t max_map_count, somaxconn, swappiness;
    int64_t swap_kib; /* Of the broker. As on Linux, a lower swappiness brings no page back. */
};

static void inspect_kernel(void *ctx, struct host_facts *out)
{
    const struct kernel *kernel = ctx;
    out->mappings = 65000;
    out->mappings_max = kernel->max_map_count;
    out->backlog_max = kernel->somaxconn;
    out->swap_kib = kernel->swap_kib;
}

static void restart_on(struct team *t, struct kernel *kernel)
{
    world_stop_broker(t->world, 0);
    world_start_broker(t->world, 0);
    kernel->swap_kib = kernel->swappiness > 1 ? 4096 : 0;
    t->world->brokers[0].broker->options.inspect = inspect_kernel;
    t->world->brokers[0].broker->options.inspect_ctx = kernel;
}

TEST(doctor_advice, sets_kernel_parameters)
{
    struct kernel kernel = {.max_map_count = 65530, .somaxconn = 128, .swappiness = 60};
    const struct {
        const char *finding, *command;
        int64_t *value;
    } cases[] = {
        {"wrong mapped files", "sysctl vm.max_map_count=", &kernel.max_map_count},
        {"look listen backlog", "sysctl net.core.somaxconn=", &kernel.somaxconn},
        {"look swap", "sysctl vm.swappiness=", &kernel.swappiness},
    };
    struct team *t = team_start(1, 1, NULL);
    restart_on(t, &kernel);
    examine(t);
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        team_expect(t, cases[i].finding);
        team_expect(t, cases[i].command);
        char *rest = strstr(t->output, cases[i].command) + strlen(cases[i].command);
        *cases[i].value = strtoll(rest, &rest, 10);
        if (slice_starts(slice_text(rest), SLICE("; then restart"))) restart_on(t, &kernel);
        examine(t);
        advice_expect_gone(t, cases[i].finding);
    }
    team_expect(t, "fine mapped files");
    team_expect(t, "fine listen backlog");
    team_stop(t);
}
