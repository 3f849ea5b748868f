#include "admin/group/replacement.h"

#include "admin/loss/loss.h"
#include "base/map.h"
#include "codec/body/body_classes.h"
#include "meta/group_losses.h"

/* --- Comparing --- */

static struct slice encode_policy(struct job *j, const struct group_config *group)
{
    return job_encode(j, &group_config_bean, &(struct group_config){.retry = group->retry});
}

/* Names the settings that return to their defaults because the command does not repeat them. */
static void add_resets(struct job *j, const struct group_config *now,
                       const struct group_config *wanted)
{
    const struct {
        const char *option;
        bool differs;
    } settings[] = {
        {"consumeEnable", now->consume_enable != wanted->consume_enable},
        {"retryMaxTimes", now->retry_max_times != wanted->retry_max_times},
        {"retryQueueNums", now->retry_queues != wanted->retry_queues},
        {"groupRetryPolicy", !slice_eq(encode_policy(j, now), encode_policy(j, wanted))},
        {"brokerId", now->broker_id != wanted->broker_id},
        {"whichBrokerWhenConsumeSlowly", now->slow_broker_id != wanted->slow_broker_id},
        {"notifyConsumerIdsChanged", now->notify_ids_changed != wanted->notify_ids_changed},
    };
    for (size_t i = 0; i < sizeof settings / sizeof *settings; i++) {
        if (!settings[i].differs || param_has(j->params, settings[i].option)) continue;
        loss_add(j, "setting", now->name,
                 job_text(j, "group %.*s loses its own %s, which 'group update' would keep",
                          SLICE_ARG(now->name), settings[i].option));
    }
}

/* The attributes of `wanted` are edits. */
static bool ends_attribute(const struct group_config *now, const struct group_config *wanted,
                           struct slice key, struct slice value)
{
    if (!slice_eq(group_config_attribute(now, key), value)) return false;
    for (size_t i = 0; i < wanted->attributes.count; i++) {
        const struct pair *edit = &wanted->attributes.items[i];
        if (edit->key.n && slice_eq(slice_skip(edit->key, 1), key))
            return !slice_eq(edit->value, value);
    }
    return false;
}

static void add_classes(struct job *j, const struct group_config *now,
                        const struct group_config *wanted)
{
    if (group_config_attribute(wanted, SLICE("lite.bind.topic")).n)
        loss_add_change(j, (struct loss_change){.class_group = now->name});
    if (ends_attribute(now, wanted, SLICE(CONSISTENCY_ATTRIBUTE), SLICE("isolate")))
        loss_add(j, "setting", now->name,
                 job_text(j,
                          "group %.*s loses its mode isolate as soon as no subscription class "
                          "needs it; a message then reaches at most one of its subscriptions",
                          SLICE_ARG(now->name)));
    if (!ends_attribute(now, wanted, SLICE(HEIR_ATTRIBUTE), SLICE("oldest"))) return;
    loss_add_change(j, (struct loss_change){.class_group = now->name, .removes_heir = true});
    loss_add(j, "setting", now->name,
             job_text(j,
                      "group %.*s loses its heir, so the messages of a subscription class "
                      "without consumers expire with that class",
                      SLICE_ARG(now->name)));
}

void group_add_losses(struct job *j, const struct group_config *now,
                      const struct group_config *wanted)
{
    struct group_losses lost = group_losses_between(now, wanted);
    for (size_t i = 0; i < lost.count; i++)
        loss_add(j, lost.items[i].kind, now->name,
                 job_text(j, "group %.*s loses %s", SLICE_ARG(now->name), lost.items[i].text));
    add_classes(j, now, wanted);
    loss_add_dead_letters(j, wanted);
    if (!param_has(j->params, "filename")) add_resets(j, now, wanted);
}

/* --- Reading the groups --- */

struct replacement {
    const struct group_config *wanted;
    size_t count;
    void *state;
    job_phase *next;
};

static void add_unknown(struct job *j, const struct reply *r, struct slice why)
{
    const struct replacement *all = j->state;
    loss_add(
        j, "order", all->wanted->name,
        job_text(j,
                 "whether group %.*s%s loses its order or a right could not be checked: %.*s: %.*s",
                 SLICE_ARG(all->wanted->name), all->count > 1 ? " or another" : "",
                 SLICE_ARG(r->broker.address), SLICE_ARG(why)));
}

/* The tag of the reply is the bean of its body. */
static void compare_reply(struct job *j, const struct reply *r, const struct map *wanted)
{
    struct group_config one;
    struct group_table table = {.groups = {&one, 1}};
    err_t e = bean_decode(r->tag, r->body, job_arena(j), "groups",
                          r->tag == &group_table_bean ? (void *)&table : &one);
    if (e) add_unknown(j, r, slice_text(err_text(e)));
    for (size_t i = 0; !e && i < table.groups.count; i++) {
        const struct group_config *now = &table.groups.items[i], *next = map_get(wanted, now->name);
        if (next) group_add_losses(j, now, next);
    }
    err_free(e);
}

static void take_settings(struct job *j)
{
    const struct replacement *all = j->state;
    struct map wanted = MAP_EMPTY;
    for (size_t i = 0; i < all->count; i++) {
        if (all->wanted[i].name.n) map_put(&wanted, all->wanted[i].name, (void *)&all->wanted[i]);
    }
    for (size_t i = 0; i < j->replies.list.count; i++) {
        const struct reply *r = j->replies.list.items[i];
        if (r->code)
            add_unknown(j, r, r->text);
        else
            compare_reply(j, r, &wanted);
    }
    map_done(&wanted);
    for (size_t i = 0; i < all->count; i++)
        loss_add_dead_letters(j, &all->wanted[i]); /* A new group can have too small a limit. */
    j->state = all->state;
    loss_check(j, all->next);
}

static void ask_table(struct job *j, const struct admin_broker *broker)
{
    struct request request = {REQUEST_GET_ALL_SUBSCRIPTIONGROUP_CONFIG,
                              .timeout_ms = job_probe_timeout_ms(j)};
    job_ask(j, broker, &request, &group_table_bean);
}

/* GET_SUBSCRIPTIONGROUP_CONFIG creates a missing group, so only brokers that have it get that. */
static void ask_settings(struct job *j)
{
    struct get_group_config_header *h = job_take(j, sizeof *h);
    struct request request = {REQUEST_GET_SUBSCRIPTIONGROUP_CONFIG, &get_group_config_kind, h,
                              .timeout_ms = job_probe_timeout_ms(j)};
    h->group = ((const struct replacement *)j->state)->wanted->name;
    for (size_t i = 0; i < j->replies.list.count; i++) {
        const struct reply *r = j->replies.list.items[i];
        if (!r->code)
            job_ask(j, &r->broker, &request, &group_config_bean);
        else if (r->silent)
            add_unknown(j, r, r->text);
        else if (r->code != ERR_GROUP_NOT_FOUND)
            ask_table(j, &r->broker);
    }
    job_wait(j, take_settings);
}

void group_check_replacement(struct job *j, const struct group_config *wanted, size_t count,
                             job_phase *next)
{
    struct replacement *all = job_take(j, sizeof *all);
    *all = (struct replacement){wanted, count, j->state, next};
    j->state = all;
    if (count != 1) {
        for (size_t i = 0; count && i < j->brokers.list.count; i++)
            ask_table(j, &j->brokers.list.items[i].broker);
        job_wait(j, take_settings);
        return;
    }
    struct group_queues_header *h = job_take(j, sizeof *h);
    struct request request = {REQUEST_GET_GROUP_QUEUES, &group_queues_kind, h,
                              .timeout_ms = job_probe_timeout_ms(j)};
    h->consumer_group = wanted->name;
    job_ask_all(j, &request, ask_settings);
}
