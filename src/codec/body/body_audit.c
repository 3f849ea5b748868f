#include "codec/body/body_audit.h"

#define FIELD(member, wire, type)                                                                  \
    {                                                                                              \
        wire, offsetof(struct audit_row, member), &bean_##type                                     \
    }

static const struct bean_field row_fields[] = {
    FIELD(is_authenticated, "authenticated", bool),
    FIELD(detail, "detail", text),
    FIELD(event, "event", text),
    FIELD(outcome, "outcome", text),
    FIELD(request, "request", text),
    FIELD(sequence, "sequence", i64),
    FIELD(server, "server", text),
    FIELD(source, "source", text),
    FIELD(target, "target", text),
    FIELD(time_ms, "time", i64),
    FIELD(user, "user", text),
};
static const struct bean row_bean = BEAN(struct audit_row, row_fields, NULL);

static const struct bean_field list_fields[] = {
    {"enabled", offsetof(struct audit_list, is_enabled), &bean_bool},
    {"entries", offsetof(struct audit_list, rows), &bean_list, &row_bean},
};
const struct bean audit_list_bean = BEAN(struct audit_list, list_fields, NULL);
