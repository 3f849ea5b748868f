/* Finds the consumers that are connected and do no work: stuck, silent or excluded ones. */
#include "broker/why/diagnosis.h"

#include "broker/exclusions.h"

enum { SECOND_MS = 1000 };

struct absentees {
    int64_t count;
    struct slice first;
    const char *names;
};

static void add_absentee(struct diagnosis *diagnosis, struct absentees *all, struct slice client_id)
{
    enum { NAMES_MAX = 5 };
    if (!all->count++) all->first = client_id;
    if (diagnosis->counts_only || all->count > NAMES_MAX + 1) return;
    struct slice name = all->count > NAMES_MAX ? SLICE("others") : answer_excerpt(client_id);
    all->names = answer_format(diagnosis->answer, "%s%s%.*s", all->count > 1 ? all->names : "",
                               all->count > 1 ? ", " : "", SLICE_ARG(name));
}

static const char *name_absentees(struct diagnosis *diagnosis, const struct absentees *all)
{
    return answer_format(diagnosis->answer, all->count > 1 ? "consumers %s are" : "consumer %s is",
                         all->names);
}

static void report_silent(struct diagnosis *diagnosis, const struct absentees *silent,
                          int64_t silent_ms)
{
    if (!silent->count || !findings_add(diagnosis, CAUSE_CONSUMER_SILENT, silent->count)) return;
    findings_describe(diagnosis,
                      "%s connected but silent, with no answer for %lld s, and so get%s no queues",
                      name_absentees(diagnosis, silent), (long long)(silent_ms / SECOND_MS),
                      silent->count > 1 ? "" : "s");
}

static void report_excluded(struct diagnosis *diagnosis, const struct absentees *excluded,
                            bool are_all)
{
    enum cause cause = are_all ? CAUSE_ALL_CONSUMERS_EXCLUDED : CAUSE_CONSUMER_EXCLUDED;
    if (!excluded->count || !findings_add(diagnosis, cause, excluded->count)) return;
    findings_describe(diagnosis, "%s excluded from group %.*s%s",
                      name_absentees(diagnosis, excluded), SLICE_ARG(diagnosis->group),
                      are_all ? ", which has no other consumer" : "");
    findings_blame(diagnosis, excluded->first);
}

/* A consumer that has left a dead proxy keeps its old connection here for a while. */
static bool answers_elsewhere(const struct member *silent)
{
    MEMBERS_EACH(silent->group, node)
    {
        const struct client *other = MEMBER_OF(node)->client;
        if (other->silence.state == CLIENT_ANSWERS && !strcmp(other->id, silent->client->id))
            return true;
    }
    return false;
}

void membership_check_group(struct diagnosis *diagnosis)
{
    struct absentees silent = {0}, excluded = {0};
    int64_t others = 0, silent_ms = INT64_MAX;
    const struct guest *guest;
    for (size_t at = 0; diagnosis->proxied &&
                        (guest = guests_next(&diagnosis->broker->guests, diagnosis->group, &at));) {
        if (exclusions_name_client(diagnosis->broker, diagnosis->group, guest->row.client_id)) {
            add_absentee(diagnosis, &excluded, guest->row.client_id);
            continue;
        }
        others++;
        if (guest->row.held || guest->row.stalled_ms <= 0) continue;
        add_absentee(diagnosis, &silent, guest->row.client_id);
        if (guest->row.stalled_ms < silent_ms) silent_ms = guest->row.stalled_ms;
    }
    if (diagnosis->members) {
        MEMBERS_EACH(diagnosis->members, node)
        {
            const struct member *member = MEMBER_OF(node);
            const struct client *client = member->client;
            if (members_is_alias(member)) continue;
            others += !member->is_excluded;
            if (member->is_excluded) {
                add_absentee(diagnosis, &excluded, slice_text(client->id));
            } else if (client->silence.state == CLIENT_SILENT && !answers_elsewhere(member)) {
                add_absentee(diagnosis, &silent, slice_text(client->id));
                int64_t ms = tasks_mono_ms(diagnosis->broker->tasks) - client->silence.asked_ms;
                if (ms < silent_ms) silent_ms = ms;
            }
        }
    }
    report_silent(diagnosis, &silent, silent_ms);
    report_excluded(diagnosis, &excluded, !others);
}

const char *membership_describe_absence(const struct diagnosis *diagnosis, struct slice client_id)
{
    const struct client *client =
        members_consumer_by_id(&diagnosis->broker->members, diagnosis->group, client_id);
    if (!client) return "is no longer a consumer of the group";
    if (exclusions_name_client(diagnosis->broker, diagnosis->group, client_id))
        return "is excluded from the group";
    return client->silence.state == CLIENT_SILENT ? "is silent" : NULL;
}
