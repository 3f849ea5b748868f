#include "client/pop.h"

static void on_settled(void *ctx, struct sky_error *e, const char *handle)
{
    struct member *m = ctx;
    (void)handle;
    if (e) log_warn("pop.not_settled group=\"%s\" why=\"%s\"", m->group, sky_error_text(e));
    sky_error_free(e);
    m->errands--;
    member_settle(m);
}

struct pop_lease pop_lease_of(const struct member *m, const struct sky_message *message)
{
    const struct arrival *a = message->arrival;
    return (struct pop_lease){m->group, a->pop_topic, a->id, a->handle, a->broker};
}

static struct pop_lease begin_settling(struct member *m, const struct sky_message *message)
{
    m->errands++;
    return pop_lease_of(m, message);
}

void pop_ack(struct member *m, const struct sky_message *message)
{
    struct pop_lease l = begin_settling(m, message);
    m->client->pop->ack(m, &l, on_settled, m);
}

void pop_delay(struct member *m, const struct sky_message *message, int64_t ms, bool untried)
{
    struct pop_lease l = begin_settling(m, message);
    m->client->pop->change_invisible(m, &l, ms, untried, on_settled, m);
}

void pop_dead_letter(struct member *m, const struct sky_message *message)
{
    struct pop_lease l = begin_settling(m, message);
    m->client->pop->dead_letter(m, &l, on_settled, m);
}

bool pop_admit(struct member *m, const struct selection *s, int32_t max_reconsume_times, const struct sky_message *message)
{
    if (!selection_wants(s, slice_text(sky_message_tag(message)))) pop_ack(m, message);
    else if (message->arrival->reconsume_times > max_reconsume_times) pop_dead_letter(m, message);
    else return true;
    return false;
}
