#include "admin/message/edit.h"

#include "base/utf8.h"

enum { SHOWN_BODY_MAX_BYTES = 1024 };

const char *admin_conceal_body(const struct admin_value *values, size_t count, struct slice body)
{
    (void)values;
    (void)count;
    bool is_shown = body.n <= SHOWN_BODY_MAX_BYTES && !memchr(body.p, 0, body.n);
    return is_shown && utf8_is_valid(body) ? NULL : "--body-file FILE";
}

static err_t read_body(struct job *j, struct slice *out)
{
    struct slice body = job_param(j, "body"), path = job_param(j, "body-file");
    if (!body.p && !path.p) return NULL;
    if (body.p && path.p) return err_new(ERR_USAGE, "give only one of --body and --body-file");
    err_t e = path.p ? job_read_file(j, path, &body) : NULL;
    if (!e && (!body.n || body.n > API_BODY_MAX_BYTES))
        e = err_new(ERR_USAGE, "the body must have from 1 byte to %d MiB",
                    API_BODY_MAX_BYTES >> 20);
    if (!e) *out = body;
    return e;
}

static err_t put_changes(const struct params *p, struct buf *out)
{
    err_t e = NULL;
    if (param_has(p, "tags")) e = message_edit_put(out, SLICE("TAGS"), param_get(p, "tags"));
    if (!e && param_has(p, "key")) e = message_edit_put(out, SLICE("KEYS"), param_get(p, "key"));
    for (size_t i = 0; !e && i < p->repeated_count; i++) {
        struct slice value = p->repeated[i], name = {0};
        slice_split(&value, '=', &name);
        if (!name.n || name.n == p->repeated[i].n)
            return err_new(ERR_USAGE, "--property must be NAME=VALUE, or NAME= to remove it");
        e = message_edit_put(out, name, value);
    }
    return e;
}

err_t edit_read(struct job *j, struct message_edit *out)
{
    struct buf changes = BUF_EMPTY;
    err_t e = put_changes(j->params, &changes);
    struct message_edit edit = {.changes = job_copy(j, buf_slice(&changes))};
    buf_done(&changes);
    if (!e) e = message_edit_check(&edit);
    if (!e) e = read_body(j, &edit.body);
    if (!e) *out = edit;
    return e;
}

err_t edit_apply(struct job *j, const struct message_edit *edit, struct found *f)
{
    struct buf text = BUF_EMPTY;
    err_t e = message_edit_apply(edit, &f->message, &text);
    if (!e) f->message.properties = job_copy(j, f->message.properties);
    buf_done(&text);
    return e;
}
