/* Delays the creation of a topic that was just deleted, until each other running group has applied
 * the deletion or has had the time to save that it is cut off (BD9). */
#include "broker/definitions/state.h"

#include "broker/cluster_client.h"
#include "broker/replicated/replicated.h"
#include "codec/body/body_definitions.h"
#include "codec/remoting/requests.h"

#include <stdlib.h>

/* It leaves a step and a save to the other group, and is less than mqadmin's timeout of 5 s. */
enum { DELAY_MAX_MS = CUT_OFF_MS + 400 };

struct recent_deletion {
    int64_t number, seen_ms;
};

static bool is_unconfirmed(const struct broker_definitions *d, const struct recent_deletion *recent)
{
    return recent->number >= d->recreations.confirmed.count &&
           definitions_now(d) - recent->seen_ms < DELAY_MAX_MS;
}

void recreation_note_deletion(struct broker_definitions *d, struct slice topic)
{
    struct recreations *r = &d->recreations;
    struct recent_deletion *recent = must_alloc(sizeof *recent);
    *recent = (struct recent_deletion){++r->last_number, definitions_now(d)};
    free(map_remove(&r->recent, topic));
    map_put(&r->recent, topic, recent);
}

static const struct definition *next_peer(const struct broker_definitions *d, size_t *at)
{
    const struct definition *record;
    while ((record = definitions_next(d->engine, SLICE(DEFINITION_MEMBER), at))) {
        bool is_own = slice_eq(record->name, slice_text(d->broker->cfg->broker.name));
        if (definition_is_live(record) && !is_own) break;
    }
    return record;
}

bool recreation_must_wait(const struct broker_definitions *d, struct slice topic)
{
    if (!replicated_is_on(d->broker) || !next_peer(d, &(size_t){0})) return false;
    if (map_get(&d->kinds[KIND_INDEX_topic].deleting, topic)) return true;
    const struct recent_deletion *recent = map_get(&d->recreations.recent, topic);
    const struct recent_deletion of_earlier_leader = {0, d->started_ms};
    return is_unconfirmed(d, recent ? recent : &of_earlier_leader);
}

/* --- asking the other groups --- */

static void end_request(struct broker_definitions *d)
{
    struct recreations *r = &d->recreations;
    if (--r->unanswered) return;
    if (r->is_any_behind) {
        r->retry_ms = definitions_now(d) + STEP_MS;
    } else {
        r->confirmed = r->asked;
        definitions_wake(d);
    }
}

static void on_report(void *ctx, err_t e, const struct rpc_reply *reply)
{
    struct broker_definitions *d = ctx;
    struct arena arena = ARENA_EMPTY;
    struct definitions_report report = {0};
    if (!e && reply->frame->code == RESPONSE_SUCCESS)
        e = bean_decode(&definitions_report_bean, reply->frame->body, &arena, "status", &report);
    d->recreations.is_any_behind |= e || report.sequence < d->recreations.asked.sequence;
    err_drop(e, "the group is asked again, until the delay is over");
    arena_done(&arena);
    end_request(d);
}

/* A group without a registered leader is down, and must not make commands time out. */
static void on_listed(void *ctx, err_t e, const struct cluster_view *view)
{
    struct broker_definitions *d = ctx;
    const struct rpc_request request = {
        .code = REQUEST_GET_DEFINITIONS_STATUS, .done = on_report, .ctx = d};
    const struct definition *peer;
    d->recreations.is_any_behind = !view;
    err_drop(e, "the name servers are asked again, until the delay is over");
    for (size_t at = 0; view && d->engine && (peer = next_peer(d, &at));) {
        if (!route_master_named(view->route.brokers.items, view->route.brokers.count, peer->name).n)
            continue;
        d->recreations.unanswered++;
        broker_ask_sibling(d->broker, peer->name, &request);
    }
    end_request(d);
}

void recreation_await(struct broker_definitions *d, int64_t sequence)
{
    d->recreations.wanted = (struct deletions_seen){d->recreations.last_number + 1, sequence};
}

void recreation_ask(struct broker_definitions *d)
{
    struct recreations *r = &d->recreations;
    if (r->unanswered || definitions_now(d) < r->retry_ms) return;
    if (r->wanted.count <= r->confirmed.count) return;
    r->asked = r->wanted;
    r->unanswered = 1;
    name_servers_list_brokers(broker_name_servers(d->broker), RETRY_MS, on_listed, d);
}

void recreation_step(struct broker_definitions *d)
{
    struct recreations *r = &d->recreations;
    if (definitions_now(d) < r->sweep_ms) return;
    const struct map_entry *entry;
    r->sweep_ms = definitions_now(d) + DELAY_MAX_MS;
    for (size_t at = 0; (entry = map_next(&r->recent, &at));) {
        if (!is_unconfirmed(d, entry->value)) free(map_remove(&r->recent, entry->key));
    }
    if (!r->recent.count) map_done(&r->recent);
}
