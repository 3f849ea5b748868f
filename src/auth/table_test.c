#include "auth/accounts_kit.h"
#include "os/random.h"

#include <stdio.h>

static uint64_t id_of(const struct auth *a, const char *name)
{
    return auth_find(a, slice_text(name))->id;
}

static const char *numbered(uint32_t number)
{
    static char name[16];
    snprintf(name, sizeof name, "u%u", number);
    return name;
}

TEST(table, an_id_lasts_until_the_password_changes_or_the_user_goes)
{
    struct auth *a = auth_new_in_memory(), *other = auth_new_in_memory();
    kit_add_user(a, "u", "one", "Normal");
    kit_add_user(other, "u", "one", "Normal");
    uint64_t first = id_of(a, "u");
    EXPECT(first && !auth_find_by_id(other, first));
    kit_add_user(a, "u", "one", "Super");
    kit_update_user(a, "u", NULL, "disable");
    EXPECT(auth_find_by_id(a, first)->disabled);
    kit_update_user(a, "u", "two", NULL);
    uint64_t second = id_of(a, "u");
    EXPECT(!auth_find_by_id(a, first) && auth_find_by_id(a, second));
    auth_remove_account(a, SLICE("u"));
    kit_add_user(a, "u", "two", "Normal");
    EXPECT(!auth_find_by_id(a, second) && !auth_find_by_id(a, 0));
    EXPECT_OK(auth_close(a));
    EXPECT_OK(auth_close(other));
}

static void count_change(void *ctx)
{
    ++*(int *)ctx;
}

TEST(table, watchers_hear_of_changes_but_not_of_identical_or_invalid_accounts)
{
    struct auth *a = auth_new_in_memory();
    int changes = 0;
    struct auth_watcher watcher = {.changed = count_change, .ctx = &changes};
    auth_watch(a, &watcher);
    kit_add_user(a, "u", "one", "Normal");
    EXPECT_OK(kit_set_entries(a, "User:u", "Custom", ENTRY("*", "All", "Deny")));
    const struct account *account = auth_find(a, SLICE("u"));
    EXPECT_OK(auth_put_account(a, &account->user, account->acl));
    struct acl_entry_info entry = {.resource = SLICE("Queue:q")};
    struct acl_policy_info policy = {.entries = {&entry, 1}};
    struct user_info user = {.username = SLICE("u"), .password = SLICE("two")};
    EXPECT_ERR(auth_put_account(a, &user, &(struct acl_info){.policies = {&policy, 1}}),
               ERR_NO_PERMISSION);
    EXPECT_TEXT(account->user.password, "one");
    auth_remove_account(a, SLICE("nobody"));
    EXPECT_EQ(changes, 2);
    auth_remove_account(a, SLICE("u"));
    EXPECT_EQ(changes, 3);
    EXPECT_OK(auth_close(a));
    auth_unwatch(&watcher);
}

struct copy {
    struct auth *accounts;
    struct auth_cursor cursor;
    int reloads, pages;
};

/* Returns whether more pages follow. */
static bool copy_page(const struct auth *source, struct copy *copy)
{
    struct arena arena = ARENA_EMPTY;
    struct auth_changes page;
    auth_list_changes(source, &copy->cursor, &arena, &page);
    EXPECT(page.account_count <= AUTH_PAGE_ACCOUNTS && page.deleted_count <= AUTH_DELETIONS_MAX);
    if (page.is_reload) auth_begin_reload(copy->accounts);
    for (size_t i = 0; i < page.deleted_count; i++)
        auth_remove_account(copy->accounts, page.deleted[i]);
    for (size_t i = 0; i < page.account_count; i++)
        EXPECT_OK(auth_put_account(copy->accounts, &page.accounts[i]->user, page.accounts[i]->acl));
    if (!page.has_more) auth_end_reload(copy->accounts);
    copy->cursor = page.next;
    copy->reloads += page.is_reload;
    copy->pages++;
    arena_done(&arena);
    EXPECT_EQ(auth_has_changes(source, &copy->cursor), page.has_more);
    return page.has_more;
}

static void expect_contained(const struct auth *part, const struct auth *whole)
{
    const struct account *account;
    for (size_t at = 0; (account = auth_next(part, &at));) {
        const struct account *twin = auth_find(whole, account->user.username);
        EXPECT(twin && slice_eq(twin->user.password, account->user.password) &&
               !twin->acl == !account->acl);
    }
}

static void catch_up(const struct auth *source, struct copy *copy)
{
    while (copy_page(source, copy))
        continue;
    expect_contained(source, copy->accounts);
    expect_contained(copy->accounts, source);
}

TEST(table, a_copy_converges_while_the_source_changes_between_pages)
{
    enum { SEED = 7, USERS = 3 * AUTH_PAGE_ACCOUNTS };
    struct auth *source = auth_new_in_memory();
    struct copy copy = {.accounts = auth_new_in_memory()};
    struct random random;
    printf("seed %d\n", SEED);
    random_init(&random, SEED);
    for (uint32_t i = 0; i < USERS; i++)
        kit_add_user(source, numbered(i), "first", "Normal");
    for (int round = 0; round < 20; round++) {
        copy_page(source, &copy);
        for (int i = 0; i < 200; i++) {
            const char *name = numbered(random_below(&random, USERS));
            if (random_below(&random, 2))
                auth_remove_account(source, slice_text(name));
            else
                kit_add_user(source, name, round % 2 ? "odd" : "even", "Normal");
        }
    }
    kit_add_user(source, "u", "secret", "Normal");
    EXPECT_OK(kit_set_entries(source, "User:u", "Custom", ENTRY("*", "All", "Allow")));
    catch_up(source, &copy);
    EXPECT_EQ(copy.reloads, 1);
    EXPECT_OK(auth_close(source));
    EXPECT_OK(auth_close(copy.accounts));
}

static void churn(struct auth *a, int deletions)
{
    for (int i = 0; i < deletions; i++) {
        kit_add_user(a, "brief", "secret", "Normal");
        auth_remove_account(a, SLICE("brief"));
    }
}

TEST(table, a_copy_that_has_missed_too_many_deletions_reloads_and_keeps_its_ids)
{
    struct auth *source = auth_new_in_memory();
    struct copy copy = {.accounts = auth_new_in_memory()};
    for (uint32_t i = 0; i < 2 * AUTH_PAGE_ACCOUNTS; i++)
        kit_add_user(source, numbered(i), "secret", "Normal");
    catch_up(source, &copy);
    uint64_t id = id_of(copy.accounts, "u0");
    auth_remove_account(source, SLICE("u1"));
    churn(source, AUTH_DELETIONS_MAX - 1);
    catch_up(source, &copy);
    EXPECT_EQ(copy.reloads, 1);
    auth_remove_account(source, SLICE("u2"));
    churn(source, AUTH_DELETIONS_MAX);
    catch_up(source, &copy);
    EXPECT_EQ(copy.reloads, 2);
    EXPECT_EQ(id_of(copy.accounts, "u0"), id);
    EXPECT_OK(auth_close(source));

    source = auth_new_in_memory();
    catch_up(source, &copy);
    EXPECT_EQ(copy.reloads, 3);
    EXPECT_OK(auth_close(source));
    EXPECT_OK(auth_close(copy.accounts));
}

TEST(table, a_page_of_large_accounts_ends_at_its_size_limit)
{
    static char password[1025];
    struct auth *source = auth_new_in_memory();
    struct copy copy = {.accounts = auth_new_in_memory()};
    memset(password, 'p', sizeof password - 1);
    for (uint32_t i = 0; i < AUTH_PAGE_BYTES / 1024; i++)
        kit_add_user(source, numbered(i), password, "Normal");
    catch_up(source, &copy);
    EXPECT_EQ(copy.pages, 2);
    EXPECT_OK(auth_close(source));
    EXPECT_OK(auth_close(copy.accounts));
}
