/* Queries by key in a tier that is too large to search before the deadline. */
#include "flow/consuming/group_kit.h"
#include "flow/storage/tier_kit.h"

#include <stdio.h>
#include <stdlib.h>

#define FIND "message find T --json --broker 10.0.0.1:10911 --key "
#define RESUME "the end timestamp "

enum { SEGMENTS = 60, REQUEST_MS = 600 };

/* The key "both" has the oldest message, the newest of the tier, and a local one. */
static struct flow *start_with_history(void)
{
    static const char *const settings[] = {TIER_SETTINGS, NULL};
    tiered_begin();
    struct flow *f = flow_start(settings);
    flow_make_topic(f, "T", 1);
    flow_send(f, "T", 0, "KEYS=both old;UNIQ_KEY=OLDEST", "x");
    for (int i = 1; i <= SEGMENTS; i++) {
        flow_send(f, "T", 0, i < SEGMENTS ? "KEYS=other" : "KEYS=both;UNIQ_KEY=TIERED", "x");
        tiered_push_out(f);
    }
    flow_send(f, "T", 0, "KEYS=both;UNIQ_KEY=LOCAL", "x");
    tiered_link.delay_ms = REQUEST_MS;
    return f;
}

static void continue_to_the_end(struct flow *f, struct team *t)
{
    int rounds = 0;
    for (const char *hint; (hint = strstr(t->output, RESUME));) {
        char line[160];
        snprintf(line, sizeof line, FIND "old --endTimestamp %lld",
                 strtoll(hint + strlen(RESUME), NULL, 10));
        flow_restart(f); /* The cache must not be what makes the progress. */
        team_run(t, line);
        EXPECT(++rounds < 10);
    }
}

TEST(tier_query, returns_the_newest_in_time_and_says_where_to_go_on)
{
    struct flow *f = start_with_history();
    struct grpc_world world = {.sim = f->sim, .client_loop = f->client_loop};
    struct team t = {.world = &world};
    team_admin(&t, FIND "both", ADMIN_FAILED, "incomplete: ");
    team_expect(&t, "LOCAL");
    team_expect(&t, "TIERED");
    EXPECT(!strstr(t.output, "OLDEST"));

    flow_restart(f);
    team_admin(&t, "message browse T --json --broker 10.0.0.1:10911 --key both", ADMIN_FAILED,
               "incomplete: ");
    team_expect(&t, "TIERED");

    flow_restart(f);
    team_admin(&t, "queryMsgByUniqueKey -t T -i OLDEST --broker 10.0.0.1:10911", ADMIN_FAILED,
               RESUME);
    EXPECT(!strstr(t.output, "not found"));

    flow_restart(f);
    team_admin(&t, FIND "old", ADMIN_FAILED, RESUME);
    continue_to_the_end(f, &t);
    team_expect(&t, "OLDEST");

    tiered_link.is_down = true;
    flow_restart(f);
    team_admin(&t, FIND "both --maxNum 1", ADMIN_FINE, "LOCAL");
    team_admin(&t, FIND "both", ADMIN_FAILED, "LOCAL");
    team_expect(&t, "incomplete: ");
    free(t.output);
    flow_stop(f);
    tiered_end();
}
