/* Whether those who pop for a group ask for the same of a topic: what one of them does not ask for is passed over for all. Pops say what they
 * ask for, whoever stands behind them; members that tell it by heartbeats are compared there (members/agreement.h). */
#include "broker/pop/pop_state.h"

#include "base/log.h"
#include "base/memory_budget.h"
#include "broker/classes/share.h"
#include "codec/body/body_bridges.h"

#include <stdlib.h>

enum { FRESH_MS = 60000, TELL_MS = 60000, VIEWS_MAX = 100000, KEY_MAX = 600 };

struct view {
    char *expression;
    bool sql;
    bool is_anonymous;               /* No heartbeat or proxy names the sender. */
    char from[ADDR_TEXT_MAX];
    int64_t seen_ms, told_ms;        /* mono; told 0: never */
};

static void view_free(void *view)
{
    struct view *v = view;
    memory_table_free(v->expression);
    free(v);
}

void views_done(struct pop *p) { map_done_with(&p->views, view_free); }

static void set(struct view *v, struct slice expression, const struct call *call)
{
    memory_table_free(v->expression);
    v->expression = memory_table_add(must_dup(expression));
    addr_format(rpc_conn_remote(call->conn), v->from);
}

static void tell(struct pop *p, const struct pop_header *h, const struct view *v, struct slice expression, const char *from)
{
    char advice[MEMBERS_ADVICE_MAX];
    struct slice group = classes_group_name(p->broker, h->consumer_group);
    /* In the other cases classes/subscribers.c compares whole subscriptions. */
    enum subscription_consistency mode = classes_mode(p->broker, group);
    if (h->client_id.n || (mode != CONSISTENCY_WARN && mode != CONSISTENCY_SHARE)) return;
    /* A rule is the one consumer of its group: another expression is an update of the rule. */
    if (slice_starts(group, SLICE(BRIDGE_RULE_GROUP_PREFIX))) return;
    p->broker->members.disagreements++;
    LOG_LIMITED(members_difference_level(&p->broker->members, group),
             "pop.disagreement group=\"%.*s\" topic=\"%.*s\" one=%s asks=\"%s\" other=%s "
             "asks=\"%.*s\" text=\"%s\"", SLICE_ARG(group), SLICE_ARG(h->topic), v->from,
             v->expression, from, SLICE_ARG(expression),
             members_advice(&p->broker->members, group, advice));
}

static bool is_anonymous(struct pop *p, const struct pop_header *h, const struct call *call)
{
    return !h->client_id.n && !members_find(&p->broker->members, call->conn, h->consumer_group);
}

/* Only their filters show that HTTP consumers, or those of a Java proxy, differ from the others. */
static bool begin_sharing(struct pop *p, const struct pop_header *h, const struct call *call, const struct view *v)
{
    if (classes_mode(p->broker, classes_group_name(p->broker, h->consumer_group)) != CONSISTENCY_SHARE) return false;
    if (!v->is_anonymous && !is_anonymous(p, h, call)) return false;
    struct class_filter previous = {h->topic, v->sql ? SLICE("SQL92") : SLICE("TAG"), slice_text(v->expression)};
    share_note_other_filter(p->broker, h->consumer_group, v->is_anonymous ? &previous : NULL);
    return true;
}

bool views_note(struct pop *p, const struct pop_header *h, const struct call *call)
{
    char key[KEY_MAX], from[ADDR_TEXT_MAX];
    size_t n = h->consumer_group.n + 1 + h->topic.n;
    struct slice expression = slice_trim(h->exp.n ? h->exp : SLICE("*"));
    int64_t now = tasks_mono_ms(p->broker->tasks);
    if (n > sizeof key) return false;
    memcpy(key, h->consumer_group.p, h->consumer_group.n);
    key[h->consumer_group.n] = 0;
    memcpy(key + h->consumer_group.n + 1, h->topic.p, h->topic.n);
    struct view *v = map_get(&p->views, slice_of(key, n));
    if (v && slice_eq(slice_text(v->expression), expression)) {
        v->seen_ms = now;
        return false;
    }
    if (expression.n > KEY_MAX && memory_level(MEMORY_TABLES, expression.n) >= MEMORY_HALF) return false;
    bool differs = v && now - v->seen_ms < FRESH_MS;
    if (!v && p->views.count >= VIEWS_MAX) views_done(p);   /* it begins anew */
    if (!v) {
        v = must_zero(sizeof *v);
        map_put(&p->views, slice_of(key, n), v);
    } else if (differs && (!v->told_ms || now - v->told_ms >= TELL_MS)) {
        tell(p, h, v, expression, addr_format(rpc_conn_remote(call->conn), from));
        v->told_ms = now;
    }
    bool has_begun = differs && begin_sharing(p, h, call, v);
    v->seen_ms = now;
    v->sql = h->exp.n && !subscription_is_tag(h->exp_type);
    v->is_anonymous = is_anonymous(p, h, call);
    set(v, expression, call);
    return has_begun;
}

const char *views_expression(const struct pop *p, struct slice group, struct slice topic,
                             bool *out_sql)
{
    struct buf key = BUF_EMPTY;
    buf_put_slice(&key, group);
    buf_put_u8(&key, 0);
    buf_put_slice(&key, topic);
    const struct view *v = map_get(&p->views, buf_slice(&key));
    buf_done(&key);
    if (!v) return NULL;
    *out_sql = v->sql;
    return v->expression;
}
