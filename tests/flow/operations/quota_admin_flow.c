/* Setting, listing and deleting quotas, and the report of their usage. */
#include "broker/quota/usage.h"
#include "flow/operations/operator_kit.h"
#include "flow/operations/why_kit.h"

static struct quota_list list_quotas(struct flow *f, const char *user)
{
    struct quota_list list;
    operator_read(f, user, REQUEST_GET_QUOTAS, "", &quota_list_bean, &list);
    return list;
}

static bool has_quota(const struct quota_list *list, const char *subject)
{
    for (size_t i = 0; i < list->quotas.count; i++) {
        if (slice_eq(list->quotas.items[i].key, slice_text(subject))) return true;
    }
    return false;
}

/* Returns NULL if the report of all subjects has no row with this name. */
static const struct usage_row *find_row(struct flow *f, const char *name)
{
    struct usage_report report = operator_usage(f, "root", "");
    for (size_t i = 0; i < report.rows.count; i++) {
        if (slice_eq(report.rows.items[i].name, slice_text(name))) return &report.rows.items[i];
    }
    return NULL;
}

/* Sends to topic T as a proxy does for a client, and returns the reply's code. */
static int32_t send_for(struct flow *f, const char *client, const char *body)
{
    return access_ask(f, NULL, REQUEST_SEND_MESSAGE_V2, body, SEND_FIELDS "b=T&skylarkClient=%s",
                      client)
        ->code;
}

TEST(quota_admin, a_quota_goes_with_its_last_limit_or_when_it_is_deleted)
{
    struct flow *f = flow_start(NULL);
    operator_set_quota(f, "topic/T", "messagesIn", 5);
    operator_set_quota(f, "topic/T", "bytesOut", 7);
    operator_set_quota(f, "topic/T", "messagesIn", QUOTA_UNSET);
    struct quota_list list = list_quotas(f, NULL);
    EXPECT_EQ(list.quotas.count, 1);
    EXPECT_EQ(list.quotas.items[0].values.of[QUOTA_MESSAGES_IN], QUOTA_UNSET);
    EXPECT_EQ(list.quotas.items[0].values.of[QUOTA_BYTES_OUT], 7);
    operator_set_quota(f, "topic/T", "bytesOut", QUOTA_UNSET);
    EXPECT_EQ(list_quotas(f, NULL).quotas.count, 0);
    operator_set_quota(f, "group/G", "bytesOut", 7);
    for (int repeat = 0; repeat < 2; repeat++) {
        operator_do(f, NULL, REQUEST_DELETE_QUOTA, "", "{\"subject\":\"group/G\"}");
        EXPECT_EQ(list_quotas(f, NULL).quotas.count, 0);
    }
    flow_stop(f);
}

TEST(quota_admin, a_quota_that_has_no_effect_yet_gets_a_warning)
{
    static const char *const cases[][3] = {
        {"topic/T", "messagesOut", NULL},
        {"topic/G", "messagesOut", "no such topic"},
        {"group/G", "messagesOut", NULL},
        {"group/T", "messagesOut", "no such group"},
        {"user/T", "messagesOut", "authentication is off"},
        {"default-user", "messagesOut", NULL},
        {"default-user", "topics", "authentication is off"},
        {"default-user", "groups", "authentication is off"},
    };
    struct flow *f = flow_start(NULL);
    flow_make_topic(f, "T", 1);
    operator_commit(f, "G", "T", 0, 0);
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct slice reply = operator_set_quota(f, cases[i][0], cases[i][1], 5);
        if (cases[i][2]) {
            why_expect_text(reply, cases[i][2]);
        } else {
            EXPECT_EQ(reply.n, 0);
        }
    }
    flow_stop(f);
}

TEST(quota_admin, a_name_is_checked_by_the_rules_of_its_kind)
{
    static const struct {
        const char *body;
        int32_t code;
    } cases[] = {
        {"{'subject':'topic/SCHEDULE_TOPIC_XXXX','limits':{'bytesOut':1}}",
         RESPONSE_INVALID_PARAMETER},
        {"{'subject':'topic/%RETRY%G','limits':{'bytesOut':1}}", RESPONSE_INVALID_PARAMETER},
        {"{'subject':'group/SCHEDULE_TOPIC_XXXX','limits':{'bytesOut':1}}", RESPONSE_SUCCESS},
        {"{'subject':'user/ann@example.org','limits':{'bytesOut':1}}", RESPONSE_SUCCESS},
    };
    struct flow *f = flow_start(NULL);
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
        EXPECT_EQ(flow_code(f, REQUEST_PUT_QUOTA, NULL, NULL, cases[i].body, NULL), cases[i].code);
    flow_stop(f);
}

TEST(quota_admin, a_user_sees_the_defaults_and_the_quotas_that_apply_to_it)
{
    static const struct {
        const char *subject;
        bool is_shown;
    } quotas[] = {
        {"default-topic", true}, {"user/reader", true},   {"topic/mine", true},  {"group/G", true},
        {"user/writer", false},  {"topic/theirs", false}, {"group/mine", false},
    };
    struct flow *f = access_start(NULL);
    for (size_t i = 0; i < sizeof quotas / sizeof *quotas; i++)
        operator_set_quota(f, quotas[i].subject, "bytesOut", 100);
    struct quota_list own = list_quotas(f, "reader"), all = list_quotas(f, "root");
    EXPECT(own.is_partial && !all.is_partial);
    for (size_t i = 0; i < sizeof quotas / sizeof *quotas; i++) {
        EXPECT(has_quota(&all, quotas[i].subject));
        EXPECT_EQ(has_quota(&own, quotas[i].subject), quotas[i].is_shown);
    }
    flow_stop(f);
}

TEST(quota_usage, rates_are_averaged_over_at_least_a_second)
{
    struct flow *f = access_start(NULL);
    for (int i = 0; i < 20; i++)
        access_send(f, "writer", "mine", "");
    const struct usage_row *row = find_row(f, "writer");
    EXPECT_EQ(row->used.of[QUOTA_MESSAGES_IN], 20);
    EXPECT_EQ(row->used.of[QUOTA_BYTES_IN], 20 * strlen("body"));
    sim_run_for(f->sim, 5000);
    EXPECT_EQ(find_row(f, "writer")->used.of[QUOTA_MESSAGES_IN], 4);
    sim_run_for(f->sim, 20000);
    EXPECT_EQ(find_row(f, "writer")->used.of[QUOTA_MESSAGES_IN], 0);
    flow_stop(f);
}

TEST(quota_usage, throttled_subjects_come_first_and_idle_ones_with_a_quota_are_listed)
{
    struct flow *f = access_start(NULL);
    operator_set_quota(f, "user/reader", "messagesOut", 9);
    operator_set_quota(f, "topic/mine", "bytesIn", 3);
    access_send(f, "writer", "mine", "");
    struct usage_report report = operator_usage(f, "root", "");
    EXPECT_TEXT(report.rows.items[0].name, "mine");
    EXPECT(report.rows.items[0].is_throttled && !report.rows.items[1].is_throttled);
    const struct usage_row *idle = find_row(f, "reader");
    EXPECT(idle && idle->limits.of[QUOTA_MESSAGES_OUT] == 9);
    flow_stop(f);
}

TEST(quota_usage, the_keys_give_topics_and_clients_their_own_byte_rates)
{
    struct flow *f = flow_start(
        (const char *[]){"sendQuotaBytesPerTopic=1000", "sendQuotaBytesPerClient=500", NULL});
    flow_make_topic(f, "T", 1);
    EXPECT_EQ(send_for(f, "caf\xc3\xa9 1\t\x7f", "x"), RESPONSE_SUCCESS);
    const struct usage_row *client = find_row(f, "caf?? 1??");
    EXPECT(client && client->limits.of[QUOTA_BYTES_IN] == 500);
    EXPECT_EQ(find_row(f, "T")->limits.of[QUOTA_BYTES_IN], 1000);
    flow_stop(f);
}

TEST(quota_usage, an_idle_client_is_forgotten_after_a_minute_unless_it_is_in_debt)
{
    char large[200] = "";
    memset(large, 'x', sizeof large - 1);
    struct flow *f = flow_start(NULL);
    flow_make_topic(f, "T", 1);
    operator_set_quota(f, "default-user", "bytesIn", 1);
    EXPECT_EQ(send_for(f, "modest", "x"), RESPONSE_SUCCESS);
    EXPECT_EQ(send_for(f, "debtor", large), RESPONSE_SUCCESS);
    sim_run_for(f->sim, 50000);
    EXPECT(find_row(f, "modest"));
    sim_run_for(f->sim, 30000);
    EXPECT(!find_row(f, "modest") && find_row(f, "T"));
    EXPECT_EQ(send_for(f, "debtor", "x"), RESPONSE_SYSTEM_BUSY);
    flow_stop(f);
}

TEST(quota_usage, clients_beyond_the_limit_share_one_record)
{
    struct flow *f = flow_start(NULL);
    for (int32_t number = 0; number < USAGE_CLIENTS_MAX; number++)
        usage_of(f->broker, USAGE_CLIENT, slice_of(&number, sizeof number));
    EXPECT_TEXT(usage_of(f->broker, USAGE_CLIENT, SLICE("one more"))->name, "(other clients)");
    flow_stop(f);
}
