#include "admin/message/selector.h"

#include "base/utf8.h"
#include "codec/body/body_subscription.h"
#include "filter/filter.h"

enum { QUOTE_BYTES = 200 };

#define QUOTE(text) SLICE_ARG(utf8_cut(text, QUOTE_BYTES))

bool selector_has_tag(struct slice expression, const struct message *m)
{
    struct slice tag = message_property(m, "TAGS");
    struct slice rest = slice_trim(expression);
    if (!rest.n || slice_eq(rest, SLICE("*"))) return true;
    while (rest.n) {
        const uint8_t *bars = memmem(rest.p, rest.n, "||", 2);
        size_t n = bars ? (size_t)(bars - rest.p) : rest.n;
        if (tag.n && slice_eq(slice_trim(slice_of(rest.p, n)), tag)) return true;
        rest = slice_skip(rest, n + 2);
    }
    return false;
}

struct explanation {
    struct job *job;
    struct slice first; /* About the first outermost clause that is not true. */
};

static void note_clause(void *ctx, const struct filter_clause *c)
{
    static const char *const verdicts[] = {
        [FILTER_FALSE] = "is false",
        [FILTER_UNKNOWN] = "needs a property that the message lacks",
        [FILTER_FAILED] = "compares values of different types",
    };
    struct explanation *x = ctx;
    if (c->depth || x->first.p || c->verdict == FILTER_TRUE) return;
    x->first = job_text(x->job, "the clause \"%.*s\" %s", QUOTE(c->text), verdicts[c->verdict]);
    if (c->value.p)
        x->first = job_text(x->job, "%.*s (%.*s is %.*s)", SLICE_ARG(x->first), QUOTE(c->name),
                            QUOTE(c->value));
}

static struct slice explain_sql(struct job *j, struct slice expression, const struct message *m)
{
    struct explanation x = {.job = j};
    struct filter *filter = NULL;
    err_t e = filter_compile(expression, &filter);
    bool matches = !e && filter_evaluate(filter, m->properties) == FILTER_TRUE;
    if (!e && !matches && filter_has_unread(filter)) {
        struct buf text = BUF_EMPTY;
        filter_describe_unread(filter, expression, &text);
        x.first = job_text(j, "%.*s", SLICE_ARG(buf_slice(&text)));
        buf_done(&text);
    }
    filter_free(filter);
    if (matches) return (struct slice){0};
    if (!e) e = filter_explain(expression, m->properties, note_clause, &x);
    if (e) x.first = job_text(j, "the filter is invalid: %s", err_text(e));
    err_free(e);
    return x.first.p ? x.first : SLICE("the filter is not true");
}

struct slice selector_explain(struct job *j, struct slice type, struct slice expression,
                              const struct message *m)
{
    struct slice tag = message_property(m, "TAGS");
    struct slice reason = {0};
    if (!subscription_is_tag(type)) {
        reason = explain_sql(j, expression, m);
    } else if (!selector_has_tag(expression, m)) {
        reason = tag.n ? job_text(j, "its tag is \"%.*s\"", QUOTE(tag)) : SLICE("it has no tag");
    }
    if (!reason.p) return reason;
    return job_text(j, "%.*s; the group now subscribes to \"%.*s\"", SLICE_ARG(reason),
                    QUOTE(expression));
}
