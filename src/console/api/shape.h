/* shape.h: the notation in which a route lists the members of its response.
 *
 *     "topic! queues:int groups:texts route:[brokerName! perm]! page:{size:int}"
 *
 * Members are separated by spaces. A member is NAME, then :TYPE unless it is text, then ! if it is
 * always there and never null. TYPE is int, time (ms since 1970), number, bool, texts (an array),
 * map (an object of texts), [MEMBERS] for an array of objects, or {MEMBERS} for an object.
 * Shapes are constants, so faults are asserted.
 */
#ifndef SKYLARK_CONSOLE_API_SHAPE_H
#define SKYLARK_CONSOLE_API_SHAPE_H

#include "base/slice.h"

struct shape_member {
    struct slice name;
    struct slice type;    /* Empty for text; "[" or "{" for nested members. */
    struct slice members; /* The nested members. */
    bool is_required;
};

/* Cuts the first member off `rest`. Returns false if there is none. */
bool shape_next(struct slice *rest, struct shape_member *out);
bool shape_find(struct slice shape, struct slice name, struct shape_member *out);

#endif
