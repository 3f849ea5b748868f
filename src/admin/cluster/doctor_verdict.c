/* The overall verdict of `doctor`. Unlike `healthy`, it also covers clients and missing checks. */
#include "admin/cluster/doctor.h"
#include "base/text.h"

static const struct {
    const char *name, *words;
} verdicts[CONCERN_COUNT] = {
    [CONCERN_ERROR] = {"errors", "The cluster has errors"},
    [CONCERN_CLIENTS] = {"clients_affected", "Clients are refused, stalled or failing"},
    [CONCERN_UNCHECKED] = {"incomplete", "Not everything was checked"},
    [CONCERN_WARNING] = {"warnings", "Warnings need a look"},
};

static bool is_listed(struct slice list, const char *name)
{
    for (struct slice item; text_next_item(&list, ',', &item);) {
        if (slice_eq(item, slice_text(name))) return true;
    }
    return false;
}

void doctor_note_concern(struct job *job, enum concern concern, const char *name)
{
    struct slice *list = &((struct examination *)job->state)->concerns[concern];
    if (!list->n)
        *list = job_copy(job, slice_text(name));
    else if (!is_listed(*list, name))
        *list = job_text(job, "%.*s, %s", SLICE_ARG(*list), name);
}

static bool affects_clients(const struct examination *x, const char *check)
{
    return x->adds_group_causes ||
           is_listed(SLICE("refusals,replies,read-only route,topic permission,consumer group,dead "
                           "letters,transactions"),
                     check);
}

void doctor_count_row(struct job *job, enum verdict verdict, const char *check,
                      struct slice finding)
{
    if (verdict == VERDICT_FINE) return;
    if (!strcmp(check, "not checked"))
        doctor_note_concern(job, CONCERN_UNCHECKED, "see the rows 'not checked'");
    else if (slice_starts(finding, SLICE("not checked")))
        doctor_note_concern(job, CONCERN_UNCHECKED, check);
    else if (verdict == VERDICT_WRONG)
        doctor_note_concern(job, CONCERN_ERROR, check);
    else
        doctor_note_concern(
            job, affects_clients(job->state, check) ? CONCERN_CLIENTS : CONCERN_WARNING, check);
}

static void put_first_line(struct outcome *outcome, struct slice text)
{
    size_t before = outcome->items.count;
    outcome_line(outcome, "%.*s", SLICE_ARG(text));
    if (outcome->items.count == before) return;
    struct outcome_item *items = outcome->items.items, line = items[before];
    memmove(items + 1, items, before * sizeof *items);
    items[0] = line;
}

void doctor_put_verdict(struct job *job, bool is_healthy)
{
    const struct examination *x = job->state;
    const char *name = NULL;
    struct buf text = BUF_EMPTY;
    if (x->is_own) doctor_note_concern(job, CONCERN_UNCHECKED, "the servers and other users");
    if (x->is_incomplete || x->refused)
        doctor_note_concern(job, CONCERN_UNCHECKED, "some requests failed");
    for (size_t i = 0; i < CONCERN_COUNT; i++) {
        if (!x->concerns[i].n) continue;
        if (!name) name = verdicts[i].name;
        buf_printf(&text, "%s: %.*s. ", verdicts[i].words, SLICE_ARG(x->concerns[i]));
    }
    if (!name) buf_put_text(&text, "No check found a problem. ");
    if (is_healthy && x->concerns[CONCERN_CLIENTS].n)
        buf_put_text(&text, "'healthy' and the exit status cover only the servers. ");
    buf_put_slice(&text, x->idle_topics);
    put_first_line(&job->outcome, slice_trim(buf_slice(&text)));
    buf_done(&text);
    outcome_text(&job->outcome, SLICE("verdict"), slice_text(name ? name : "no_findings"));
    outcome_flag(&job->outcome, "healthy", is_healthy);
}
