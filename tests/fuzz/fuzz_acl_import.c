/* The readers of `acl import` and of credentials: YAML, profiles, and a Java broker's records. */
#include "admin/credentials.h"
#include "admin/import/account_set.h"
#include "base/log.h"
#include "fuzz/fuzz.h"

static struct slice input;

static err_t read_file(const char *path, struct slice *out)
{
    (void)path;
    *out = input;
    return NULL;
}

static struct slice profiles(void)
{
    return input;
}

static void read_credentials(void)
{
    char warnings[1024];
    struct admin_call call = {
        .err = fmemopen(warnings, sizeof warnings, "w"),
        .read_file = read_file,
        .profiles = profiles,
    };
    struct admin_credentials found = {0};
    struct slice namesrv;
    err_t e = admin_find_access(&call, NULL, "f", &namesrv, &found);
    FUZZ_EXPECT(e || (found.access_key[0] && found.secret_key[0]));
    err_free(e);
    err_free(admin_find_access(&call, "p", NULL, &namesrv, &found));
    FUZZ_EXPECT(!found.access_key[0] == !found.secret_key[0]);
    fclose(call.err);
}

/* ACL 1.0 grants only Pub and Sub, on literal names or as the default, and to every address. */
static void check_plain_policy(const struct acl_policy_info *policy)
{
    for (size_t i = 0; i < policy->entries.count; i++) {
        const struct acl_entry_info *entry = &policy->entries.items[i];
        FUZZ_EXPECT(!entry->source_ips.count);
        if (slice_eq(entry->decision, SLICE("Deny"))) continue;
        FUZZ_EXPECT(!slice_eq(entry->actions.items[0], SLICE("All")));
        bool is_wildcard = entry->resource.p[entry->resource.n - 1] == '*';
        FUZZ_EXPECT(is_wildcard == slice_eq(policy->policy_type, SLICE("Default")));
    }
}

static void read_plain_acl(struct arena *arena)
{
    struct account_set set = {.arena = arena};
    err_t e = plain_acl_read(&set, "f", input);
    if (!e) e = account_set_finish(&set);
    for (size_t i = 0; !e && i < set.accounts.count; i++) {
        const struct imported_account *account = &set.accounts.items[i];
        FUZZ_EXPECT(account_set_find(&set, account->user.username) == account);
        for (size_t p = 0; p < account->acl.policies.count; p++) {
            check_plain_policy(&account->acl.policies.items[p]);
        }
    }
    err_free(e);
}

static void read_java_records(struct arena *arena)
{
    struct account_set set = {.arena = arena}, listed = {.arena = arena};
    struct slice acl = input, user = fuzz_take(&acl);
    err_t e = java_user_read(&set, SLICE("db"), user);
    if (!e) e = java_acl_read(&set, SLICE("db"), SLICE("User:a"), acl);
    err_free(e ? e : account_set_finish(&set));
    e = account_set_read_lists(&listed, SLICE("broker"), user, acl);
    err_free(e ? e : account_set_finish(&listed));
}

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
    struct arena arena = ARENA_EMPTY;
    log_set_level(LOG_ERROR);
    input = slice_of(p, n);
    read_credentials();
    read_plain_acl(&arena);
    read_java_records(&arena);
    arena_done(&arena);
    return 0;
}
