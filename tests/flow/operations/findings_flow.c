/* `doctor`, `why` and the lists show the same findings, the worst first, and fit a terminal. */
#include "codec/body/body_heartbeat.h"
#include "flow/operations/advice_kit.h"
#include "flow/operations/outcome_kit.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum { COLUMNS = 80, SCREEN_LINES = 24 };

/* Runs a command on a terminal, and returns the number of lines. None may be too long. */
static size_t show(struct team *t, const char *line, enum admin_status status, const char *part)
{
    t->width = COLUMNS;
    t->keeps_spaces = true;
    team_admin(t, line, status, part);
    t->width = 0;
    t->keeps_spaces = false;
    size_t lines = 0;
    for (const char *at = t->output; *at; lines++) {
        size_t length = strcspn(at, "\n");
        if (length > COLUMNS) fail_msg("line %zu is too long:\n%s", lines + 1, t->output);
        at += length + (at[length] != 0);
    }
    if (getenv("SHOW_SCREENS")) printf("$ %s\n%s", line, t->output);
    return lines;
}

static void expect_start(const struct team *t, const char *start)
{
    if (strncmp(t->output, start, strlen(start)) != 0)
        fail_msg("it does not start with \"%s\":\n%s", start, t->output);
}

static size_t count_in(const char *text, const char *part)
{
    size_t count = 0;
    for (const char *at = text; (at = strstr(at, part)); at++)
        count++;
    return count;
}

static size_t count_words(const char *text)
{
    size_t count = 0;
    for (const char *at = text; *(at += strspn(at, " \n")); at += strcspn(at, " \n"))
        count++;
    return count;
}

/* Expects each of the parts, of which the last is NULL, after the one before it. */
static void expect_in_order(const struct team *t, const char *const *parts)
{
    for (const char *at = t->output; at && *parts; parts++) {
        at = strstr(at, *parts);
        if (!at) fail_msg("\"%s\" is missing or too early in:\n%s", *parts, t->output);
    }
}

static void join(struct team *t, const char *tags)
{
    kit_join(t, 0, tags);
    t->members[0].queues = "{{\"brokerName\":\"broker-a\",\"queueId\":0,\"topic\":\"T\"}:{}}";
}

/* Group G consumes 10 messages of T, and fails so many of them. */
static struct team *start_consuming(int failures)
{
    struct team *t = team_start(1, 1, NULL);
    kit_send(t, "m", 10);
    join(t, "*");
    kit_commit(t, 0, 0);
    kit_pull(t, 0, 0, 0);
    for (int i = 0; i < failures; i++)
        kit_send_back(t, 0, i, 9);
    kit_commit(t, 0, 10);
    sim_run_for(t->world->sim, 21000);
    return t;
}

/* `label` is the state as a terminal shows it beside a finding. */
static void expect_everywhere(struct team *t, const char *state, const char *cause,
                              const char *label)
{
    static const char *const views[] = {"doctor", "why group G", "why queue G T 0",
                                        "group describe G", "group list"};
    for (size_t i = 0; i < sizeof views / sizeof *views; i++) {
        inspect_run(t, views[i]);
        const char *first = strstr(t->output, "\"findings\":[{");
        const char *found = strstr(
            t->output,
            inspect_text(
                t, "\"state\":\"%s\",\"subjectKind\":\"group\",\"subject\":\"G\",\"cause\":\"%s\"",
                state, cause));
        if (!first || !found || found > strchr(first, '}')) fail_msg("%s: %s", views[i], t->output);
        if (!strncmp(views[i], "group", 5))
            EXPECT(strstr(t->output, inspect_text(t, "\"state\":\"%s\"", state)) < first);
    }
    show(t, "doctor", ADMIN_FINE, label);
    show(t, "why group G", ADMIN_FINE, label);
    show(t, "group list", ADMIN_FINE, "why group G");
    show(t, "group describe G", ADMIN_FINE, "why group G");
    expect_start(t, label);
}

TEST(findings, every_view_has_the_finding_of_a_wrong_tag)
{
    struct team *t = team_start(1, 1, NULL);
    kit_send(t, "m", 3);
    join(t, "wrong");
    kit_commit(t, 0, 0);
    kit_pull(t, 0, 0, 0);
    kit_commit(t, 0, 3);
    sim_run_for(t->world->sim, 21000);
    expect_everywhere(t, "gets_nothing", "filter_matches_nothing", "gets nothing");
    team_stop(t);
}

TEST(findings, every_view_has_the_finding_of_a_stuck_group)
{
    struct team *t = team_start(1, 1, NULL);
    kit_send(t, "m", 10);
    join(t, "*");
    kit_commit(t, 0, 0);
    kit_pull(t, 0, 0, 0);
    t->members[0].queues =
        "{{\"brokerName\":\"broker-a\",\"queueId\":0,\"topic\":\"T\"}:"
        "{\"cachedMsgCount\":1,\"cachedMsgMinOffset\":0,\"cachedMsgMaxOffset\":0}}";
    for (int i = 0; i < 12; i++) {
        kit_send(t, "m", 1);
        kit_pull(t, 0, 0, 10 + i);
        team_heartbeat(t, 0);
        sim_run_for(t->world->sim, 10000);
    }
    expect_everywhere(t, "stalled", "slow_message", "STALLED");
    team_stop(t);
}

TEST(findings, every_view_has_the_finding_of_a_failing_group)
{
    struct team *t = start_consuming(10);
    expect_everywhere(t, "failing", "consumers_failing", "FAILING");
    show(t, "why queue G T 0", ADMIN_FINE, "FAILING");
    team_admin(t, "doctor", ADMIN_FINE, "The worst, in group G: the consumers of topic T fail");
    team_admin(t, "doctor --strict --json", ADMIN_FAILED, "\"healthy\":true");
    team_admin(t, "group list", ADMIN_FINE, "tps diffTotal lag lagMs\n");
    team_admin(t, "group list --diagnose 0 --json", ADMIN_FINE, "\"state\":\"unchecked\"");
    team_stop(t);
}

TEST(findings, no_view_has_a_trouble_for_the_healthy_twin)
{
    struct team *t = start_consuming(0);
    show(t, "doctor --strict", ADMIN_FINE, "No trouble found.");
    advice_expect_gone(t, "would be accepted");
    show(t, "doctor --all", ADMIN_FINE, "sends, broker-a: a valid message would be accepted");
    show(t, "why group G", ADMIN_FINE, "");
    advice_expect_gone(t, "FAILING");
    team_admin(t, "group list --json", ADMIN_FINE, "\"state\":\"ok\"}],\"findings\":[]");
    team_admin(t, "topic list --json", ADMIN_FINE, "\"state\":\"ok\"}],\"findings\":[]");
    team_admin(t, "group describe G --json", ADMIN_FINE, "\"state\":\"ok\",\"findings\":[]");
    team_admin(t, "topic describe T --json", ADMIN_FINE, "\"state\":\"ok\",\"findings\":[]");
    team_leave(t, 0);
    sim_run_for(t->world->sim, 1000);
    team_admin(t, "group list --json", ADMIN_FINE, "\"state\":\"offline\"}],\"findings\":[]");
    team_stop(t);
}

TEST(findings, doctor_fits_four_troubles_on_a_screen_and_ends_with_the_verdict)
{
    struct team *t = start_consuming(10);
    inspect_run(t, "topic create payments-closed --perm R");
    inspect_run(t, "topic create invoices-unread --perm W");
    inspect_run(t, "group create billing");
    inspect_run(t, "group reset-offset billing T --to beginning --yes");
    EXPECT(show(t, "doctor", ADMIN_FINE, "2 groups and 2 topics are affected.") < SCREEN_LINES);
    team_expect(t, "skylark admin why group billing\n");
    EXPECT(strstr(t->output, "FAILING") < strstr(t->output, "advice"));
    advice_expect_gone(t, "healthy");
    advice_expect_gone(t, "\033");
    show(t, "doctor --all", ADMIN_FINE, "authenticationEnabled=true");
    show(t, "topic describe payments-closed", ADMIN_FINE, "why send payments-closed");
    expect_start(t, "REFUSED: not writable");
    show(t, "topic list", ADMIN_FINE, "refused");
    team_admin(t, "topic describe payments-closed --json", ADMIN_FINE, "\"state\":\"refused\"");
    team_stop(t);
}

TEST(findings, doctor_shortens_four_long_troubles_to_a_screen)
{
    struct team *t = start_consuming(10);
    for (int i = 0; i < 10; i++) {
        for (int group = 0; group < 3; group++) {
            struct pull_header pull = {.topic = SLICE("a-topic-that-nobody-has-created"),
                                       .consumer_group =
                                           slice_text(inspect_text(t, "billing-%d", group)),
                                       .max_msg_nums = 1};
            answer_free(caller_call(t->world->brokers[0].caller, REQUEST_PULL_MESSAGE, &pull_kind,
                                    &pull, SLICE("")));
        }
        sim_run_for(t->world->sim, 3000);
    }
    EXPECT(show(t, "doctor", ADMIN_FINE, "4 groups are affected.") < SCREEN_LINES);
    EXPECT_EQ(count_in(t->output, "  skylark admin why group "), 4);
    EXPECT(show(t, "doctor --all", ADMIN_FINE, "topic create a-topic-that-nobody") > SCREEN_LINES);
    team_stop(t);
}

TEST(findings, why_has_the_command_on_its_own_line_and_facts_and_hints_only_on_request)
{
    struct team *t = team_start(2, 1, NULL);
    show(t, "why send T", ADMIN_FINE, "");
    advice_expect_gone(t, "maxMessageSize ");
    advice_expect_gone(t, "ifBadBody");
    team_admin(t, "why send T", ADMIN_FINE, "\nmaxMessageSize ");
    advice_expect_gone(t, "ifBadBody");
    team_admin(t, "why send T --all", ADMIN_FINE, "ifBadBody");
    team_admin(t, "why send T --json", ADMIN_FINE, "\"ifBadBody\":");
    inspect_run(t, "topic update T --perm R --yes");
    show(t, "why send T", ADMIN_FINE, "  skylark admin topic update T --perm RW\n");
    expect_start(t, "REFUSED  topic T is not writable");
    EXPECT_EQ(count_in(t->output, "is not writable"), 1);
    team_expect(t, "also on broker-b)");
    team_admin(t, "why send T --json", ADMIN_FINE,
               "\"command\":\"skylark admin topic update T --perm RW\"");
    team_admin(t, "why send T --all", ADMIN_FINE, "");
    advice_expect_gone(t, "ifBadBody");
    team_stop(t);
}

TEST(findings, why_send_names_the_similar_topic_while_a_misspelled_one_gets_messages)
{
    struct team *t = team_start(1, 1, NULL);
    inspect_run(t, "topic create Greetings");
    inspect_run(t, "topic create Greeting");
    inspect_run(t, "message send Greeting hello");
    show(t, "why send Greeting", ADMIN_FINE, "namespace: Greetings");
    inspect_run(t, "group create G");
    inspect_run(t, "group reset-offset G Greeting --to beginning --yes");
    team_admin(t, "why send Greeting", ADMIN_FINE, "messages are arriving");
    advice_expect_gone(t, "Greetings");
    team_stop(t);
}

TEST(findings, why_send_explains_the_misspelled_topic_of_the_readme_in_under_80_words)
{
    struct team *t = team_start(1, 1, NULL);
    inspect_run(t, "topic create Greetings");
    inspect_run(t, "message send Greetings hello");
    show(t, "why send Greeting", ADMIN_FINE, "\nnote  topics that differ only in spelling");
    expect_start(t, "note  topic Greeting does not exist on this broker\n");
    EXPECT(count_words(t->output) < 80);
    team_admin(t, "why send Greeting", ADMIN_FINE, "namespace: Greetings (gets messages)");
    EXPECT(count_words(t->output) < 80);
    team_admin(t, "why send Greeting --json", ADMIN_FINE, "\"ifNoRoute\":");
    expect_in_order(t, (const char *[]){"\"findings\":", "\"cause\":\"topic_not_created\"",
                                        "\"command\":\"skylark admin topic create Greeting\"",
                                        "\"cause\":\"similar_topics\"", NULL});
    team_stop(t);
}

TEST(findings, why_send_puts_the_facts_of_all_brokers_before_any_guess)
{
    struct team *t = team_start(2, 1, NULL);
    inspect_run(t, "topic create Orders");
    inspect_run(t, "topic create orders -b 10.0.0.3:10911");
    show(t, "why send Orders", ADMIN_FINE, "");
    expect_in_order(t, (const char *[]){"note  a valid message would be accepted",
                                        "\nnote  no remoting producer is connected",
                                        "\nnote  topics that differ", "\nnote  if a producer's",
                                        NULL});
    team_stop(t);
}

TEST(findings, why_leads_with_the_broker_that_has_the_trouble)
{
    struct team *t = team_start(2, 1, NULL);
    inspect_run(t, "topic update T --perm R -b 10.0.0.3:10911 --yes");
    team_admin(t, "why send T", ADMIN_FINE, "");
    expect_start(t, "topic T is not writable");
    inspect_run(t, "group create H -b 10.0.0.3:10911");
    inspect_run(t, "group update H --consumeEnable false -b 10.0.0.3:10911 --yes");
    show(t, "why group H", ADMIN_FINE, "group update H --consumeEnable true\n");
    expect_start(t, "REFUSED");
    advice_expect_gone(t, "not known");
    team_admin(t, "why group H", ADMIN_FINE, "");
    EXPECT(strstr(t->output, "consumeEnable") < strchr(t->output, '\n'));
    team_stop(t);
}

/* Pastes each command on the last screen into sh, in an empty directory, which must stay empty.
 * Returns the arguments that `skylark` got, each in brackets, after anything that sh has printed.
 */
static const char *paste_commands(struct team *t)
{
    char directory[] = "/tmp/skylark-paste-XXXXXX", printed[1024] = "";
    EXPECT(mkdtemp(directory));
    const char *script =
        inspect_text(t, "exec 2>&1; cd %s; skylark() { printf '[%%s]' \"$@\"; }", directory);
    for (const char *at = t->output; (at = strstr(at, "  skylark ")); at++)
        script = inspect_text(t, "%s\n%.*s", script, (int)strcspn(at, "\n"), at);
    FILE *shell = popen(script, "r"); // NOLINT(cert-env33-c): the shell is the judge here.
    EXPECT(shell);
    EXPECT(fread(printed, 1, sizeof printed - 1, shell) < sizeof printed - 1);
    if (pclose(shell) || rmdir(directory))
        fail_msg("%s\nhas failed or made a file: %s", script, printed);
    return inspect_text(t, "%s", printed);
}

TEST(findings, a_pasted_command_gets_a_name_with_a_bar_as_one_word)
{
    static const char *const views[] = {"doctor", "why send a|b"};
    struct team *t = team_start(1, 1, NULL);
    inspect_run(t, "topic create a|b --perm R");
    for (size_t i = 0; i < sizeof views / sizeof *views; i++) {
        show(t, views[i], ADMIN_FINE, "REFUSED");
        EXPECT_TEXT(slice_text(paste_commands(t)), "[admin][topic][update][a|b][--perm][RW]");
    }
    team_stop(t);
}

TEST(findings, an_illegal_name_is_neither_run_nor_advised_to_be_created)
{
    static const char *const views[] = {"doctor", "doctor --all", "why group G"};
    struct team *t = team_start(1, 1, NULL);
    team_join(t, 0,
              (struct consumer){.topic = "t$(touch marker)",
                                .tags = "*",
                                .model = MODEL_CLUSTERING,
                                .properties = "{}"});
    struct pull_header pull = {
        .topic = SLICE("t$(touch marker)"), .consumer_group = SLICE("G"), .max_msg_nums = 1};
    for (int i = 0; i < 10; i++) {
        answer_free(caller_call(t->members[0].links[0], REQUEST_PULL_MESSAGE, &pull_kind, &pull,
                                SLICE("")));
        sim_run_for(t->world->sim, 3000);
    }
    for (size_t i = 0; i < sizeof views / sizeof *views; i++) {
        show(t, views[i], ADMIN_FINE, "marker)");
        advice_expect_gone(t, "topic create");
        paste_commands(t);
    }
    team_stop(t);
}

TEST(findings, a_consumer_with_a_dead_connection_counts_once)
{
    struct team *t = start_consuming(0);
    struct caller *dead = t->members[0].links[0];
    t->members[0].links[0] = NULL;
    team_connect(t, 0, 0);
    team_admin(t, "group list --json", ADMIN_FINE, "\"group\":\"G\",\"count\":1,");
    caller_close(dead);
    team_stop(t);
}

TEST(findings, a_group_whose_name_is_too_long_is_not_advised_to_be_created)
{
    struct team *t = team_start(1, 1, NULL);
    const char *name = inspect_text(t, "%0121d", 7);
    struct pull_header pull = {
        .topic = SLICE("T"), .consumer_group = slice_text(name), .max_msg_nums = 1};
    for (int i = 0; i < 10; i++) {
        answer_free(caller_call(t->world->brokers[0].caller, REQUEST_PULL_MESSAGE, &pull_kind,
                                &pull, SLICE("")));
        sim_run_for(t->world->sim, 3000);
    }
    team_admin(t, "doctor", ADMIN_FINE, "longer than 120 bytes");
    advice_expect_gone(t, "group create");
    team_stop(t);
}

TEST(findings, a_list_has_at_most_200_findings_and_diagnoses)
{
    struct team *t = team_start(1, 1, NULL);
    for (int i = 0; i < 201; i++) {
        inspect_run(t, inspect_text(t, "topic create open-%d --queues 1", i));
        inspect_run(t, inspect_text(t, "topic create closed-%d --queues 1 --perm R", i));
    }
    inspect_run(t, "topic list");
    EXPECT_EQ(count_in(t->output, "\"severity\":"), 200);
    EXPECT_EQ(count_in(t->output, "\"state\":\"ok\""), 200);
    EXPECT_EQ(count_in(t->output, "\"state\":\"unchecked\""), 2);
    team_stop(t);
}
