/* rules.c: expands catalog/requests.def, and applies a row to a request. */
#include "auth/rules/readers.h"

#include "codec/remoting/header.h"

#include <assert.h>

enum { HEADER_BYTES_MAX = 512 };

struct row {
    struct rule rule;
    uint32_t actions;
    need_reader *reader;
    const struct header_kind *kind;
    size_t group_at; /* Offsets in the decoded header; 0, which is `present`, means none. */
    size_t topic_at;
    uint64_t group_bit, topic_bit; /* Their bits in `present`. */
    enum resource_type whole;      /* The type of a need without a name, if there is neither. */
};

enum row_id {
#define GUARDED_REQUEST(request, ...) ROW_##request,
#include "catalog/requests.def"
};

#define AUDIT_USE_OF(how) .rule.form = RULE_FORM_##how
#define AUDIT_USE AUDIT_USE_OF(TARGET)
#define AUDIT_CHANGE(how) AUDIT_USE_OF(how), .rule.is_change = true

#define PUB ACTION_PUB
#define SUB ACTION_SUB
#define CREATE ACTION_CREATE
#define UPDATE ACTION_UPDATE
#define DELETE ACTION_DELETE
#define GET ACTION_GET
#define LIST ACTION_LIST
#define ELSE_SUB RULE_ELSE_SUB

#define NEEDS(wanted) .rule.access = ACCESS_NEEDS, .actions = (wanted)
#define NAMED(what, header, field)                                                                 \
    .what##_at = offsetof(struct header##_header, field), .what##_bit = UINT64_C(1)                \
                                                                        << header##_HAS_##field
#define RIGHTS_TOPIC(header, field, want)                                                          \
    NEEDS(want), .kind = &header##_kind, NAMED(topic, header, field)
#define RIGHTS_GROUP(header, field, want)                                                          \
    NEEDS(want), .kind = &header##_kind, NAMED(group, header, field)
#define RIGHTS_BOTH(header, field, want)                                                           \
    RIGHTS_GROUP(header, field, want), NAMED(topic, header, topic)
#define RIGHTS_CLUSTER(want) NEEDS(want), .whole = RESOURCE_CLUSTER
#define RIGHTS_ALL_TOPICS(want) NEEDS(want), .whole = RESOURCE_TOPIC
#define RIGHTS_ALL_GROUPS(want) NEEDS(want), .whole = RESOURCE_GROUP
#define RIGHTS_READER(name) .rule.access = ACCESS_NEEDS, .reader = needs_of_##name
#define RIGHTS_FILTERS(rights) .rule.filters = true, RIGHTS_##rights
#define RIGHTS_TOKEN .rule.access = ACCESS_TOKEN, .reader = needs_of_nothing
#define RIGHTS_OPEN_AT_NAMESRV(name)                                                               \
    .rule.access = ACCESS_OPEN_AT_NAMESRV, .reader = needs_of_##name
#define RIGHTS_SUPER .rule.access = ACCESS_SUPER, .reader = needs_of_nothing
#define RIGHTS_SUPER_OR_SELF .rule.access = ACCESS_SUPER_OR_SELF, .reader = needs_of_nothing

static const struct row rows[] = {
#define GUARDED_REQUEST(request, code, audit, rights)                                              \
    {.rule.name = #request, AUDIT_##audit, RIGHTS_##rights},
#include "catalog/requests.def"
};

static const struct row unlisted = {AUDIT_CHANGE(TARGET), RIGHTS_SUPER};

static const struct row *find_row(int32_t code)
{
    switch (code) {
#define GUARDED_REQUEST(request, number, ...)                                                      \
    case number: {                                                                                 \
        return &rows[ROW_##request];                                                               \
    }
#include "catalog/requests.def"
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
    err_t e = header_decode_only(row->kind, frame, row->group_bit | row->topic_bit, header);
    if (e) return e;
    struct slice group = name_at(row->kind, header, row->group_at);
    struct slice topic = name_at(row->kind, header, row->topic_at);
    /* A request without names needs no right, so it passes only if its whole header is valid. */
    if (!group.p && !topic.p) return header_decode(row->kind, frame, header);
    return rule_visit_names(group, topic, row->actions, visit, ctx);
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
