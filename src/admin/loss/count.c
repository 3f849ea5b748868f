/* Asks the brokers what a job's changes take away. A broker that cannot count is asked for its
 * present rule, so that only a change that keeps less is reported as an unknown loss. */
#include "admin/loss/state.h"

#include "admin/rollout.h"
#include "admin/summary/listing.h"
#include "codec/body/body_classes.h"
#include "codec/body/body_loss.h"
#include "meta/loss_limits.h"
#include "meta/retention.h"

#include <inttypes.h>

enum { CHANGES_AT_ONCE = 32 };

static bool contains(struct slice text, const char *word)
{
    return text.n && memmem(text.p, text.n, word, strlen(word));
}

static bool may_take_messages(const struct loss_change *c)
{
    if (c->pulling_group.p || c->class_group.p || c->cleans_unused_topics) return true;
    if (loss_limits_are_in(c->settings) || loss_limits_are_in(c->unset_keys)) return true;
    if (contains(c->settings, DEFAULT_MODE_KEY) || contains(c->unset_keys, DEFAULT_MODE_KEY))
        return true;
    return c->deletes_topic || c->deleted_group.p || contains(c->attributes, "reserve.") ||
           contains(c->attributes, "cleanup.policy") || contains(c->attributes, "lite.topic.") ||
           retention_is_in_settings(c->settings) || retention_is_in_settings(c->unset_keys);
}

void loss_add_change(struct job *j, struct loss_change change)
{
    struct job_losses *all = losses_of(j);
    bool may_hide = change.sets_read_queues || change.write_queues || change.forbids_reading;
    if (!may_take_messages(&change) && !may_hide) return;
    /* Each writer's copy of the group leads here. */
    for (size_t i = 0; change.class_group.p && i < all->changes.count; i++) {
        const struct loss_change *known = &all->changes.items[i].change;
        if (slice_eq(known->class_group, change.class_group) &&
            known->removes_heir == change.removes_heir &&
            slice_eq(known->broker_name, change.broker_name))
            return;
    }
    struct counted_change *slot = arena_list_add(job_arena(j), (void **)&all->changes.items,
                                                 &all->changes.count, sizeof *slot);
    if (slot) *slot = (struct counted_change){change};
}

/* Returns the edits whose keys have the prefix as a text, without that prefix. */
static struct slice edits_text(struct job *j, const struct pair *edits, size_t count,
                               struct slice prefix)
{
    struct buf text = BUF_EMPTY;
    for (size_t i = 0; i < count; i++) {
        struct slice key = edits[i].key, value = edits[i].value;
        if (!key.n || !slice_starts(slice_skip(key, 1), prefix)) continue;
        buf_printf(&text, "%s%c%.*s", text.n ? "," : "", key.p[0],
                   SLICE_ARG(slice_skip(key, 1 + prefix.n)));
        if (value.n) buf_printf(&text, "=%.*s", SLICE_ARG(value));
    }
    struct slice kept = job_copy(j, buf_slice(&text));
    buf_done(&text);
    return kept;
}

void loss_add_topic(struct job *j, const struct topic_config *edited)
{
    struct loss_change c = {edited->name, .sets_read_queues = true, edited->read_queues,
                            edited->write_queues};
    c.attributes = edits_text(j, edited->attributes.items, edited->attributes.count, SLICE(""));
    c.forbids_reading = !(edited->perm & PERM_READ);
    if (c.topic.n) loss_add_change(j, c);
}

void loss_add_dead_letters(struct job *j, const struct group_config *edited)
{
    struct loss_change c = {job_text(j, "%%DLQ%%%.*s", SLICE_ARG(edited->name))};
    c.attributes = edits_text(j, edited->attributes.items, edited->attributes.count,
                              SLICE(DEAD_LETTER_PREFIX));
    /* Each writer's copy of the group leads here. */
    for (size_t i = 0; i < losses_of(j)->changes.count; i++)
        if (slice_eq(j->losses->changes.items[i].change.topic, c.topic)) return;
    loss_add_change(j, c);
}

static bool applies_to(const struct loss_change *c, const struct admin_broker *broker)
{
    return !c->broker_name.p || !broker->name.p || slice_eq(c->broker_name, broker->name);
}

/* --- Rows --- */

static void add_row(struct job *j, const struct admin_broker *broker, const struct loss_row *row)
{
    struct slice where = broker->name.n ? broker->name : broker->address;
    struct slice count =
        row->messages < 0 ? SLICE("an unknown number of") : job_text(j, "%" PRId64, row->messages);
    struct slice topic = slice_eq(row->topic, LOSS_OTHER_TOPICS)
                             ? SLICE("any topic")
                             : job_text(j, "topic %.*s", SLICE_ARG(row->topic));
    struct slice text = job_text(j, "%.*s stored message%s of %.*s on %.*s", SLICE_ARG(count),
                                 row->messages == 1 ? "" : "s", SLICE_ARG(topic), SLICE_ARG(where));
    text = row->group.n ? job_text(j, "group %.*s has not consumed %.*s", SLICE_ARG(row->group),
                                   SLICE_ARG(text))
                        : job_text(j, "%.*s %.*s", SLICE_ARG(text), SLICE_ARG(row->effect));
    if (row->group.n && row->effect.n)
        text = job_text(j, "%.*s; %.*s", SLICE_ARG(text), SLICE_ARG(row->effect));
    loss_append(j, (struct loss){row->group.n ? "unconsumed" : "stored", row->topic, broker->name,
                                 row->group, text, row->messages});
}

static void add_unknown(struct job *j, const struct admin_broker *broker,
                        const struct loss_change *c, struct slice why)
{
    struct loss_row row = {c->topic.p ? c->topic : LOSS_OTHER_TOPICS, .messages = -1};
    if (c->deleted_group.p && !c->keeps_dead_letters)
        row.topic = job_text(j, "%%DLQ%%%.*s", SLICE_ARG(c->deleted_group));
    row.effect = job_text(j, "may be lost (not counted: %.*s)", SLICE_ARG(why));
    row.group = c->pulling_group.p ? c->pulling_group : c->class_group;
    if (row.group.n)
        row.effect = job_text(j, "%s %.*s",
                              c->class_group.p ? "the backlog of its subscription classes"
                                               : "its unacknowledged pops and pop retries",
                              SLICE_ARG(row.effect));
    add_row(j, broker, &row);
}

static void add_note(struct job *j, const struct admin_broker *broker, const struct loss_note *note)
{
    if (!note->group.n) {
        loss_add(j, "limit", note->topic, note->text);
        return;
    }
    loss_append(j, (struct loss){"passed", note->topic, broker->name, note->group, note->text,
                                 note->messages});
}

static void note_answer(struct counted_change *c, bool keeps_less)
{
    c->was_answered = true;
    c->keeps_less |= keeps_less;
}

static bool decode_reply(struct job *j, const struct reply *r, const struct bean *bean, void *out)
{
    if (r->code) return false;
    err_t e = bean_decode(bean, r->body, job_arena(j), "answer", out);
    bool is_read = !e;
    err_free(e); /* The caller reports the count as unknown. */
    return is_read;
}

/* --- Brokers that gave no count --- */

static void ask_counts(struct job *j);

/* A Java broker has no classes. */
static bool judge_classes(struct job *j, const struct reply *r, bool *out_keeps_less)
{
    struct class_list list;
    if (!decode_reply(j, r, &class_list_bean, &list)) return reply_is_unsupported(r);
    *out_keeps_less = list.classes.count > 1;
    return true;
}

static bool ends_default_pop(struct slice now, struct slice settings)
{
    return contains(now, DEFAULT_MODE_KEY "=POP") && contains(settings, DEFAULT_MODE_KEY) &&
           !contains(settings, DEFAULT_MODE_KEY "=POP");
}

/* Warns of very small limits, and returns whether stored messages may go at once. */
static bool judge_limits(struct job *j, struct slice now, struct slice settings)
{
    struct loss_limits before = {0};
    struct buf text = BUF_EMPTY;
    loss_limits_read(&before, now);
    struct loss_limits after = before;
    loss_limits_read(&after, settings);
    for (enum loss_limit limit = 0; limit < LOSS_LIMITS; limit++) {
        if (loss_limits_warn_if_tiny(&before, &after, limit, &text))
            loss_add(j, "limit", LOSS_OTHER_TOPICS, job_copy(j, buf_slice(&text)));
    }
    buf_done(&text);
    return loss_limits_keep_less(&before, &after);
}

/* Returns false if the reply does not tell. */
static bool judge_rule(struct job *j, const struct reply *r, const struct loss_change *c,
                       bool *out_keeps_less)
{
    struct topic_config now;
    if (c->class_group.p) return judge_classes(j, r, out_keeps_less);
    if (c->settings.p && !r->code) {
        *out_keeps_less = judge_limits(j, r->body, c->settings) ||
                          retention_settings_keep_less(r->body, c->settings) ||
                          ends_default_pop(r->body, c->settings);
        return true;
    }
    if (r->code == ERR_TOPIC_NOT_FOUND) return true;
    if (!decode_reply(j, r, &topic_config_bean, &now)) return false;
    struct topic_config next = retention_edit_topic(&now, c->attributes, job_arena(j));
    struct new_cleanup cleanup = retention_new_cleanup(&now, &next);
    *out_keeps_less = cleanup.compacts || cleanup.lite_minutes || c->deletes_topic ||
                      c->pulling_group.p ||
                      (c->sets_read_queues && c->read_queues < now.read_queues) ||
                      retention_keeps_less(retention_of_topic(&now), retention_of_topic(&next));
    return true;
}

static void report_uncounted(struct job *j, const struct reply *r)
{
    const struct counted_change *c = r->tag;
    /* That broker refuses the change too. */
    if (r->code && admin_classify_refusal(r->text) == ADMIN_REFUSAL_LOGIN) return;
    struct slice why = r->code && r->code != ERR_NOT_SUPPORTED
                           ? r->text
                           : SLICE("a Java broker or an older version cannot count");
    if (c->keeps_less || !c->was_answered || may_take_messages(&c->change))
        add_unknown(j, &r->broker, &c->change, why);
}

/* A group that is down gets the change when it returns. */
static void report_down(struct job *j, const struct counted_change *c)
{
    if (!j->rollout || !c->keeps_less) return;
    struct members down = rollout_down_members(j);
    for (size_t i = 0; i < down.list.count; i++) {
        const struct admin_broker *broker = &down.list.items[i].broker;
        if (applies_to(&c->change, broker)) add_unknown(j, broker, &c->change, SLICE("it is down"));
    }
}

static void read_rules(struct job *j)
{
    struct job_losses *all = j->losses;
    for (size_t i = 0; i < j->replies.list.count; i++) {
        struct reply **failed = (struct reply **)j->replies.list.items[i]->tag;
        struct counted_change *c = (struct counted_change *)(*failed)->tag;
        bool keeps_less = false;
        if (!judge_rule(j, j->replies.list.items[i], &c->change, &keeps_less)) continue;
        note_answer(c, keeps_less);
        if (!keeps_less) *failed = NULL;
    }
    for (size_t i = 0; i < all->uncounted.list.count; i++)
        if (all->uncounted.list.items[i]) report_uncounted(j, all->uncounted.list.items[i]);
    for (size_t i = all->first; i < all->end; i++)
        report_down(j, &all->changes.items[i]);
    admin_renew_deadline(j->admin);
    ask_counts(j);
}

static void put_topic(struct job *j, struct slice topic, struct request *r)
{
    struct get_topic_config_header *h = job_take(j, sizeof *h);
    h->topic = topic;
    r->kind = &get_topic_config_kind;
    r->header = h;
}

static void ask_rule(struct job *j, struct reply **failed)
{
    const struct loss_change *c = &((const struct counted_change *)(*failed)->tag)->change;
    struct request r = {c->topic.p ? REQUEST_GET_TOPIC_CONFIG : REQUEST_GET_BROKER_CONFIG,
                        .timeout_ms = job_probe_timeout_ms(j)};
    if ((*failed)->silent || c->deleted_group.p || c->unset_keys.p || c->cleans_unused_topics)
        return;
    if (c->class_group.p) {
        struct get_classes_header *h = job_take(j, sizeof *h);
        h->consumer_group = c->class_group;
        r.code = REQUEST_GET_SUBSCRIPTION_CLASSES;
        r.kind = &get_classes_kind;
        r.header = h;
    }
    if (c->topic.p) put_topic(j, c->topic, &r);
    job_ask(j, &(*failed)->broker, &r, failed);
}

/* --- Counts --- */

static void read_counts(struct job *j)
{
    j->losses->uncounted = j->replies;
    for (size_t i = 0; i < j->replies.list.count; i++) {
        struct reply **r = &j->replies.list.items[i];
        struct loss_report report;
        if (!decode_reply(j, *r, &loss_report_bean, &report)) {
            ask_rule(j, r);
            continue;
        }
        note_answer((struct counted_change *)(*r)->tag, report.keeps_less);
        if (report.shortened.n) loss_print_notice(j, report.shortened);
        if (report.restored.n) loss_print_notice(j, report.restored);
        for (size_t k = 0; k < report.rows.count; k++)
            add_row(j, &(*r)->broker, &report.rows.items[k]);
        for (size_t k = 0; k < report.notes.count; k++)
            add_note(j, &(*r)->broker, &report.notes.items[k]);
        *r = NULL;
    }
    job_wait(j, read_rules);
}

static struct request preview_request(struct job *j, const struct loss_change *c)
{
    struct change_preview body = {
        c->attributes,       c->settings,    c->unset_keys,   c->deletes_topic,
        c->sets_read_queues, c->read_queues, c->write_queues, job_probe_timeout_ms(j) * 3 / 4};
    body.forbids_reading = c->forbids_reading;
    body.pulling_group = c->pulling_group;
    body.binds_lite_topic = c->class_group.p && !c->removes_heir;
    body.removes_heir = c->removes_heir;
    body.cleans_unused_topics = c->cleans_unused_topics;
    /* A broker that is named by its address keeps the topics of a deleted group. */
    if (c->deleted_group.p && !c->keeps_dead_letters)
        body.deletes_topic =
            !param_has(j->params, "brokerAddr") && !admin_options(j->admin)->broker.p;
    struct request r = {REQUEST_PREVIEW_BROKER_CONFIG,
                        .body = job_encode(j, &change_preview_bean, &body),
                        .timeout_ms = job_probe_timeout_ms(j)};
    if (c->topic.p) {
        r.code = REQUEST_PREVIEW_TOPIC_CHANGE;
        put_topic(j, c->topic, &r);
    } else if (c->deleted_group.p || c->class_group.p) {
        struct delete_group_header *h = job_take(j, sizeof *h);
        h->group_name = c->class_group.p ? c->class_group : c->deleted_group;
        r.code = REQUEST_PREVIEW_GROUP_DELETION;
        r.kind = &delete_group_kind;
        r.header = h;
    }
    return r;
}

static void ask_counts(struct job *j)
{
    struct job_losses *all = j->losses;
    all->first = all->end;
    if (all->first == all->changes.count) {
        j->replies = all->replies;
        all->after_count(j);
        return;
    }
    struct members masters = j->rollout ? rollout_masters(j) : j->brokers;
    for (; all->end < all->changes.count && all->end - all->first < CHANGES_AT_ONCE; all->end++) {
        const struct counted_change *c = &all->changes.items[all->end];
        struct request r = preview_request(j, &c->change);
        for (size_t i = 0; i < masters.list.count; i++) {
            const struct admin_broker *broker = &masters.list.items[i].broker;
            if (applies_to(&c->change, broker)) job_ask(j, broker, &r, c);
        }
    }
    job_wait(j, read_counts);
}

void loss_count(struct job *j, job_phase *next)
{
    losses_of(j)->after_count = next;
    j->losses->replies = j->replies;
    ask_counts(j);
}
