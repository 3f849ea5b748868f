/* fuzz_policy.c: whatever ACLs are accepted, the compiled entries decide as their texts say, and so
 * do those of a mirror's copy.
 *
 * Input: a name to ask about, then bodies of AUTH_CREATE_ACL; each with a length, see fuzz_take().
 */
#include "fuzz/fuzz.h"

#include "auth/reference_kit.h"
#include "base/log.h"
#include "codec/mqtt/topic.h"

static void set_acl(struct auth *accounts, struct slice body)
{
    struct arena arena = ARENA_EMPTY;
    struct acl_info acl;
    err_t e = bean_decode(&acl_info_bean, body, &arena, "acl", &acl);
    if (!e) e = auth_set_acl(accounts, SLICE("User:u"), &acl);
    err_free(e);
    arena_done(&arena);
}

static void compare(const struct account *account, const struct account *copy,
                    const struct need *need, struct slice ip)
{
    struct addr source;
    struct buf reason = BUF_EMPTY;
    FUZZ_EXPECT(source_parse_ip(ip, &source));
    FUZZ_EXPECT(acl_index_find(stored(account)->index, need, &source).entry ==
                reference_decide(account->acl, need, ip));
    struct verdict verdict = auth_explain(account, need, &source);
    FUZZ_EXPECT(auth_explain(copy, need, &source).allowed == verdict.allowed);
    verdict_describe(&verdict, SLICE("u"), &reason);
    buf_done(&reason);
}

/* Without placeholders, an entry's filter matches the names that a subscription's would. */
static void compare_filter(struct slice filter, const struct mqtt_need *need)
{
    struct resource resource = {RESOURCE_TOPIC, PATTERN_LITERAL, filter};
    if (!acl_filter_is_meant(&resource) || acl_filter_problem(&resource)) return;
    bool covers = acl_filter_covers(filter, false, SLICE("u"), need);
    if (!mqtt_topic_check(need->topic).reason && !memchr(filter.p, '{', filter.n))
        FUZZ_EXPECT(covers == mqtt_filter_matches(filter, need->topic));
}

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
    struct slice rest = slice_of(p, n), name = fuzz_take(&rest);
    if (!name.p) return 0;
    struct mqtt_need mqtt = {name, SLICE("c")};
    compare_filter(rest, &mqtt);
    log_set_level(LOG_SILENT);
    struct auth *accounts = auth_new_in_memory(), *mirror = auth_new_in_memory();
    struct user_info user = {.username = SLICE("u"), .password = SLICE("secret")};
    FUZZ_EXPECT(!auth_create_user(accounts, &user));
    for (int i = 0; i < 4 && rest.n >= 2; i++)
        set_acl(accounts, fuzz_take(&rest));
    const struct account *account = auth_find(accounts, user.username);
    FUZZ_EXPECT(!auth_put_account(mirror, &account->user, account->acl));
    const struct account *copy = auth_find(mirror, user.username);
    for (enum resource_type type = RESOURCE_CLUSTER; type <= RESOURCE_GROUP; type++) {
        struct need need = {.type = type, .name = name, .actions = ACTION_PUB, .group = SLICE("g")};
        compare(account, copy, &need, SLICE("10.0.0.1"));
        need.actions = ACTION_SUB | ACTION_GET;
        if (type == RESOURCE_TOPIC) need.mqtt = &mqtt;
        compare(account, copy, &need, SLICE("fd00::1"));
    }
    FUZZ_EXPECT(!auth_close(accounts) && !auth_close(mirror));
    return 0;
}
