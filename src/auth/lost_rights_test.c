#include "auth/lost_rights.h"

#include "auth/accounts_kit.h"
#include "auth/grant.h"

#define ALLOW(resource, action) ENTRY(resource, action, "Allow")
#define PUB_FROM(network) ENTRY_FROM("Topic:T", "Pub", "Allow", network)

static struct auth *two_users(const char *entries_of_a, const char *entries_of_b)
{
    struct auth *table = auth_new_in_memory();
    kit_add_user(table, "a", "secret", "Normal");
    kit_add_user(table, "b", "secret", "Normal");
    EXPECT_OK(kit_set_entries(table, "User:a", "Custom", entries_of_a));
    EXPECT_OK(kit_set_entries(table, "User:b", "Custom", entries_of_b));
    return table;
}

static void expect_lost(const char *before, const char *after, const char *expected)
{
    struct auth *table = two_users(before, after);
    struct buf text = BUF_EMPTY;
    size_t count =
        rights_lost_by_account(auth_find(table, SLICE("a")), auth_find(table, SLICE("b")), &text);
    EXPECT_TEXT(text.n ? buf_slice(&text) : SLICE(""), expected);
    EXPECT_EQ(count > 0, text.n > 0);
    buf_done(&text);
    EXPECT_OK(auth_close(table));
}

TEST(lost_rights, decisions_are_compared_and_not_entries)
{
    expect_lost(ALLOW("Group:g", "Sub"), ALLOW("Group:g", "Get"), "Sub on Group:g");
    expect_lost(ALLOW("Group:g", "Sub"), ALLOW("Group:*", "All"), "");
    expect_lost(ALLOW("Topic:T*", "Pub"), ALLOW("Topic:T", "Pub"), "Pub on Topic:T*");
    expect_lost(ALLOW("*", "Get"), ALLOW("Topic:*", "Get"), "Get on *");
    expect_lost(ALLOW("*", "Pub"), ALLOW("*", "Pub") ENTRY("Topic:T", "All", "Deny"),
                "Pub on Topic:T");
    expect_lost(ALLOW("Topic:T", "Pub"), ALLOW("Topic:T", "Pub") ENTRY("*", "All", "Deny"), "");
}

TEST(lost_rights, a_smaller_network_is_a_loss)
{
    const char *lost = "Pub on Topic:T from some addresses";
    expect_lost(ALLOW("Topic:T", "Pub"), PUB_FROM("10.0.0.0/8"), lost);
    expect_lost(PUB_FROM("10.0.0.0/8"), PUB_FROM("10.0.0.0/9"), lost);
    expect_lost(PUB_FROM("fd00::/8"), PUB_FROM("fd00::/9") PUB_FROM("fdc0::/10"), lost);
    expect_lost(PUB_FROM("10.0.0.0/8"), PUB_FROM("10.0.0.0/9") PUB_FROM("10.128.0.0/9"), "");
}

TEST(lost_rights, mqtt_filters_count)
{
    const char *own = ALLOW("Topic:m/${username}/${clientId}", "All");
    expect_lost(own, ALLOW("Topic:m/#", "Pub"), "Sub on Topic:m/${username}/${clientId}");
    expect_lost(own, ALLOW("Topic:m", "All"), "");
}

TEST(lost_rights, a_large_acl_is_compared_by_its_entries)
{
    struct buf entries = BUF_EMPTY;
    buf_put_text(&entries, ALLOW("Group:g", "Sub"));
    size_t first_bytes = entries.n;
    for (int i = 0; i < 200; i++)
        buf_printf(&entries, ENTRY_FROM("Topic:t%d", "Pub", "Allow", "10.0.%d.1"), i, i);
    buf_put_u8(&entries, 0);
    const char *all = (const char *)entries.p;
    expect_lost(all, all + first_bytes, "possibly rights on Group:g");
    expect_lost(all + first_bytes, all, "");
    buf_done(&entries);
}

TEST(grant, keeps_other_actions_and_addresses_and_can_be_repeated)
{
    struct auth *table =
        two_users(PUB_FROM("10.0.0.0/8") ALLOW("Topic:T", "Sub") ENTRY("Topic:T", "Delete", "Deny"),
                  ALLOW("topic:T", "Get") ALLOW("Group:g", "Get"));
    const struct account *a = auth_find(table, SLICE("a")), *b = auth_find(table, SLICE("b"));
    for (int round = 0; round < 2; round++) {
        EXPECT_OK(auth_grant(table, SLICE("User:a"), b->acl));
        const struct acl_policy_info *policy = a->acl->policies.items;
        EXPECT_EQ(policy->entries.count, 4);
        EXPECT_EQ(policy->entries.items[0].actions.count, 1);
        EXPECT_EQ(policy->entries.items[1].actions.count, 2);
        EXPECT_TEXT(policy->entries.items[2].decision, "Deny");
    }
    err_t e = auth_grant(table, SLICE("User:b"), a->acl);
    EXPECT_EQ(err_code(e), ERR_INVALID);
    err_free(e);
    EXPECT_OK(auth_close(table));
}
