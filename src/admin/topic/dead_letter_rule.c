/* After a change of a dead-letter topic's retention, saves the rule in the group too, so that it
 * holds on the brokers that have no such topic yet (broker/retention/dead_letters.h). */
#include "admin/topic/topic.h"

#include "codec/body/body_group_config.h"
#include "meta/attributes.h"
#include "meta/names.h"
#include "meta/retention.h"

struct group_rule {
    struct slice group;
    BEAN_LIST(struct pair) edits;
    job_phase *next;
    void *state;
};

static void warn(struct job *j, const struct reply *r, struct slice why)
{
    outcome_text(&j->outcome, SLICE("warning"),
                 job_text(j,
                          "the rule holds only where this topic exists now, because %.*s did not "
                          "save it in the group: %.*s",
                          SLICE_ARG(r->broker.name), SLICE_ARG(why)));
}

static void on_saved(struct job *j)
{
    const struct group_rule *rule = j->state;
    for (size_t i = 0; i < j->replies.list.count; i++) {
        const struct reply *r = j->replies.list.items[i];
        if (r->code) warn(j, r, r->text);
    }
    j->state = rule->state;
    rule->next(j);
}

static void save_on(struct job *j, const struct reply *r)
{
    const struct group_rule *rule = j->state;
    struct group_config group;
    if (r->code) warn(j, r, r->text);
    if (r->code || !job_read(j, r, &group_config_bean, &group)) return;
    group.attributes.items = rule->edits.items;
    group.attributes.count = rule->edits.count;
    struct request update = {REQUEST_UPDATE_AND_CREATE_SUBSCRIPTIONGROUP,
                             .body = job_encode(j, &group_config_bean, &group)};
    rollout_ask(j, &r->broker, &update, NULL);
}

static void on_groups(struct job *j)
{
    for (size_t i = 0; i < j->replies.list.count; i++)
        save_on(j, j->replies.list.items[i]);
    rollout_wait(j, on_saved);
}

/* This creates the group where a consumer could, since dead letters may follow there. */
static void ask_groups(struct job *j)
{
    struct get_group_config_header *h = job_take(j, sizeof *h);
    h->group = ((const struct group_rule *)j->state)->group;
    struct request r = {REQUEST_GET_SUBSCRIPTIONGROUP_CONFIG, &get_group_config_kind, h};
    job_ask_all(j, &r, on_groups);
}

/* Removing a key that the group lacks would be refused, so it gets its default instead. */
static void add_edit(struct job *j, struct group_rule *rule, struct pair edit)
{
    struct slice key = slice_skip(edit.key, 1);
    if (!slice_starts(key, SLICE("reserve."))) return;
    if (edit.key.p[0] == '-')
        edit.value = slice_eq(key, SLICE(ATTRIBUTE_UNTIL_CONSUMED)) ? SLICE("false") : SLICE("-1");
    edit.key = job_text(j, "+" DEAD_LETTER_PREFIX "%.*s", SLICE_ARG(key));
    struct pair *slot =
        arena_list_add(job_arena(j), (void **)&rule->edits.items, &rule->edits.count, sizeof *slot);
    if (slot) *slot = edit;
}

void topic_share_dead_letter_rule(struct job *j, struct slice topic, struct slice edits,
                                  job_phase *next)
{
    struct group_rule *rule = job_take(j, sizeof *rule);
    struct attributes parsed = {0};
    *rule = (struct group_rule){topic_name_group(topic), .next = next, .state = j->state};
    if (topic_name_is_dead_letter(topic))
        err_drop(attribute_edits_parse(edits, job_arena(j), &parsed), "a broker took this text");
    for (size_t i = 0; i < parsed.pairs.count; i++)
        add_edit(j, rule, parsed.pairs.items[i]);
    bool is_local = rule->edits.count && !j->brokers.list.items[0].broker.name.p;
    if (is_local)
        outcome_text(&j->outcome, SLICE("warning"),
                     SLICE("the rule holds only on this broker; repeat the command without -b, so "
                           "that it holds wherever the group's dead letters go"));
    if (is_local || !rule->edits.count) {
        next(j);
        return;
    }
    j->state = rule;
    admin_renew_deadline(j->admin);
    rollout_find_writers(j, ask_groups);
}
