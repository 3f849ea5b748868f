#include "broker/assign/sharers.h"

#include "base/text.h"
#include "broker/classes/classes.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

static struct slice name_class(uint64_t class_id, struct arena *arena)
{
    char text[sizeof "0123456789abcdef"];
    snprintf(text, sizeof text, "%016" PRIx64, class_id);
    return class_id ? arena_copy(arena, slice_text(text)) : SLICE("");
}

static void sort_unique(struct sharer_list *s)
{
    size_t kept = 0;
    qsort(s->clients, s->count, sizeof *s->clients, text_order);
    for (size_t i = 0; i < s->count; i++)
        if (!kept || !slice_eq(s->clients[kept - 1], s->clients[i]))
            s->clients[kept++] = s->clients[i];
    s->count = kept;
}

struct sharer_list sharers_find(struct broker *b, const struct assignment_query *q,
                                struct arena *arena)
{
    struct class_request asker = {.group = q->group, .client_id = q->client_id};
    uint64_t class_id = classes_sender_class(b, &asker);
    bool isolated = classes_mode(b, q->group) == CONSISTENCY_ISOLATE;
    struct sharer_list s = {.class_name = name_class(class_id, arena)};
    struct member_group *g = members_consumers(&b->members, q->group);
    if (g) s.clients = arena_take(arena, (g->count + 1) * sizeof *s.clients);
    if (!s.clients) return s;
    MEMBERS_EACH(g, node)
    {
        const struct member *m = MEMBER_OF(node);
        if (!member_takes_queues(m)) continue;
        if (isolated && (m->class_id != class_id || !members_own_interest(g, m, q->topic)))
            continue;
        s.clients[s.count++] = slice_text(m->client->id);
    }
    sort_unique(&s);
    return s;
}
