/* warnings.c: entries of a file that are valid, but probably mean something else. */
#include "admin/definitions_file/file.h"
#include "admin/definitions_file/parts.h"
#include "admin/definitions_file/wire.h"

#include "admin/pattern_check.h"
#include "base/text.h"
#include "codec/retention_rule.h"

#include <ctype.h>

void decl_file_warn(struct decl_file *file, err_t warning)
{
    struct slice text = slice_text(err_text(warning));
    if (file->warnings.count == DECL_WARNINGS_MAX) text = SLICE("further warnings are left out");
    if (file->warnings.count <= DECL_WARNINGS_MAX)
        *DECL_APPEND(file->arena, file->warnings) = arena_copy(file->arena, text);
    err_free(warning);
}

static void warn(struct decl_file *file, const struct decl *decl, struct slice subject,
                 const char *why)
{
    if (!why) return;
    err_t e = err_new(ERR_CONFIG, "%.*s: %s", SLICE_ARG(subject), why);
    decl_file_warn(file, decl_file_blame(decl, e));
}

/* The placeholders of MQTT filters start with a lowercase letter. */
static const char *check_variables(struct slice text)
{
    for (size_t i = 0; i + 2 < text.n; i++) {
        if (text.p[i] == '$' && strchr("{(", text.p[i + 1]) && isupper(text.p[i + 2]))
            return "variables are not expanded, so the text is used as it is";
    }
    return NULL;
}

static const char *check_part(const struct decl_part *part)
{
    if (part->field->type == VALUE_ACL) return pattern_check_resource(part->key);
    if (decl_is_secret(part->field) || !strcmp(part->field->name, "template")) return NULL;
    if (text_contains(part->key, ATTRIBUTE_RESERVE_TIME) && slice_eq(part->value, SLICE("-1")))
        return "-1 means the broker's time; to keep all messages, write forever";
    return check_variables(part->value);
}

static const char *check_queues(const struct decl *topic)
{
    int64_t read = 0, written = 0;
    slice_to_i64(*decl_value(topic, "readQueueNums"), &read);
    slice_to_i64(*decl_value(topic, "writeQueueNums"), &written);
    return read < written ? "it is below writeQueueNums, so some queues get no consumer" : NULL;
}

void decl_find_warnings(struct decl_file *file, const struct decl *decl)
{
    struct arena scratch = {.limit = SIZE_MAX};
    warn(file, decl, SLICE("name"), check_variables(decl->name));
    for (size_t field = 0; field < decl_schemas[decl->kind].field_count; field++) {
        struct decl_parts parts = decl_split(decl, field, &scratch);
        for (size_t i = 0; i < parts.count; i++) {
            const struct decl_part *part = &parts.items[i];
            warn(file, decl, part->key.n ? part->key : slice_text(part->field->name),
                 check_part(part));
        }
    }
    if (decl->kind == DECL_TOPIC) warn(file, decl, SLICE("readQueueNums"), check_queues(decl));
    if (decl->kind == DECL_QUOTA && text_contains(decl->name, "*"))
        warn(file, decl, SLICE("name"), "it has no wildcards; default-user applies to all users");
    if (decl->kind == DECL_RULE)
        warn(file, decl, slice_text(decl_value(decl, "tags")->p ? "tags" : "pattern"),
             pattern_check_rule(decl_write_members(decl, NULL, &scratch)));
    arena_done(&scratch);
}
