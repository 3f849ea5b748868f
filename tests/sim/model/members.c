/* members.c: groups with several consumers, with gRPC consumers, and with changing kinds. */
#include "broker/classes/classes_state.h"
#include "sim/model/consumers.h"

#include <stdio.h>
#include <stdlib.h>

enum { SHARED_READERS = PLAIN_POP + 1, EXTRA_MEMBERS = 2 * SHARED_READERS, ROLLOUT_MS = 2000 };
enum { EXCLUDED_MS = 8000, SILENT_AFTER_MS = 37000, BACK_AFTER_MS = 11000, LINE_BYTES = 256 };

/* --- further members of the shared groups --- */

struct extra_members {
    struct consumer *each[EXTRA_MEMBERS];
};

/* A queue that changes its owner is read again from the last commit. */
static void add_members(struct model *m, void *state)
{
    struct extra_members *all = state;
    struct sim_process *usual = m->client_process;
    m->member_process = sim_process_new(m->sim, CLIENT_IP);
    m->history.readers[PLAIN_PULL].may_repeat = true;
    for (int i = 0; i < EXTRA_MEMBERS; i++) {
        int reader = i % SHARED_READERS;
        struct consumer_kind kind = {.is_simple = m->history.readers[reader].pops,
                                     .sends_back = reader == PLAIN_PULL,
                                     .feature = "second-member"};
        m->client_process = kind.is_simple ? usual : m->member_process;
        all->each[i] = consumer_add(m, reader, kind);
        m->client_process = usual;
        consumer_switch(all->each[i], model_draw(m, 2));
    }
}

static void scale_groups(struct model *m, void *state)
{
    struct extra_members *all = state;
    for (int i = 0; i < SHARED_READERS; i++) {
        struct consumer *c = all->each[model_draw(m, EXTRA_MEMBERS)];
        m->busy_until_ms = sim_now_ms(m->sim) + ROLLOUT_MS;
        consumer_switch(c, !consumer_is_on(c));
        model_run_for(m, model_draw(m, ROLLOUT_MS));
    }
}

/* Returns the output of `group describe`, to be freed. */
static char *describe_group(struct model *m, int reader)
{
    char line[LINE_BYTES];
    bool has_succeeded;
    snprintf(line, sizeof line, "group describe %s", m->history.readers[reader].name);
    return command_output(m, line, &has_succeeded);
}

/* Returns the client id of a connected member other than the group's first, to be freed, or NULL.
 */
static char *find_extra_member(struct model *m, int reader)
{
    char first[LINE_BYTES], *found = NULL, *text = describe_group(m, reader);
    snprintf(first, sizeof first, CLIENT_IP "@%s-%d", m->history.readers[reader].name, reader + 1);
    for (char *rest = text; rest && !found;) {
        const char *word = strsep(&rest, " \n");
        if (strstr(word, CLIENT_IP "@") == word && strcmp(word, first) != 0)
            found = must_strdup(word);
    }
    free(text);
    return found;
}

static void change_exclusion(struct model *m, const char *verb, int reader, const char *client_id)
{
    char line[LINE_BYTES];
    bool has_succeeded;
    snprintf(line, sizeof line, "group %s %s %s", verb, m->history.readers[reader].name, client_id);
    free(command_output(m, line, &has_succeeded));
    if (has_succeeded) model_count(m, "changed exclusions", 1);
}

/* A fault may keep the member from being let back. The group's first member then does the work. */
static void exclude_member(struct model *m, void *state)
{
    (void)state;
    int reader = model_draw(m, SHARED_READERS);
    char *client_id = find_extra_member(m, reader);
    if (!client_id) return;
    m->busy_until_ms = sim_now_ms(m->sim) + EXCLUDED_MS + ROLLOUT_MS;
    change_exclusion(m, "exclude", reader, client_id);
    model_run_for(m, model_draw(m, EXCLUDED_MS));
    change_exclusion(m, "include", reader, client_id);
    free(client_id);
}

static void expect_silence(struct model *m, bool is_expected)
{
    char *text = describe_group(m, PLAIN_PULL);
    bool is_silent = strstr(text, " silent");
    free(text);
    model_count(m, "silent consumers", is_silent);
    if (!m->has_faults && is_silent != is_expected)
        ledger_fail(m->ledger, "wrong: a consumer is%s silent", is_silent ? "" : " not");
}

/* The freeze may outlast a lock. What a member had taken is consumed by another too. */
static void freeze_members(struct model *m, void *state)
{
    (void)state;
    char *member = find_extra_member(m, PLAIN_PULL);
    if (!member) return;
    free(member);
    int64_t further_ms = model_draw(m, SILENT_AFTER_MS);
    m->history.readers[ORDERED_PULL].may_repeat = true;
    m->busy_until_ms = sim_now_ms(m->sim) + SILENT_AFTER_MS + further_ms + BACK_AFTER_MS;
    sim_process_freeze(m->member_process, true);
    model_run_for(m, SILENT_AFTER_MS);
    expect_silence(m, true);
    model_run_for(m, further_ms);
    sim_process_freeze(m->member_process, false);
    model_run_for(m, BACK_AFTER_MS);
    expect_silence(m, false);
}

const struct workload members_workload = {
    .name = "members",
    .percent = 35,
    .state_bytes = sizeof(struct extra_members),
    .start = add_members,
    .operations = (const struct operation[]){{"scale-groups", scale_groups},
                                             {"exclude-member", exclude_member},
                                             {"freeze-members", freeze_members},
                                             {0}},
    .events = NAMES("changed exclusions", "silent consumers"),
    .features = NAMES("second-member"),
};

/* --- consumers behind the proxy --- */

static void add_grpc_groups(struct model *m, void *state)
{
    static const struct reader_group groups[] = {
        {"plain-grpc", PLAIN_TOPICS, .pops = true},
        {"ordered-grpc", 1 << TOPIC_FIFO, .pops = true, .is_ordered = true},
    };
    (void)state;
    for (size_t i = 0; i < sizeof groups / sizeof *groups; i++) {
        struct consumer_kind kind = {model_draw(m, 2), .uses_grpc = true,
                                     .feature = "grpc-receive"};
        command_run(m, "group create %s --consume-message-orderly %s", groups[i].name,
                    groups[i].is_ordered ? "true" : "false");
        consumer_add(m, history_add_reader(&m->history, &groups[i]), kind);
    }
}

/* The proxy may pop another broker than the client has asked for. A handle names the right one. */
static void check_broker(struct model *m, void *state, struct send *s, int reader,
                         const struct sky_message *message)
{
    const char *handle = sky_message_receipt_handle(message);
    (void)state;
    if (handle && !strstr(handle, sky_message_broker(message)))
        ledger_fail(m->ledger, "wrong: %s takes message %s for one of %s",
                    m->history.readers[reader].name, s->id, sky_message_broker(message));
}

const struct workload grpc_consumers_workload = {
    .name = "grpc-consumers",
    .percent = 30,
    .needs = "stock-grpc",
    .start = add_grpc_groups,
    .on_receive = check_broker,
    .features = NAMES("grpc-receive"),
};

/* --- a group whose application is replaced by one of the other kind --- */

struct changing_group {
    int reader;
    struct consumer *pulling, *popping;
    bool has_changed;
};

static void add_changing_group(struct model *m, void *state)
{
    struct changing_group *g = state;
    struct reader_group group = {"changing", PLAIN_TOPICS, model_draw(m, 2), .may_repeat = true};
    g->reader = history_add_reader(&m->history, &group);
    g->pulling = consumer_add(m, g->reader, (struct consumer_kind){.sends_back = true});
    g->popping = consumer_add(m, g->reader, (struct consumer_kind){.is_simple = true});
    consumer_switch(group.pops ? g->pulling : g->popping, false);
}

static void change_kind(struct model *m, void *state)
{
    struct changing_group *g = state;
    bool *pops = &m->history.readers[g->reader].pops;
    consumer_switch(*pops ? g->popping : g->pulling, false);
    model_run_for(m, model_draw(m, ROLLOUT_MS));
    *pops = !*pops;
    consumer_switch(*pops ? g->popping : g->pulling, true);
    g->has_changed = true;
}

static void note_changed_receipt(struct model *m, void *state, struct send *s, int reader,
                                 const struct sky_message *message)
{
    const struct changing_group *g = state;
    (void)message;
    if (g->has_changed && reader == g->reader) model_use(m, "changed-kind", s);
}

__typeof__(stranded_begin_round) __real_stranded_begin_round, __wrap_stranded_begin_round;

/* Release 0.3.0 left retries where the former consumers had read them. */
void __wrap_stranded_begin_round(struct broker *b)
{
    if (!bug_is_planted("retries-stranded")) __real_stranded_begin_round(b);
}

const struct workload changing_group_workload = {
    .name = "changing-group",
    .percent = 25,
    .state_bytes = sizeof(struct changing_group),
    .start = add_changing_group,
    .on_receive = note_changed_receipt,
    .operations = (const struct operation[]){{"change-kind", change_kind}, {0}},
    .bugs = (const struct planted_bug[]){{"retries-stranded", "mixed", "lost: changing"}, {0}},
    .features = NAMES("changed-kind"),
};
