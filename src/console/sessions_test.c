#include "kit/sim_loop.h"
#include "kit/test.h"

#include "console/sessions.h"

#include <stdio.h>

struct table {
    struct sim *sim;
    struct sessions sessions;
};

struct token {
    char text[SESSION_TOKEN_CHARS + 1];
};

static void table_init(struct table *t)
{
    struct sim_options options = sim_options_default(1);
    t->sim = sim_new(&options);
    sessions_init(&t->sessions, &sim_loop_new(sim_process_new(t->sim, "10.0.0.1"))->tasks);
}

static void table_done(struct table *t)
{
    sessions_done(&t->sessions);
    sim_free(t->sim);
}

static struct token begin(struct table *t, int user)
{
    struct token token;
    struct admin_credentials credentials = {.secret_key = "secret"};
    snprintf(credentials.access_key, sizeof credentials.access_key, "user-%d", user);
    memcpy(token.text, sessions_begin(&t->sessions, &credentials)->token, sizeof token.text);
    return token;
}

static bool use(struct table *t, struct token token)
{
    return sessions_find(&t->sessions, slice_text(token.text));
}

TEST(sessions, only_the_whole_token_finds_a_session)
{
    struct table t;
    table_init(&t);
    struct token token = begin(&t, 0);
    EXPECT(use(&t, token));
    token.text[SESSION_TOKEN_CHARS - 1] ^= 1;
    EXPECT(!use(&t, token));
    token.text[SESSION_TOKEN_CHARS - 1] = 0;
    EXPECT(!use(&t, token) && !use(&t, (struct token){""}));
    table_done(&t);
}

TEST(sessions, end_when_idle_and_at_the_end_of_their_lifetime)
{
    struct table t;
    table_init(&t);
    struct token idle = begin(&t, 0), busy = begin(&t, 0);
    for (int step = 1; step < SESSION_LIFETIME_MS / (SESSION_IDLE_MS / 2); step++) {
        sim_run_for(t.sim, SESSION_IDLE_MS / 2);
        EXPECT(use(&t, busy));
        if (step == 3) EXPECT(t.sessions.count == 1 && !use(&t, idle));
    }
    sim_run_for(t.sim, SESSION_IDLE_MS / 2 + 1000);
    EXPECT(!use(&t, busy));
    table_done(&t);
}

TEST(sessions, one_user_cannot_push_out_the_others)
{
    struct table t;
    table_init(&t);
    struct token other = begin(&t, 0), first = begin(&t, 1);
    for (int i = 0; i < SESSIONS_MAX; i++) {
        begin(&t, 1);
    }
    EXPECT(use(&t, other) && !use(&t, first));
    EXPECT_EQ(t.sessions.count, 1 + SESSIONS_PER_USER);
    for (int user = 2; user < SESSIONS_MAX; user++) {
        begin(&t, user);
    }
    EXPECT(t.sessions.count == SESSIONS_MAX && use(&t, other));
    table_done(&t);
}
