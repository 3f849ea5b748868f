#include "console/recent_logins.h"

#include <openssl/crypto.h>
#include <stdlib.h>

struct recent_login {
    struct recent_logins *logins;
    struct admin_credentials credentials;
    int64_t valid_until_ms;
    bool is_being_checked;
};

static void free_login(void *login)
{
    explicit_bzero(login, sizeof(struct recent_login));
    free(login);
}

/* A password stays in memory only while it is of use. */
static void sweep(void *ctx)
{
    struct recent_logins *logins = ctx;
    struct map_entry *entry;
    for (size_t at = 0; (entry = map_next(&logins->by_name, &at));) {
        const struct recent_login *login = entry->value;
        if (!login->is_being_checked && tasks_mono_ms(logins->tasks) >= login->valid_until_ms)
            free_login(map_remove(&logins->by_name, entry->key));
    }
    if (logins->by_name.count) timer_start(logins->tasks, &logins->sweep, RECENT_LOGIN_MS);
}

void recent_logins_init(struct recent_logins *logins, struct tasks *tasks,
                        struct surveyor *surveyor, const struct map *locked_brokers)
{
    *logins = (struct recent_logins){tasks, surveyor, locked_brokers, MAP_EMPTY};
    timer_init(&logins->sweep, sweep, logins);
}

void recent_logins_done(struct recent_logins *logins)
{
    timer_stop(logins->tasks, &logins->sweep);
    map_done_with(&logins->by_name, free_login);
}

void recent_logins_add(struct recent_logins *logins, const struct admin_credentials *credentials)
{
    struct slice name = slice_text(credentials->access_key);
    struct recent_login *login = map_get(&logins->by_name, name);
    if (login ? login->is_being_checked : logins->by_name.count >= RECENT_LOGINS_MAX) return;
    if (!login) map_put(&logins->by_name, name, login = must_alloc(sizeof *login));
    *login =
        (struct recent_login){logins, *credentials, tasks_mono_ms(logins->tasks) + RECENT_LOGIN_MS};
    if (!logins->sweep.armed) timer_start(logins->tasks, &logins->sweep, RECENT_LOGIN_MS);
}

static void on_checked(void *ctx, const struct user_check_result *result)
{
    struct recent_login *login = ctx;
    int64_t now_ms = tasks_mono_ms(login->logins->tasks);
    login->is_being_checked = false;
    login->valid_until_ms = result->verdict == USER_VALID ? now_ms + RECENT_LOGIN_MS : now_ms;
}

/* The time taken does not depend on the stored password. */
static bool has_password(const struct recent_login *login, const struct admin_credentials *given)
{
    size_t length = strlen(given->secret_key);
    return !CRYPTO_memcmp(login->credentials.secret_key, given->secret_key, length + 1);
}

bool recent_logins_use(struct recent_logins *logins, const struct admin_credentials *credentials)
{
    struct recent_login *login = map_get(
        &logins->by_name, slice_of(credentials->access_key, strlen(credentials->access_key)));
    if (!login || !has_password(login, credentials)) return false;
    if (login->is_being_checked) return true;
    int64_t left_ms = login->valid_until_ms - tasks_mono_ms(logins->tasks);
    if (left_ms > 0 && left_ms <= RECENT_LOGIN_MS / 2) {
        struct user_check_options options = {&login->credentials, logins->locked_brokers,
                                             .done = on_checked, .ctx = login};
        login->is_being_checked = true;
        user_check_start(logins->surveyor, &options);
    }
    return left_ms > 0;
}
