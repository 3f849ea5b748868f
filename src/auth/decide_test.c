#include "auth/accounts_kit.h"
#include "auth/reference_kit.h"
#include "base/log.h"
#include "kit/fake_tasks.h"
#include "kit/sim_fs.h"
#include "os/random.h"

#include <stdio.h>

enum { ROUTE = ACTION_PUB | ACTION_SUB | ACTION_GET };

static struct auth *with_entries(const char *entries)
{
    struct auth *a = auth_new_in_memory();
    kit_add_user(a, "u", "secret", "Normal");
    if (entries) EXPECT_OK(kit_set_entries(a, "User:u", "Custom", entries));
    return a;
}

static struct verdict ask(const struct auth *a, struct need need, const char *ip)
{
    struct addr source;
    EXPECT(source_parse_ip(slice_text(ip), &source));
    return auth_explain(auth_find(a, SLICE("u")), &need, &source);
}

static struct need topic(const char *name, uint32_t actions)
{
    return (struct need){.type = RESOURCE_TOPIC, .name = slice_text(name), .actions = actions};
}

static bool allows(const struct auth *a, const char *name, uint32_t actions)
{
    return ask(a, topic(name, actions), "10.0.0.1").allowed;
}

static bool allows_in_group(const struct auth *a, const char *name, const char *group)
{
    struct need need = topic(name, ACTION_SUB);
    need.group = slice_text(group);
    return ask(a, need, "10.0.0.1").allowed;
}

static size_t entry_count(const struct auth *a)
{
    return auth_find(a, SLICE("u"))->acl->policies.items[0].entries.count;
}

#define ALLOW_ALL ENTRY("Topic:t", "Pub", "Allow")
#define DENY_SOME ENTRY_FROM("topic:t", "Pub", "Deny", "10.0.0.0/8")

TEST(decisions, deny_wins_a_tie_in_either_order)
{
    const char *orders[] = {ALLOW_ALL DENY_SOME, DENY_SOME ALLOW_ALL};
    for (size_t i = 0; i < 2; i++) {
        struct auth *a = with_entries(orders[i]);
        EXPECT(!ask(a, topic("t", ACTION_PUB), "10.1.2.3").allowed);
        EXPECT(ask(a, topic("t", ACTION_PUB), "11.1.2.3").allowed);
        EXPECT_OK(auth_close(a));
    }
}

TEST(permissions, two_entries_for_one_resource_survive_a_restart)
{
    struct sim_fs *disk = sim_fs_new(1);
    struct fake_tasks tasks;
    struct auth_options options = {.folder = "/config"};
    struct auth *a;
    fake_tasks_init(&tasks, 0);
    EXPECT_OK(auth_open(&options, sim_fs_disk(disk), &tasks.tasks, &a));
    kit_add_user(a, "u", "secret", "Normal");
    EXPECT_OK(kit_set_entries(a, "User:u", "Custom", DENY_SOME ALLOW_ALL));
    EXPECT_OK(kit_set_entries(a, "User:u", "Custom", ENTRY("Group:g", "Sub", "Allow")));
    EXPECT_OK(auth_close(a));
    EXPECT_OK(auth_open(&options, sim_fs_disk(disk), &tasks.tasks, &a));
    EXPECT_EQ(entry_count(a), 3);
    EXPECT(!ask(a, topic("t", ACTION_PUB), "10.1.2.3").allowed);
    EXPECT(ask(a, topic("t", ACTION_PUB), "11.1.2.3").allowed);
    EXPECT_OK(auth_close(a));
    fake_tasks_settle(&tasks);
    fake_tasks_done(&tasks);
    sim_fs_free(disk);
}

TEST(permissions, a_change_replaces_or_deletes_all_entries_of_its_resource)
{
    struct auth *a = with_entries(DENY_SOME ENTRY("Topic:t*", "Get", "Allow") ALLOW_ALL);
    EXPECT_OK(kit_set_entries(a, "User:u", "Default", DENY_SOME));
    EXPECT_EQ(entry_count(a), 3);
    EXPECT_OK(kit_set_entries(a, "User:u", "Custom", ALLOW_ALL));
    EXPECT_EQ(entry_count(a), 2);
    EXPECT(allows(a, "t", ACTION_PUB));
    EXPECT_OK(kit_set_entries(a, "User:u", "Custom", ALLOW_ALL DENY_SOME));
    EXPECT_OK(auth_delete_acl(a, SLICE("User:u"), SLICE("Custom"), SLICE("Topic:t")));
    EXPECT_EQ(entry_count(a), 1);
    EXPECT_TEXT(ask(a, topic("t", ACTION_PUB), "10.0.0.1").policy_type, "Default");
    EXPECT_OK(auth_close(a));
}

static err_t set_many(struct auth *a, int count, int first, int step)
{
    struct buf entries = BUF_EMPTY;
    for (int i = 0; i < count; i++)
        buf_printf(&entries, ENTRY("Topic:t%d", "Pub", "Allow"), first + i * step);
    buf_put_u8(&entries, 0);
    err_t e = kit_set_entries(a, "User:u", "Custom", (const char *)entries.p);
    buf_done(&entries);
    return e;
}

TEST(permissions, a_policy_has_at_most_4096_entries_and_64_for_one_resource)
{
    struct auth *a = with_entries(NULL);
    EXPECT_ERR(set_many(a, 65, 0, 0), ERR_NO_PERMISSION);
    EXPECT_OK(set_many(a, 64, 0, 0));
    EXPECT_OK(set_many(a, 4096, 0, 1));
    EXPECT_ERR(set_many(a, 1, 4096, 1), ERR_NO_PERMISSION);
    EXPECT_EQ(entry_count(a), 4096);
    EXPECT(allows(a, "t4095", ACTION_PUB) && !allows(a, "t4096", ACTION_PUB));
    EXPECT_OK(auth_close(a));
}

TEST(permissions, an_acl_that_would_not_fit_into_a_reply_is_refused)
{
    struct auth *a = with_entries(NULL);
    struct buf entries = BUF_EMPTY;
    for (int i = 0; i < 4096; i++)
        buf_printf(&entries, ENTRY("Topic:%01000d", "Pub", "Allow"), i);
    buf_put_u8(&entries, 0);
    EXPECT_ERR(kit_set_entries(a, "User:u", "Custom", (const char *)entries.p), ERR_NO_PERMISSION);
    EXPECT(!auth_find(a, SLICE("u"))->acl);
    buf_done(&entries);
    EXPECT_OK(auth_close(a));
}

TEST(decisions, a_dead_letter_topic_is_a_topic_before_it_is_its_group)
{
    struct auth *a = with_entries(ENTRY("Group:*", "Sub", "Allow") ENTRY(
        "Topic:%DLQ%closed", "Sub", "Deny") ENTRY("Topic:%DLQ%open", "Get", "Allow"));
    EXPECT(allows(a, "%DLQ%g", ACTION_SUB));
    EXPECT(!allows(a, "%DLQ%closed", ACTION_SUB));
    EXPECT(allows(a, "%DLQ%open", ACTION_GET));
    EXPECT(!allows(a, "%DLQ%g", ACTION_GET));
    EXPECT_OK(auth_close(a));
}

TEST(decisions, a_retry_topic_needs_sub_on_the_group_in_its_name)
{
    struct auth *a = with_entries(ENTRY("Group:g", "Sub", "Allow") ENTRY("Group:p", "Pub", "Allow")
                                      ENTRY("Topic:*", "All", "Allow"));
    EXPECT(allows(a, "%RETRY%g", ACTION_PUB) && allows(a, "%RETRY%g", ROUTE));
    EXPECT(!allows(a, "%RETRY%g", ACTION_DELETE));
    EXPECT(!allows(a, "%RETRY%p", ACTION_PUB));
    EXPECT(!allows_in_group(a, "%RETRY%other", "g"));
    EXPECT(!allows_in_group(a, "%RETRY%", "g"));
    EXPECT_OK(auth_close(a));
}

TEST(decisions, a_pop_retry_topic_opens_only_to_its_own_group)
{
    struct auth *a = with_entries(ENTRY("Group:g", "Sub", "Allow") ENTRY("Topic:t*", "Sub", "Allow")
                                      ENTRY("Group:g_t2", "Sub", "Deny"));
    EXPECT(allows_in_group(a, "%RETRY%g_t", "g") && allows_in_group(a, "%RETRY%g+t", "g"));
    EXPECT(!allows_in_group(a, "%RETRY%g_t", NULL));
    EXPECT(!allows_in_group(a, "%RETRY%g_billing", "g"));
    EXPECT(!allows_in_group(a, "%RETRY%g_t2", "g"));
    EXPECT(!allows_in_group(a, "%RETRY%gxt", "g"));
    EXPECT(!allows_in_group(a, "%RETRY%h_t", "h") && !allows_in_group(a, "%RETRY%h+t", "g"));
    EXPECT_OK(auth_close(a));
}

TEST(decisions, a_deny_for_longer_group_names_or_for_the_topic_closes_a_pop_retry_topic)
{
    struct auth *a = with_entries(ENTRY("*", "All", "Deny") ENTRY("Topic:t", "Sub", "Allow"));
    EXPECT_OK(kit_set_entries(a, "User:u", "Custom", ENTRY("Group:g", "Sub", "Allow")));
    EXPECT(allows_in_group(a, "%RETRY%g_t", "g") && allows_in_group(a, "%RETRY%g+t", "g"));
    EXPECT(!allows_in_group(a, "%RETRY%g+secret", "g"));
    EXPECT_OK(kit_set_entries(a, "User:u", "Custom", ENTRY("Group:g_*", "Sub", "Deny")));
    EXPECT(!allows_in_group(a, "%RETRY%g_t", "g") && allows_in_group(a, "%RETRY%g+t", "g"));
    EXPECT_OK(auth_close(a));
}

TEST(decisions, what_every_client_needs_is_open_unless_an_entry_names_it)
{
    struct auth *a = with_entries(ENTRY("*", "All", "Deny"));
    struct need inner = {
        .type = RESOURCE_GROUP, .name = SLICE("CLIENT_INNER_PRODUCER"), .actions = ACTION_SUB};
    EXPECT(allows(a, "RMQ_SYS_TRACE_TOPIC", ACTION_PUB) && allows(a, "TBW102", ROUTE));
    EXPECT(!allows(a, "RMQ_SYS_TRACE_TOPIC", ACTION_SUB) && !allows(a, "TBW102", ACTION_PUB));
    EXPECT_EQ(ask(a, topic("TBW102", ROUTE), "10.0.0.1").cause, VERDICT_ANY_USER);
    EXPECT(!ask(a, inner, "10.0.0.1").allowed);
    kit_update_user(a, "u", NULL, "disable");
    EXPECT(!allows(a, "TBW102", ROUTE));
    kit_update_user(a, "u", NULL, "enable");
    EXPECT_OK(
        kit_set_entries(a, "User:u", "Custom", ENTRY("Topic:RMQ_SYS_TRACE_TOPIC", "Pub", "Deny")));
    EXPECT(!allows(a, "RMQ_SYS_TRACE_TOPIC", ACTION_PUB));
    EXPECT_OK(auth_close(a));
}

static void expect_reason(const struct auth *a, const char *resource, const char *actions,
                          const char *reason)
{
    struct need need;
    struct buf text = BUF_EMPTY;
    EXPECT_OK(need_parse(slice_text(resource), slice_text(actions), &need));
    struct verdict verdict = ask(a, need, "10.0.0.1");
    verdict_describe(&verdict, SLICE("u"), &text);
    EXPECT_TEXT(buf_slice(&text), reason);
    buf_done(&text);
}

TEST(decisions, are_explained_by_their_entry)
{
    struct auth *a = with_entries(ENTRY("Topic:a*", "Pub", "Allow") ENTRY("*", "Get", "Deny"));
    struct need need;
    expect_reason(a, "Topic:ab", "pub",
                  "The Custom entry Topic:a* of User:u allows Pub on Topic:ab.");
    expect_reason(a, "Group:g", "Sub, Get",
                  "The Custom entry * of User:u denies Sub or Get on Group:g.");
    expect_reason(a, "Topic:%RETRY%g", "Pub", "No entry of User:u matches Sub on Group:g.");
    EXPECT_ERR(need_parse(SLICE("Topic:a*"), SLICE("Pub"), &need), ERR_INVALID);
    EXPECT_ERR(need_parse(SLICE("a"), SLICE("Pub"), &need), ERR_INVALID);
    EXPECT_ERR(need_parse(SLICE("Topic:a"), SLICE("Pub,Any"), &need), ERR_INVALID);
    EXPECT_ERR(need_parse(SLICE("Topic:a"), SLICE(""), &need), ERR_INVALID);
    EXPECT_OK(auth_close(a));
}

#define PICK(random, array) (array)[random_below(random, sizeof(array) / sizeof *(array))]

/* Few letters and short names, so that entries overlap. */
static void put_random_name(struct random *random, struct buf *out)
{
    for (uint32_t n = random_below(random, 6); n; n--)
        buf_put_u8(out, (uint8_t)('a' + random_below(random, 3)));
}

static void put_random_entry(struct random *random, struct buf *out)
{
    static const char *const types[] = {"Topic:", "Group:", "cluster:"};
    static const char *const actions[] = {"Pub", "Sub", "Get", "Pub','Get", "All"};
    static const char *const networks[] = {"", "", "'10.0.0.0/9'", "'fd00::/8','10.200.0.1'"};
    buf_put_text(out, "{'resource':'");
    bool has_type = random_below(random, 40);
    if (has_type) {
        buf_put_text(out, PICK(random, types));
        put_random_name(random, out);
    }
    if (!has_type || !random_below(random, 3)) buf_put_u8(out, '*');
    buf_printf(out, "','actions':['%s'],", PICK(random, actions));
    buf_printf(out, "'decision':'%s',", random_below(random, 2) ? "Allow" : "Deny");
    buf_printf(out, "'sourceIps':[%s]},", PICK(random, networks));
}

/* Returns whether an entry has decided. */
static bool compare_random_question(const struct auth *a, struct random *random)
{
    static const enum resource_type types[] = {RESOURCE_TOPIC, RESOURCE_GROUP, RESOURCE_CLUSTER};
    static const uint32_t actions[] = {ACTION_PUB, ACTION_SUB | ACTION_GET, ACTION_DELETE};
    static const char *const ips[] = {"10.0.0.1", "10.200.0.1", "fd00::1", "::1"};
    struct buf name = BUF_EMPTY;
    buf_reserve(&name, 1);
    put_random_name(random, &name);
    struct need need = {.type = PICK(random, types), .name = buf_slice(&name)};
    need.actions = PICK(random, actions);
    const char *ip = PICK(random, ips);
    const struct acl_entry_info *expected =
        reference_decide(auth_find(a, SLICE("u"))->acl, &need, slice_text(ip));
    struct verdict verdict = ask(a, need, ip);
    EXPECT(verdict.entry == expected);
    EXPECT_EQ(verdict.allowed, expected && same_word(expected->decision, "Allow"));
    buf_done(&name);
    return expected;
}

TEST(decisions, agree_with_a_naive_reference)
{
    enum { SEED = 20231114, USERS = 60, CHANGES = 4, QUESTIONS = 100 };
    struct random random;
    int decided = 0;
    printf("seed %d\n", SEED);
    random_init(&random, SEED);
    log_set_sink(&(struct log_sink){.level = LOG_SILENT});
    for (uint32_t user = 0; user < USERS; user++) {
        struct auth *a = with_entries(NULL);
        for (int change = 0; change < CHANGES; change++) {
            struct buf entries = BUF_EMPTY;
            for (uint32_t n = 1 + random_below(&random, 1 + 2 * user); n; n--)
                put_random_entry(&random, &entries);
            buf_put_u8(&entries, 0);
            const char *policy = random_below(&random, 2) ? "Custom" : "Default";
            EXPECT_OK(kit_set_entries(a, "User:u", policy, (const char *)entries.p));
            buf_done(&entries);
            for (int i = 0; i < QUESTIONS; i++)
                decided += compare_random_question(a, &random);
        }
        EXPECT_OK(auth_close(a));
    }
    log_set_sink(NULL);
    EXPECT(decided > USERS * CHANGES * QUESTIONS / 4);
}

TEST(decisions, a_name_longer_than_any_entry_still_matches_its_prefix)
{
    static char name[3 * RESOURCE_TEXT_MAX];
    struct auth *a = with_entries(ENTRY("Topic:aa*", "Pub", "Allow"));
    memset(name, 'a', sizeof name - 1);
    EXPECT(allows(a, name, ACTION_PUB) && !allows(a, name, ACTION_SUB));
    EXPECT_OK(auth_close(a));
}
