#include "sim/definitions/history.h"

#include <assert.h>

/* Numbers have four digits, and leave the two bits of a topic's flags that have a meaning.
 * They lie above the default of popPollingSize. */
enum { FIRST_NUMBER = 1028, NUMBER_STEP = 4 };

#define EACH_CHANGE(h, c)                                                                          \
    for (struct change *c = (h)->changes; c < (h)->changes + (h)->change_count; c++)

struct change *history_add_change(struct edit_history *h, int thing, int group, enum action action)
{
    assert(h->change_count < CHANGES_MAX);
    int number = FIRST_NUMBER + NUMBER_STEP * h->change_count;
    struct change *c = &h->changes[h->change_count++];
    *c = (struct change){
        thing, group, action, number, ++h->now, NEVER, .is_blind = h->may_fork[thing]};
    return c;
}

static void note_applied(struct edit_history *h, struct change *c, int group)
{
    int *known = &h->known[c->thing][group];
    if (c->ended == NEVER) c->ended = ++h->now;
    if (!c->is_blind && *known < c->sent) *known = c->sent;
}

void history_acknowledge_change(struct edit_history *h, struct change *c)
{
    note_applied(h, c, c->group);
    c->acknowledged = ++h->now;
    h->changes_acknowledged++;
}

void history_note_restore(struct edit_history *h, int snapshot)
{
    EACH_CHANGE(h, c)
    {
        if (c->is_refused || c->ended <= snapshot || things[c->thing].kind->survives_forks)
            continue;
        h->may_fork[c->thing] = c->was_removed = true;
        c->is_blind |= c->ended == NEVER;
    }
}

/* What a group must show of a thing: the times at which the last such changes were sent, or 0. */
struct demands {
    int changed, deleted;
};

static struct demands find_demands(struct edit_history *h, int thing, int group, int time)
{
    struct demands demands = {0};
    EACH_CHANGE(h, c)
    {
        if (c->thing != thing || !c->acknowledged || c->acknowledged > time || c->is_blind)
            continue;
        if (c->group != group && !h->is_settled) continue;
        demands.changed = c->sent;
        if (c->action == DELETE) demands.deleted = c->sent;
    }
    return demands;
}

static bool may_happen_after(struct edit_history *h, int thing, enum action action, int time)
{
    EACH_CHANGE(h, c)
    {
        if (c->thing == thing && c->action == action && !c->is_refused && c->ended > time)
            return true;
    }
    return false;
}

void history_observe(struct edit_history *h, int thing, int group, int sent, int number)
{
    struct demands demands = find_demands(h, thing, group, sent);
    const char *name = things[thing].name;
    if (number < FIRST_NUMBER) {
        if (demands.changed && !may_happen_after(h, thing, DELETE, demands.changed))
            ledger_fail(h->ledger, "lost change: group %d lacks %s", group, name);
        return;
    }
    struct change *c = &h->changes[(number - FIRST_NUMBER) / NUMBER_STEP % CHANGES_MAX];
    if (c->number != number || c->thing != thing || c->is_refused)
        ledger_fail(h->ledger, "wrong: group %d has %s %d, which was refused or never sent", group,
                    name, number);
    else if (c->ended < demands.deleted || !may_happen_after(h, thing, CREATE, demands.deleted))
        ledger_fail(h->ledger, "returned: group %d has the deleted %s %d", group, name, number);
    else if (c->ended < demands.changed)
        ledger_fail(h->ledger, "lost change: group %d has the outdated %s %d", group, name, number);
    else
        note_applied(h, c, group);
}

struct probe_send *history_add_send(struct edit_history *h, int thing, int group)
{
    assert(h->send_count < PROBES_MAX);
    struct probe_send *s = &h->sends[h->send_count++];
    *s = (struct probe_send){
        thing, group, h->known[thing][group], NEVER, .sent = ++h->now, .answered = NEVER};
    return s;
}

/* A deletion that ended before this time must spare the message, whenever its group learns of it.
 */
static int find_creation(struct edit_history *h, const struct probe_send *s)
{
    int created = s->known;
    EACH_CHANGE(h, c)
    {
        if (c->is_blind || c->was_removed) continue;
        if (c->thing == s->thing && c->action == CREATE && c->ended < s->sent && c->sent > created)
            created = c->sent;
    }
    return created;
}

/* Deleting a deleted topic changes nothing, so of several deletions in a row the first counts.
 * A creation that overlaps the last deletion may take effect after it. */
static int find_first_deletion(struct edit_history *h, int thing, int last)
{
    int first = 0;
    EACH_CHANGE(h, c)
    {
        if (c->thing != thing || !c->acknowledged || c->sent > last) continue;
        if (c->action == CREATE && c->ended < last) first = 0;
        if (c->action == DELETE && !first) first = c->sent;
    }
    return first;
}

/* Returns whether the leader that took the message still led, unaware of the deletion, when the
 * topic was created again. Without a common clock it cannot tell which came first. */
static bool overlaps_creation(struct edit_history *h, const struct probe_send *s, int deleted)
{
    EACH_CHANGE(h, c)
    {
        if (c->thing == s->thing && c->action == CREATE && !c->is_refused && c->ended > deleted &&
            c->epochs[s->group] == s->epoch && c->known[s->group] < deleted)
            return true;
    }
    return false;
}

/* Returns whether the group may have taken a message after the deletion, without knowing of it. */
static bool may_keep_queues(struct edit_history *h, const struct probe_send *old, int deleted)
{
    for (const struct probe_send *s = h->sends; s < h->sends + h->send_count; s++) {
        if (s->thing == old->thing && s->group == old->group && s->known < deleted &&
            (s->answered > deleted || overlaps_creation(h, s, deleted)))
            return true;
    }
    return h->has_wrong_clock;
}

void history_check_messages(struct edit_history *h)
{
    for (int i = 0; i < h->send_count; i++) {
        const struct probe_send *s = &h->sends[i];
        const char *topic = things[s->thing].name;
        if (s->acknowledged == NEVER) continue;
        bool is_required = !may_happen_after(h, s->thing, DELETE, find_creation(h, s));
        h->messages_required += is_required;
        if (is_required && !s->is_found)
            ledger_fail(h->ledger, "lost message: group %d lacks message %d of %s", s->group, i,
                        topic);
        int deleted = find_demands(h, s->thing, s->group, NEVER).deleted;
        if (s->is_found && s->acknowledged < deleted && !may_keep_queues(h, s, deleted) &&
            !may_keep_queues(h, s, find_first_deletion(h, s->thing, deleted)))
            ledger_fail(h->ledger, "returned: group %d has message %d of the deleted %s", s->group,
                        i, topic);
    }
}
