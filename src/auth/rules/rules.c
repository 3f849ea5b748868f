/* rules.c: expands catalog/rights.def, and applies a row to a request. */
#include "auth/rules/readers.h"

#include "codec/remoting/header.h"
#include "codec/remoting/requests.h"

#include <assert.h>

enum { HEADER_BYTES_MAX = 512 };

struct row {
    struct rule rule;
    uint32_t actions;
    need_reader *reader;
    const struct header_kind *kind;
    size_t group_at; /* Offsets in the decoded header; 0, which is `present`, means none. */
    size_t topic_at;
    enum resource_type whole; /* The type of a need without a name, if there is neither. */
};

enum row_id {
#define RIGHT(request, effect, rule) ROW_##request,
#include "catalog/rights.def"
#undef RIGHT
};

#define USE false
#define CHANGE true
#define PUB ACTION_PUB
#define SUB ACTION_SUB
#define CREATE ACTION_CREATE
#define UPDATE ACTION_UPDATE
#define DELETE ACTION_DELETE
#define GET ACTION_GET
#define LIST ACTION_LIST

#define NEEDS(wanted) .rule.access = ACCESS_NEEDS, .actions = (wanted)
#define AT(header, field) offsetof(struct header##_header, field)
#define TOPIC(header, field, want)                                                                 \
    NEEDS(want), .kind = &header##_kind, .topic_at = AT(header, field)
#define GROUP(header, field, want)                                                                 \
    NEEDS(want), .kind = &header##_kind, .group_at = AT(header, field)
#define BOTH(header, field, want) GROUP(header, field, want), .topic_at = AT(header, topic)
#define CLUSTER(want) NEEDS(want), .whole = RESOURCE_CLUSTER
#define ALL_TOPICS(want) NEEDS(want), .whole = RESOURCE_TOPIC
#define ALL_GROUPS(want) NEEDS(want), .whole = RESOURCE_GROUP
#define READER(name) .rule.access = ACCESS_NEEDS, .reader = needs_of_##name
#define TOKEN .rule.access = ACCESS_TOKEN, .reader = needs_of_nothing
#define OPEN_AT_NAMESRV(name) .rule.access = ACCESS_OPEN_AT_NAMESRV, .reader = needs_of_##name
#define SUPER .rule.access = ACCESS_SUPER, .reader = needs_of_nothing
#define SUPER_OR_SELF .rule.access = ACCESS_SUPER_OR_SELF, .reader = needs_of_nothing

static const struct row rows[] = {
#define RIGHT(request, effect, needs) {.rule.name = #request, .rule.is_change = (effect), needs},
#include "catalog/rights.def"
#undef RIGHT
};

static const struct row unlisted = {.rule.is_change = true, SUPER};

static const struct row *find_row(int32_t code)
{
    switch (code) {
#define RIGHT(request, effect, rule)                                                               \
    case REQUEST_##request:                                                                        \
        return &rows[ROW_##request];
#include "catalog/rights.def"
#undef RIGHT
    default: return &unlisted;
    }
}

const struct rule *rule_find(int32_t code)
{
    return &find_row(code)->rule;
}

/* Returns the name in a field of a decoded header; p is NULL if it needs nothing. */
static struct slice name_at(const struct header_kind *kind, const uint8_t *header, size_t at)
{
    struct slice name = {0};
    if (!at) return name;
    memcpy(&name, header + at, sizeof name);
    if (name.n) return name;
    for (size_t i = 0; i < kind->count; i++)
        if (kind->rows[i].at == at && kind->rows[i].need == REQUIRED) return SLICE("");
    return (struct slice){0};
}

static err_t visit_header(const struct row *row, const struct frame *frame, need_visitor *visit,
                          void *ctx)
{
    _Alignas(uint64_t) uint8_t header[HEADER_BYTES_MAX];
    assert(row->kind->size <= sizeof header);
    err_t e = header_decode(row->kind, frame, header);
    if (e) return e;
    return rule_visit_names(name_at(row->kind, header, row->group_at),
                            name_at(row->kind, header, row->topic_at), row->actions, visit, ctx);
}

err_t rule_visit_needs(const struct frame *frame, struct slice body, need_visitor *visit, void *ctx)
{
    const struct row *row = find_row(frame->code);
    if (row->kind) return visit_header(row, frame, visit, ctx);
    if (!row->reader) {
        struct need need = {.type = row->whole, .name = SLICE("*"), .actions = row->actions};
        return visit(ctx, &need);
    }
    struct arena arena = ARENA_EMPTY;
    err_t e = row->reader(&(struct reading){frame, body, &arena, visit, ctx});
    arena_done(&arena);
    return e;
}

struct slice rule_subject(const struct frame *frame)
{
    struct get_acl_header h; /* TEST_ACL has the same field. */
    err_t e = header_decode(&get_acl_kind, frame, &h);
    bool names_user = !e && slice_starts(h.subject, SLICE("User:"));
    err_free(e);
    return names_user ? slice_skip(h.subject, SLICE("User:").n) : SLICE("");
}
