/* pattern_compile.c: checks a pattern's JSON, and turns it into fields and conditions. */
#include "event/pattern_tree.h"

#include "event/event_internal.h"
#include "event/syntax.h"

#include <math.h>
#include <stdlib.h>

static size_t offset_of(const struct pattern *p, const struct json_value *value)
{
    return (size_t)(value->source.p - p->text.p);
}

static err_t refuse(const struct pattern *p, const struct json_value *value, const char *reason)
{
    return error_at(p->text, offset_of(p, value), "%s", reason);
}

static bool is_named(const struct json_value *member, const char *name)
{
    return slice_eq(member->name, slice_text(name));
}

static struct condition *add_condition(struct pattern *p, struct condition **list)
{
    struct condition *c = arena_take(&p->arena, sizeof *c);
    c->steps = 1;
    c->next = *list;
    *list = c;
    return c;
}

static void set_operand(struct condition *c, enum condition_kind kind,
                        const struct json_value *operand)
{
    c->kind = kind;
    c->operand = operand;
    c->steps = comparison_steps(1, operand->text);
}

static bool is_affix(const struct json_value *member)
{
    return is_named(member, "prefix") || is_named(member, "suffix");
}

static err_t compile_affix(struct pattern *p, const struct json_value *operand, struct condition *c)
{
    if (operand->type != JSON_TEXT || !operand->text.n)
        return refuse(p, operand, "a prefix or suffix must be a string that is not empty");
    set_operand(c, is_named(operand, "prefix") ? CONDITION_PREFIX : CONDITION_SUFFIX, operand);
    return NULL;
}

static err_t exclude_value(struct pattern *p, const struct json_value *value, struct condition *c)
{
    if (json_is_container(value))
        return refuse(p, value,
                      "anything-but takes a value, a list of values, a prefix or a suffix");
    set_operand(add_condition(p, &c->excluded), CONDITION_EQUAL, value);
    return NULL;
}

static err_t compile_anything_but(struct pattern *p, const struct json_value *operand,
                                  struct condition *c)
{
    c->kind = CONDITION_ANYTHING_BUT;
    if (operand->type == JSON_OBJECT && operand->count == 1 && is_affix(operand->first))
        return compile_affix(p, operand->first, add_condition(p, &c->excluded));
    if (operand->type != JSON_ARRAY || !operand->count) return exclude_value(p, operand, c);
    err_t e = NULL;
    for (const struct json_value *v = operand->first; v && !e; v = v->next)
        e = exclude_value(p, v, c);
    return e;
}

/* Returns 0 if the value is not an operator. */
static unsigned orders_of(const struct json_value *symbol)
{
    static const char *const symbols[] = {
        [ORDER_LESS] = "<",
        [ORDER_EQUAL] = "=",
        [ORDER_LESS | ORDER_EQUAL] = "<=",
        [ORDER_GREATER] = ">",
        [ORDER_LESS | ORDER_GREATER] = "!=",
        [ORDER_GREATER | ORDER_EQUAL] = ">=",
    };
    for (unsigned orders = 1; orders < sizeof symbols / sizeof *symbols; orders++)
        if (slice_eq(symbol->text, slice_text(symbols[orders]))) return orders;
    return 0;
}

static err_t compile_numeric(struct pattern *p, const struct json_value *operand,
                             struct condition *c)
{
    if (operand->type != JSON_ARRAY || (operand->count != 2 && operand->count != 4))
        return refuse(p, operand,
                      "numeric takes one or two comparisons, as in [\">\", 0, \"<=\", 5]");
    c->kind = CONDITION_NUMERIC;
    for (const struct json_value *symbol = operand->first; symbol; symbol = symbol->next->next) {
        const struct json_value *bound = symbol->next;
        struct comparison comparison = {.orders = orders_of(symbol)};
        if (!comparison.orders) return refuse(p, symbol, "one of = != < <= > >= was expected");
        if (bound->type != JSON_NUMBER) return refuse(p, bound, "a number was expected");
        comparison.bound = pattern_number(bound->text);
        if (!isfinite(comparison.bound)) return refuse(p, bound, "the bound is too large");
        c->comparisons[c->comparison_count++] = comparison;
    }
    return NULL;
}

static err_t compile_cidr(struct pattern *p, const struct json_value *operand, struct condition *c)
{
    c->kind = CONDITION_CIDR;
    if (operand->type != JSON_TEXT || !ip_network_parse(operand->text, IP_STRICT, &c->network))
        return refuse(p, operand, "cidr takes a network, as in \"10.0.0.0/24\"");
    return NULL;
}

static err_t compile_exists(struct pattern *p, const struct json_value *operand,
                            struct condition *c)
{
    if (operand->type != JSON_BOOL) return refuse(p, operand, "exists takes true or false");
    c->kind = CONDITION_EXISTS;
    c->exists = slice_eq(operand->text, SLICE("true"));
    return NULL;
}

static err_t compile_condition(struct pattern *p, const struct json_value *item,
                               struct condition *c)
{
    if (!json_is_container(item)) {
        set_operand(c, CONDITION_EQUAL, item);
        return NULL;
    }
    if (item->type == JSON_ARRAY || item->count != 1)
        return refuse(p, item, "a value or an object with one operator was expected");
    const struct json_value *operand = item->first;
    if (is_affix(operand)) return compile_affix(p, operand, c);
    if (is_named(operand, "anything-but")) return compile_anything_but(p, operand, c);
    if (is_named(operand, "numeric")) return compile_numeric(p, operand, c);
    if (is_named(operand, "cidr")) return compile_cidr(p, operand, c);
    if (is_named(operand, "exists")) return compile_exists(p, operand, c);
    return error_at(
        p->text, offset_of(p, item),
        "unknown operator %s (known: prefix, suffix, anything-but, numeric, cidr, exists)",
        QUOTED(operand->name));
}

/* Refuses a field that no event can have, because the rule would silently match nothing. */
static err_t check_place(const struct pattern *p, const struct pattern_field *field)
{
    const struct json_value *v = field->written;
    const struct pattern_field *parent = field->parent;
    if (is_named(v, "$or")) return refuse(p, v, "$or is not supported: use one rule for each case");
    if (!parent && !event_may_have(v->name))
        return error_at(p->text, offset_of(p, v), "events have no field %s", QUOTED(v->name));
    bool may_nest = parent ? parent->parent || is_named(parent->written, "data")
                           : is_named(v, "data") || is_named(v, "properties");
    if (v->type == JSON_ARRAY || (v->type == JSON_OBJECT && may_nest)) return NULL;
    return error_at(p->text, offset_of(p, v), "%s needs a list of values in [ ]", QUOTED(v->name));
}

static err_t compile_fields(struct pattern *p, const struct json_value *object,
                            struct pattern_field *parent, struct pattern_field **link);

static err_t compile_field(struct pattern *p, struct pattern_field *field)
{
    const struct json_value *v = field->written;
    err_t e = check_place(p, field);
    if (e) return e;
    if (v->type == JSON_OBJECT) return compile_fields(p, v, field, &field->fields);
    if (!v->count) return refuse(p, v, "a list of values must not be empty");
    for (const struct json_value *item = v->first; item && !e; item = item->next)
        e = compile_condition(p, item, add_condition(p, &field->conditions));
    return e;
}

static err_t compile_fields(struct pattern *p, const struct json_value *object,
                            struct pattern_field *parent, struct pattern_field **link)
{
    for (const struct json_value *member = object->first; member; member = member->next) {
        struct pattern_field *field = arena_take(&p->arena, sizeof *field);
        field->written = member;
        field->parent = parent;
        err_t e = compile_field(p, field);
        if (e) return e;
        *link = field;
        link = &field->next;
    }
    return NULL;
}

/* The body is parsed only for events that match all other fields. */
static void move_data_last(struct pattern_field **link)
{
    struct pattern_field *data = NULL;
    while (*link) {
        if (is_named((*link)->written, "data")) {
            data = *link;
            *link = data->next;
            data->next = NULL;
        } else {
            link = &(*link)->next;
        }
    }
    *link = data;
}

static err_t compile_text(struct pattern *p)
{
    struct json_fault fault;
    const struct json_value *root =
        json_value_read(p->text, JSON_UNIQUE_NAMES | JSON_PAIRED_SURROGATES, &p->arena, &fault);
    if (!root) return error_at(p->text, fault.offset, "%s", fault.reason);
    if (root->type != JSON_OBJECT) return refuse(p, root, "a JSON object was expected");
    err_t e = compile_fields(p, root, NULL, &p->fields);
    if (!e) move_data_last(&p->fields);
    return e;
}

err_t pattern_compile(struct slice text, struct pattern **out)
{
    if (text.n > PATTERN_MAX_BYTES)
        return error_at(text, PATTERN_MAX_BYTES, "the limit of %d bytes is exceeded",
                        PATTERN_MAX_BYTES);
    struct pattern *p = must_zero(sizeof *p);
    p->arena = ARENA_UNLIMITED;
    p->text = arena_copy(&p->arena, text);
    err_t e = compile_text(p);
    if (e)
        pattern_free(p);
    else
        *out = p;
    return e;
}

void pattern_free(struct pattern *pattern)
{
    if (!pattern) return;
    arena_done(&pattern->arena);
    free(pattern);
}
