#include "broker/intake/refusals.h"

#include "base/buf.h"

#include <stdlib.h>

void refusals_done(struct refusals *r)
{
    free(r->ring);
    *r = (struct refusals){NULL, 0};
}

static void copy_text(char *to, size_t size, struct slice text)
{
    *slice_move((uint8_t *)to, slice_of(text.p, text.n < size ? text.n : size - 1)) = 0;
}

void refusals_add(struct refusals *r, int64_t at_ms, struct slice topic, const char *client, int32_t code, const char *text)
{
    if (!r->ring) r->ring = must_zero(REFUSALS_MAX * sizeof *r->ring);
    struct refusal *one = &r->ring[r->next++ % REFUSALS_MAX];
    one->at_ms = at_ms;
    one->code = code;
    copy_text(one->topic, sizeof one->topic, topic);
    copy_text(one->client, sizeof one->client, slice_text(client));
    copy_text(one->text, sizeof one->text, slice_text(text));
}

const struct refusal *refusals_find(const struct refusals *r, struct slice topic)
{
    if (!r->ring) return NULL;
    for (size_t back = 1; back <= REFUSALS_MAX && back <= r->next; back++) {
        const struct refusal *one = &r->ring[(r->next - back) % REFUSALS_MAX];
        if (slice_eq(slice_text(one->topic), topic)) return one;
    }
    return NULL;
}
