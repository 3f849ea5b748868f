#include "broker/why/verdict.h"

#include "base/buf.h"
#include "base/text.h"
#include "broker/filters/mistakes.h"
#include "broker/pop/progress.h"
#include "codec/bytes/java_hash.h"
#include "codec/stored/properties.h"

#define FILTER_ADVICE ". If the group needs it, change the filter and reset the consumer offset"

static const char *verdict_text(enum filter_verdict v)
{
    switch (v) {
    case FILTER_FALSE: return "does not match";
    case FILTER_TRUE: return "matches";
    case FILTER_UNKNOWN: return "does not match: a property that is asked for is not there";
    case FILTER_FAILED: return "does not match: what cannot be compared is compared";
    }
    return "?";
}

static enum filter_verdict verdict_of(const struct verdict_filter *x, const struct message *m)
{
    const struct subscription *s = &x->subscription;
    if (x->is_ignored) return FILTER_TRUE;
    if (!subscription_is_tag(s->type))
        return x->sql ? filter_evaluate(x->sql, m->properties) : FILTER_FAILED;
    if (subscription_is_all(s)) return FILTER_TRUE;
    struct slice tags = properties_get(m->properties, SLICE("TAGS"));
    return filter_tags_match(s->codes.items, s->codes.count, tags.n ? tags_hash(tags) : 0) ? FILTER_TRUE : FILTER_FALSE;
}

/* --- which part of an expression it is --- */

enum { CLAUSES_BYTES = 800, CLAUSE_SHOWN = 200, EXPRESSION_SHOWN = 400, VALUE_SHOWN = 80 };

struct clauses {
    struct buf text;                     /* of all, as a fact */
    struct buf first;                    /* of the outermost chain, the first one that is not true, and what it is */
};

static const char *clause_text(enum filter_verdict v)
{
    switch (v) {
    case FILTER_FALSE: return "is false";
    case FILTER_TRUE: return "is true";
    case FILTER_UNKNOWN: return "asks for a property that is not there";
    case FILTER_FAILED: return "compares what cannot be compared";
    }
    return "?";
}

static void put_clause(struct buf *out, const struct filter_clause *c)
{
    struct slice text = answer_shorten(c->text, CLAUSE_SHOWN);
    buf_printf(out, "%.*s%s %s", SLICE_ARG(text), text.n < c->text.n ? "..." : "", clause_text(c->verdict));
}

static void note_clause(void *ctx, const struct filter_clause *c)
{
    struct clauses *all = ctx;
    if (!all->first.n && c->depth == 0 && c->verdict != FILTER_TRUE) {
        struct slice name = answer_shorten(c->name, VALUE_SHOWN);
        struct slice value = answer_shorten(c->value, VALUE_SHOWN);
        put_clause(&all->first, c);
        if (!name.n && slice_starts(c->text, SLICE("'")))
            buf_put_text(&all->first, " (quotes make a text: write a property name without them)");
        if (value.p) buf_printf(&all->first, " (%.*s is %.*s%s)", SLICE_ARG(name), SLICE_ARG(value), value.n < c->value.n ? "..." : "");
    }
    if (all->text.n > CLAUSES_BYTES) return;
    if (all->text.n) buf_put_slice(&all->text, SLICE("; "));
    for (int i = 0; i < c->depth; i++) buf_put_u8(&all->text, '>');
    if (c->depth) buf_put_u8(&all->text, ' ');
    put_clause(&all->text, c);
    if (all->text.n > CLAUSES_BYTES) buf_put_slice(&all->text, SLICE("; ..."));
}

static void tell_clauses(const struct subscription *s, const struct message *m, enum filter_verdict v, struct answer_text *a)
{
    struct clauses all = {BUF_EMPTY, BUF_EMPTY};
    struct slice expression = answer_shorten(s->expression, EXPRESSION_SHOWN);
    err_t e = filter_explain(s->expression, m->properties, note_clause, &all);
    if (!e) answer_fact(a, "clauses", "%.*s", (int)all.text.n, (const char *)all.text.p);
    if (!e && v != FILTER_TRUE)
        answer_say(a, "the message at offset %lld does not match the group's filter: %.*s; the "
                   "group subscribes to \"%.*s%s\"" FILTER_ADVICE, (long long)m->queue_offset,
                   (int)all.first.n, (const char *)all.first.p, SLICE_ARG(expression), expression.n < s->expression.n ? "..." : "");
    if (e && v != FILTER_TRUE)
        answer_say(a, "the group's SQL92 filter is invalid: %s. Correct it in the consumer",
                   err_text(e));
    err_free(e);
    buf_done(&all.text);
    buf_done(&all.first);
}

const char *verdict_describe_mistake(const struct verdict_filter *x, struct answer_text *a)
{
    if (subscription_is_tag(x->subscription.type)) return NULL;
    if (x->sql && !filter_has_unread(x->sql)) return NULL;
    struct buf text = BUF_EMPTY;
    struct filter *none = NULL;
    err_t e = x->sql ? NULL : filter_compile(x->subscription.expression, &none);
    if (x->sql) filter_describe_unread(x->sql, x->subscription.expression, &text);
    if (e) buf_put_text(&text, err_text(e));
    if (x->is_ignored) buf_put_text(&text, ". Pulls ignore it, and get every message");
    const char *result = answer_format(a, "%.*s", SLICE_ARG(buf_slice(&text)));
    err_free(e);
    filter_free(none);
    buf_done(&text);
    return result;
}

const char *verdict_name_clause(const struct verdict_filter *x, const struct message *m, struct answer_text *a)
{
    if (!x->sql) return "";
    struct clauses all = {BUF_EMPTY, BUF_EMPTY};
    err_drop(filter_explain(x->subscription.expression, m->properties, note_clause, &all),
             "the expression has been compiled before");
    const char *text = answer_format(a, "%.*s", SLICE_ARG(buf_slice(&all.first)));
    buf_done(&all.text);
    buf_done(&all.first);
    return text;
}

const char *verdict_find_tag_mistake(const struct verdict_filter *x)
{
    static const char *const sql[] = {"=", "<", ">", " AND ", " and ", " OR ", " or ", " IN ", " in ", " IS ", " is "};
    struct slice text = x->subscription.expression;
    if (!subscription_is_tag(x->subscription.type)) return NULL;
    for (size_t i = 0; i < sizeof sql / sizeof *sql; i++)
        if (text_contains(text, sql[i]))
            return "The filter looks like SQL, but is compared as a tag: subscribe with "
                   "MessageSelector.bySql or the type SQL92";
    if (text_contains(text, ",") || text_contains(text, "&&") ||
        (text_contains(text, "|") && !text_contains(text, "||")))
        return "Only || separates tags, and a message has one tag";
    return text_contains(text, "*") ? "Tags have no wildcards: * works only as the whole filter" : NULL;
}

static void tell_tags(const struct subscription *s, const struct message *m, enum filter_verdict v, struct answer_text *a)
{
    struct slice tags = answer_shorten(properties_get(m->properties, SLICE("TAGS")), CLAUSE_SHOWN);
    struct slice expression = answer_shorten(s->expression, EXPRESSION_SHOWN);
    answer_fact(a, "tags", "%.*s", SLICE_ARG(tags));
    if (v == FILTER_TRUE) return;
    const char *has = tags.n ? answer_format(a, "its tag is \"%.*s\"", SLICE_ARG(tags))
                             : "it has no tag";
    answer_say(a, "the message at offset %lld does not match the group's filter: %s, and the group "
               "subscribes to \"%.*s\"" FILTER_ADVICE, (long long)m->queue_offset, has,
               SLICE_ARG(expression));
}

void verdict_tell(const struct verdict_filter *x, const struct message *m, struct answer_text *a)
{
    const struct subscription *s = &x->subscription;
    enum filter_verdict v = verdict_of(x, m);
    answer_fact(a, "subscription", "%.*s", SLICE_ARG(s->expression));
    bool is_invalid = v == FILTER_FAILED && !x->sql;
    answer_fact(a, "verdict", "%s", is_invalid ? "does not match: the filter is invalid" : verdict_text(v));
    const char *mistake = verdict_describe_mistake(x, a);
    if (mistake) answer_fact(a, "filterMistake", "%s", mistake);
    if (mistake && x->sql && v != FILTER_TRUE)
        answer_say(a, "the message at offset %lld does not match the group's filter: %s" FILTER_ADVICE,
                   (long long)m->queue_offset, mistake);
    if (subscription_is_tag(s->type)) tell_tags(s, m, v, a);
    else tell_clauses(s, m, v, a);
}

bool verdict_matches(const struct verdict_filter *x, const struct message *m)
{
    return verdict_of(x, m) == FILTER_TRUE;
}

bool verdict_matches_all(const struct verdict_filter *x)
{
    return subscription_is_tag(x->subscription.type) && subscription_is_all(&x->subscription);
}

/* An invalid SQL92 expression stays uncompiled, and verdict_tell() reports it. */
static bool compile(struct slice topic, bool sql, struct slice expression,
                    struct verdict_filter *out)
{
    out->subscription = (struct subscription){.expression = expression, .type = SLICE("SQL92")};
    err_t e = sql ? filter_compile(expression, &out->sql)
                  : subscription_parse(topic, expression, &out->arena, &out->subscription);
    bool usable = sql || !e;
    err_drop(e, "no verdict is given for tags that cannot be parsed");
    if (!usable) verdict_close(out);
    return usable;
}

static bool open_declared(struct broker *b, struct slice group, const struct class_report *class,
                          struct slice topic, struct verdict_filter *out)
{
    *out = (struct verdict_filter){.arena = ARENA_EMPTY};
    for (size_t i = 0; class && i < class->filters.count; i++) {
        const struct class_filter *f = &class->filters.items[i];
        if (slice_eq(f->topic, topic))
            return compile(topic, !subscription_is_tag(f->type), f->expression, out);
    }
    if (class) return false;
    struct member_group *members = members_consumers(&b->members, group);
    const struct subscription *s = members ? members_subscription(members, topic) : NULL;
    if (s && !subscription_is_tag(s->type)) return compile(topic, true, s->expression, out);
    if (s) {
        out->subscription = *s;
        return true;
    }
    /* A gRPC consumer registers no subscription: its filter comes with each pop. */
    bool sql = false;
    const char *text = pop_progress_expression(b, group, topic, &sql);
    return text && compile(topic, sql, slice_text(text), out);
}

bool verdict_open(struct broker *b, struct slice group, const struct class_report *class,
                  struct slice topic, struct verdict_filter *out)
{
    bool is_declared = open_declared(b, group, class, topic, out);
    const struct filter_mistake *used = filter_mistakes_find(b, group, topic);
    if (!used || (class && !is_declared)) return is_declared;
    if (is_declared) {
        /* A pull consumer of the Java client declares "*", and sends its filter with each pull. */
        bool is_same = slice_eq(slice_trim(out->subscription.expression), slice_trim(used->expression));
        if (!is_same && (class || !verdict_matches_all(out))) return true;
        verdict_close(out);
    }
    *out = (struct verdict_filter){.arena = ARENA_EMPTY};
    compile(topic, true, used->expression, out);
    out->is_ignored = used->is_ignored && !out->sql;
    return true;
}

void verdict_choose_variant(struct broker *b, struct class_report *class, struct slice topic,
                            const struct message *m)
{
    struct class_report one = *class;
    bool matches = false;
    for (size_t i = 0; !matches && i < class->variants.count; i++) {
        struct verdict_filter filter;
        one.filters.items = class->variants.items[i].filters.items;
        one.filters.count = class->variants.items[i].filters.count;
        if (!verdict_open(b, classes_group_name(b, class->stored_as), &one, topic, &filter)) continue;
        matches = verdict_matches(&filter, m);
        verdict_close(&filter);
        class->filters = one.filters;
    }
}

void verdict_close(struct verdict_filter *x)
{
    filter_free(x->sql);
    arena_done(&x->arena);
}

int64_t verdict_class_joined_ms(const struct broker *b, const struct class_list *list,
                                const struct class_report *class)
{
    for (size_t i = 0; i < list->classes.count; i++)
        if (list->classes.items[i].age_ms > class->age_ms) return tasks_wall_ms(b->tasks) - class->age_ms;
    return 0;
}
