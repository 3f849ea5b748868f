/* The user's functions before and after each message that is sent. */
#include "client/producer/producer.h"

#include <stdlib.h>

struct hooked {
    sky_after_send_fn *after;
    void *user;
    size_t count;
    void **states;
    const struct sky_message *messages[];
};

void sky_producer_options_set_hooks(struct sky_producer_options *o, sky_before_send_fn *before, sky_after_send_fn *after,
                                    void *user)
{
    o->before = before;
    o->after = after;
    o->hook_user = user;
}

struct hooked *hooks_before(const struct sky_producer *p, const struct sky_message *const **messages, size_t count)
{
    const struct sky_producer_options *o = &p->options;
    if (!count || (!o->before && !o->after)) return NULL;
    struct hooked *h = must_alloc(sizeof *h + count * sizeof(struct sky_message *));
    *h = (struct hooked){o->after, o->hook_user, count, must_zero(count * sizeof(void *))};
    for (size_t i = 0; i < count; i++) {
        struct sky_message *copy = message_copy((*messages)[i]);
        if (o->before) h->states[i] = o->before(h->user, copy);
        h->messages[i] = copy;
    }
    *messages = h->messages;
    return h;
}

void hooks_after(struct hooked *h, const struct sky_error *e, const struct sky_receipt *r)
{
    if (!h) return;
    for (size_t i = 0; i < h->count; i++) {
        if (h->after) h->after(h->user, h->states[i], h->messages[i], e, r);
        sky_message_free((struct sky_message *)h->messages[i]);
    }
    free(h->states);
    free(h);
}
