#include "auth/mqtt_filter.h"

#include "auth/accounts_kit.h"

#include <stdio.h>

#define ALLOW(name) ENTRY("Topic:" name, "Sub", "Allow")
#define DENY(name) ENTRY("Topic:" name, "Sub", "Deny")

static struct auth *with_user(void)
{
    struct auth *a = auth_new_in_memory();
    kit_add_user(a, "u", "secret", "Normal");
    return a;
}

TEST(mqtt_filters, decide_by_topic_user_and_client_id)
{
    static const struct {
        const char *entries, *topic, *client_id;
        bool is_allowed;
        const char *defaults;
    } cases[] = {
        {ALLOW("m/${username}/#"), "m/u", "c", true},
        {ALLOW("m/${username}/#"), "m/u/+/#", "c", true},
        {ALLOW("m/${username}/#"), "m/uu", "uu", false},
        {ALLOW("m/${username}/#"), "m/${username}", "c", false},
        {ALLOW("m/${clientId}"), "m/c", "c", true},
        {ALLOW("m/${clientId}"), "m/c/", "c", false},
        {ALLOW("m/${clientId}"), "m/", "", false},
        {ALLOW("m/${clientId}"), "m/+", "+", false},
        {ALLOW("m/${clientId}"), "m/#", "#", false},
        {ALLOW("m/${clientId}"), "m/a/b", "a/b", false},
        {ALLOW("m/${clientId}"), "m/u", "${username}", false},
        {ALLOW("m/+"), "m/+", "c", true},
        {ALLOW("m/+"), "m/#", "c", false},
        {ALLOW("#"), "$SYS/a", "c", false},
        {ALLOW("m") DENY("m/${clientId}/key"), "m/a/b/key", "a/b", false},
        {ALLOW("m") DENY("m/+/key"), "m/#", "c", true},
        {ALLOW("m/a/key") DENY("m/+/key"), "m/a/key", "c", false},
        {ALLOW("+/a") DENY("m"), "m/a", "c", false},
        {ALLOW("m/a") DENY("*"), "m/a", "c", true},
        {ALLOW("m/a"), "m/a", "c", true, DENY("m")},
        {DENY("*"), "m/a", "c", false, ALLOW("m/a")},
        {ENTRY("Topic:m/a", "Pub", "Allow"), "m/a", "c", false},
        {ENTRY_FROM("Topic:m/a", "Sub", "Allow", "10.0.0.1"), "m/a", "c", false},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct auth *a = with_user();
        struct mqtt_need mqtt = {slice_text(cases[i].topic), slice_text(cases[i].client_id)};
        struct need need = {RESOURCE_TOPIC, SLICE("m"), ACTION_SUB, .mqtt = &mqtt};
        EXPECT_OK(kit_set_entries(a, "User:u", "Custom", cases[i].entries));
        if (cases[i].defaults)
            EXPECT_OK(kit_set_entries(a, "User:u", "Default", cases[i].defaults));
        EXPECT_EQ(auth_explain(auth_find(a, SLICE("u")), &need, NULL).allowed, cases[i].is_allowed);
        EXPECT_OK(auth_close(a));
    }
}

static void expect_refusal(struct auth *a, const char *entry)
{
    err_t e = kit_set_entries(a, "User:u", "Custom", entry);
    EXPECT(e && strstr(err_text(e), "MQTT topic filter"));
    err_free(e);
}

TEST(mqtt_filters, invalid_ones_are_refused)
{
    static const char *const entries[] = {
        ALLOW("m/#/a"),        ALLOW("m/a+"),           ALLOW("m/*"),
        ALLOW("$share/g/m/a"), ALLOW("m/${user}"),      ALLOW("m/a${username}"),
        ALLOW("m/%u"),         ALLOW("/${clientId}/#"), ENTRY("Topic:m/a", "Get", "Allow")};
    struct auth *a = with_user();
    for (size_t i = 0; i < sizeof entries / sizeof *entries; i++)
        expect_refusal(a, entries[i]);
    EXPECT_OK(kit_set_entries(a, "User:u", "Custom", ALLOW("%RETRY%g+t") ALLOW("%LMQ%a/b*")));
    EXPECT_OK(auth_close(a));
}

TEST(mqtt_filters, are_limited_for_each_user)
{
    struct auth *a = with_user();
    char entry[128];
    for (int i = 0; i < 256; i++) {
        snprintf(entry, sizeof entry, ALLOW("m/%d"), i);
        EXPECT_OK(kit_set_entries(a, "User:u", "Custom", entry));
    }
    expect_refusal(a, ALLOW("m/more"));
    EXPECT_OK(auth_close(a));
}
