#include "auth/explain.h"
#include "auth/login_limit.h"
#include "kit/test.h"

#include <stdio.h>

enum { PER_MINUTE = 6, MINUTE_MS = 60000 };

/* Fails once if that is allowed, and returns whether it was. */
static bool guess(struct login_limit *limit, const char *ip, const char *name, int64_t now_ms)
{
    struct addr source;
    EXPECT(source_parse_ip(slice_text(ip), &source));
    if (!login_limit_may_try(limit, &source, slice_text(name), now_ms)) return false;
    login_limit_note_failure(limit, &source, slice_text(name), now_ms);
    return true;
}

TEST(login_limit, allows_a_burst_and_then_one_failure_for_each_token)
{
    struct login_limit *limit = login_limit_new(PER_MINUTE);
    for (int i = 0; i < PER_MINUTE; i++)
        EXPECT(guess(limit, "10.0.0.1", "u", 0));
    EXPECT(!guess(limit, "10.0.0.1", "u", MINUTE_MS / PER_MINUTE - 1));
    EXPECT(guess(limit, "10.0.0.1", "u", MINUTE_MS / PER_MINUTE));
    EXPECT(!guess(limit, "10.0.0.1", "u", MINUTE_MS / PER_MINUTE));
    EXPECT(guess(limit, "10.0.0.2", "u", MINUTE_MS / PER_MINUTE));
    for (int i = 0; i < PER_MINUTE; i++)
        EXPECT(guess(limit, "10.0.0.1", "u", 2 * MINUTE_MS));
    login_limit_free(limit);
}

TEST(login_limit, bounds_the_rate_also_if_each_guess_has_another_name)
{
    enum { MINUTES = 10 };
    struct login_limit *limit = login_limit_new(PER_MINUTE);
    char name[24];
    int guesses = 0;
    for (int now_ms = 0; now_ms < MINUTES * MINUTE_MS; now_ms += 50) {
        snprintf(name, sizeof name, "u%d", now_ms);
        guesses += guess(limit, "10.0.0.1", name, now_ms);
    }
    EXPECT(guesses >= MINUTES * PER_MINUTE);
    EXPECT(guesses <= PER_MINUTE + MINUTES * (PER_MINUTE + LOGIN_NAMES_MAX));
    login_limit_free(limit);
}

TEST(login_limit, counts_ipv6_by_its_network_and_mapped_addresses_as_ipv4)
{
    struct login_limit *limit = login_limit_new(1);
    EXPECT(guess(limit, "fd00:0:0:1::1", "u", 0));
    EXPECT(!guess(limit, "fd00:0:0:1:ffff::2", "u", 0));
    EXPECT(guess(limit, "fd00:0:0:2::1", "u", 0));
    EXPECT(guess(limit, "::ffff:10.0.0.1", "u", 0));
    EXPECT(!guess(limit, "10.0.0.1", "u", 0));
    EXPECT(guess(limit, "::ffff:10.0.0.2", "u", 0));
    login_limit_free(limit);
}

TEST(login_limit, forgets_the_oldest_address_and_connection_when_full)
{
    struct login_limit *limit = login_limit_new(1);
    struct addr source = {0};
    for (uint32_t i = 0; i <= LOGIN_ADDRESSES_MAX; i++) {
        put_be32(source.ip, i);
        login_limit_note_failure(limit, &source, SLICE("u"), 0);
    }
    EXPECT(!guess(limit, "0.0.0.1", "u", 0));
    EXPECT(guess(limit, "0.0.0.0", "u", 0));
    for (uint64_t id = 1; id <= LOGIN_CONNECTIONS_MAX; id++)
        login_limit_add_proof(limit, id, 7);
    EXPECT(login_limit_has_proof(limit, 1, 7));
    login_limit_add_proof(limit, LOGIN_CONNECTIONS_MAX + 1, 7);
    EXPECT(login_limit_has_proof(limit, 1, 7) && !login_limit_has_proof(limit, 2, 7));
    login_limit_add_proof(limit, 0, 7);
    EXPECT(!login_limit_has_proof(limit, 0, 7));
    login_limit_free(limit);
}
