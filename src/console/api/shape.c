#include "console/api/shape.h"

#include <assert.h>

static size_t member_length(struct slice text)
{
    size_t n = 0;
    int depth = 0;
    for (; n < text.n && (depth || text.p[n] != ' '); n++) {
        depth += text.p[n] == '[' || text.p[n] == '{';
        depth -= text.p[n] == ']' || text.p[n] == '}';
    }
    assert(depth == 0);
    return n;
}

bool shape_next(struct slice *rest, struct shape_member *out)
{
    if (!rest->n) return false;
    struct slice text = slice_of(rest->p, member_length(*rest));
    assert(text.n);
    *rest = slice_skip(*rest, text.n + 1);
    *out = (struct shape_member){.is_required = text.p[text.n - 1] == '!'};
    text.n -= out->is_required;
    slice_split(&text, ':', &out->name);
    out->type = text;
    if (text.n && (text.p[0] == '[' || text.p[0] == '{')) {
        out->type.n = 1;
        out->members = slice_of(text.p + 1, text.n - 2);
    }
    return true;
}

bool shape_find(struct slice shape, struct slice name, struct shape_member *out)
{
    while (shape_next(&shape, out)) {
        if (slice_eq(out->name, name)) return true;
    }
    return false;
}
