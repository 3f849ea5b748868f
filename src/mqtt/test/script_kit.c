#include "mqtt/test/script_kit.h"

#include "mqtt/state/flights.h"
#include "mqtt/state/queue.h"

#include <assert.h>
#include <stdio.h>

/* --- the stored state, as text --- */

static void show_delivery(struct buf *out, const struct delivery *delivery)
{
    buf_printf(out, " [%lld q%d r%d", (long long)delivery->log_offset, delivery->qos,
               delivery->retain);
    if (delivery->is_page)
        buf_printf(out, " page %lld of %lld", (long long)delivery->page->log_offset,
                   (long long)delivery->page->count);
    for (uint32_t i = 0; i < delivery->id_count; i++)
        buf_printf(out, " %u", delivery_ids(delivery)[i]);
    buf_put_text(out, "]");
}

static void show_queue(struct buf *out, const struct queue *queue)
{
    buf_printf(out, " queue full=%d", queue->full);
    for (uint32_t i = 0; i < queue->deliveries.count; i++)
        if (queue_at(queue, i)->qos) show_delivery(out, queue_at(queue, i));
}

static void show_session(struct buf *out, struct session *session)
{
    bool is_durable = session_is_durable(session);
    buf_printf(out, "\nsession %llu expiry=%u connected=%d since=%lld will=%d user=%zu",
               (unsigned long long)session->id, session->expiry_s, session->connected,
               (long long)session->since_ms, session->will != NULL, session->identity.user.n);
    LIST_EACH(&session->subscriptions, node) {
        const struct subscription *each = LIST_OWNER(node, struct subscription, node);
        if (!is_durable && !each->group) continue;
        buf_printf(out, " (%.*s q%d %d%d id=%u owed=%lld)", SLICE_ARG(each->filter),
                   each->options.qos, each->options.no_local, each->options.retain_as_published,
                   each->options.identifier,
                   each->pending ? (long long)each->pending->end_offset : 0);
    }
    for (uint32_t i = 0; i < session->flights.count; i++) {
        const struct flight *flight = flight_at(session, i);
        if (!flight_is_journaled(session, flight)) continue;
        buf_printf(out, " flight %u released=%d", flight->packet_id, flight->released);
        show_delivery(out, &flight->delivery);
    }
    if (!is_durable) return;
    show_queue(out, &session->queue);
    for (size_t i = 0; i < received_count(session); i++)
        buf_printf(out, " received %u", received_ids(session)[i]);
}

/* The sweep removes expired messages without a journal entry, so those that expire are left out. */
static void show_retained(struct buf *out, const struct mqtt_engine *engine)
{
    struct retained_scan scan;
    retained_scan_init(&scan, SLICE(""), SLICE(""));
    struct retained *each = NULL;
    for (size_t steps = SIZE_MAX;
         retained_scan_next(&scan, engine->retained, &steps, &each) == RETAINED_FOUND;)
        if (!each->message.expires_ms)
            buf_printf(out, " retained %lld", (long long)each->log_offset);
    retained_scan_done(&scan);
}

/* Shows the entities of `engine` in the order in which `live` has them. */
static void show_state(struct buf *out, const struct mqtt_engine *engine,
                       const struct mqtt_engine *live)
{
    size_t journaled = 0;
    const struct map_entry *entry = NULL;
    for (size_t at = 0; (entry = map_next(&engine->sessions, &at));)
        journaled += ((const struct session *)entry->value)->journaled;
    buf_printf(out, "%zu sessions, %zu groups", journaled, engine->groups.count);
    for (size_t at = 0; (entry = map_next(&live->sessions, &at));) {
        struct session *session = map_get(&engine->sessions, entry->key);
        if (session && session->journaled) show_session(out, session);
    }
    for (size_t at = 0; (entry = map_next(&live->groups, &at));) {
        const struct group *group = map_get(&engine->groups, entry->key);
        if (!group) continue;
        buf_printf(out, "\ngroup %llu members=%u", (unsigned long long)group->id,
                   group->member_count);
        show_queue(out, &group->queue);
    }
    show_retained(out, engine);
}

static void check_replay(struct rig *rig)
{
    mqtt_engine_flush_journal(rig->engine);
    struct mqtt_engine *replayed = rig_replay(rig);
    struct buf live = BUF_EMPTY, restored = BUF_EMPTY;
    show_state(&live, rig->engine, rig->engine);
    show_state(&restored, replayed, rig->engine);
    if (!slice_eq(buf_slice(&live), buf_slice(&restored))) {
        fprintf(stderr, "live: %.*s\nreplayed: %.*s\n", SLICE_ARG(live), SLICE_ARG(restored));
        abort();
    }
    buf_done(&live);
    buf_done(&restored);
    mqtt_engine_free(replayed);
}

/* --- the events --- */

static const char *const client_ids[] = {"a", "b", "c", "d"};
static const char *const topics[] = {"t", "t/1", "t/2", "secret/1", "closed", "t/p2p/a", "$x"};
static const char *const filters[] = {"#",   "t/+",        "t/#",          "t/1",
                                      "+/1", "$share/g/#", "$share/g/t/+", "$share/h/t/#"};

/* Returns a number below `limit`; 0 after the end of the script. */
static unsigned draw(struct slice *script, unsigned limit)
{
    unsigned byte = script->n ? script->p[0] : 0;
    *script = slice_skip(*script, 1);
    return byte % limit;
}

#define DRAW_FROM(script, table) (table)[draw(script, sizeof(table) / sizeof *(table))]

static void play_connect(struct peer *peer, struct slice *script)
{
    static const uint32_t expiries[] = {0, 3, 1000, UINT32_MAX};
    const char *client_id = DRAW_FROM(script, client_ids);
    struct hello hello = {.user = client_id[0] == 'a' ? "boss" : NULL};
    hello.v311 = !draw(script, 4);
    hello.clean = !draw(script, 5);
    hello.expiry_s = DRAW_FROM(script, expiries);
    hello.receive_max = draw(script, 4);
    hello.max_packet_bytes = draw(script, 4) ? 0 : 24;
    hello.keep_alive_s = draw(script, 4) ? 0 : 2;
    hello.will_delay_s = draw(script, 3);
    if (!draw(script, 3)) hello.will_topic = DRAW_FROM(script, topics);
    peer_connect(peer, client_id, hello);
}

static void play_subscribe(struct peer *peer, struct slice *script)
{
    struct mqtt_subscribe_entry entry = {.filter = slice_text(DRAW_FROM(script, filters))};
    entry.qos = (uint8_t)draw(script, 3);
    if (peer->version == MQTT_V5) {
        entry.retain_handling = (uint8_t)draw(script, 3);
        entry.no_local = !draw(script, 4) && entry.filter.p[0] != '$';
        entry.retain_as_published = draw(script, 2);
    }
    peer_subscribe(peer, entry, draw(script, 3));
}

static void play_publish(struct peer *peer, struct slice *script)
{
    static const char *const payloads[] = {"", "x", "y", "a payload that some cannot take"};
    const char *topic = DRAW_FROM(script, topics), *payload = DRAW_FROM(script, payloads);
    int qos = (int)draw(script, 3);
    bool retain = !draw(script, 4);
    uint16_t packet_id = (uint16_t)(1 + draw(script, 4));
    if (peer->client) {
        peer_publish(peer, topic, payload, qos, packet_id, retain);
        return;
    }
    rig_produce(peer->rig, &(struct mqtt_message){
                               .topic = slice_text(topic),
                               .payload = slice_text(payload),
                               .expires_ms = packet_id == 1 ? peer->rig->tasks.wall_ms + 2000 : 0,
                               .qos = (uint8_t)qos,
                               .retain = retain,
                           });
}

static void play_ack(struct peer *peer, struct slice *script)
{
    const struct session *session = peer->client ? peer->client->session : NULL;
    if (!session || !peer->client->sent_count) return;
    const struct flight *flight = flight_at(session, draw(script, peer->client->sent_count));
    enum mqtt_type next = flight->released ? MQTT_PUBCOMP : MQTT_PUBREC;
    peer_ack(peer, flight->delivery.qos == 1 ? MQTT_PUBACK : next, flight->packet_id);
}

static void play_raw(struct peer *peer, struct slice *script)
{
    size_t length = draw(script, 64);
    struct slice bytes = slice_of(script->p, length < script->n ? length : script->n);
    *script = slice_skip(*script, bytes.n);
    if (!peer->client) peer_open(peer);
    if (bytes.n) peer_send_bytes(peer, bytes);
}

static size_t draw_log_end(struct rig *rig, struct slice *script)
{
    size_t count = rig_log_count(rig), lost = draw(script, 4);
    return lost < count ? count - lost : 0;
}

static void play_rare(struct peer *peer, struct slice *script)
{
    struct rig *rig = peer->rig;
    switch (draw(script, 14)) {
    case 0: rig_kill(rig, draw_log_end(rig, script)); break;
    case 1: rig_begin_checkpoint(rig); break;
    case 2: check_replay(rig); break;
    case 3: fake_tasks_advance(&rig->tasks, 20 * (int64_t)draw(script, 200)); break;
    case 4: peer_lose(peer); break;
    case 5: peer_send(peer, (struct mqtt_packet){.type = MQTT_DISCONNECT}); break;
    case 6: peer_unsubscribe(peer, DRAW_FROM(script, filters)); break;
    case 7: peer->is_blocked = true; break;
    case 8: peer_unblock(peer); break;
    case 9: play_raw(peer, script); break;
    case 10: {
        struct slice client_id = slice_text(DRAW_FROM(script, client_ids));
        mqtt_engine_kick(rig->engine, client_id, draw(script, 2));
        break;
    }
    case 11: rig->deleted_below = draw(script, 4) ? 0 : (int64_t)rig->replay_start * 100; break;
    default:
        rig->defers_publishes = !draw(script, 4);
        rig->defers_reads = !draw(script, 4);
        rig->limits_deliveries = draw(script, 2);
        mqtt_engine_resume(rig->engine);
    }
}

static void play_event(struct rig *rig, struct slice *script)
{
    struct peer *peer = &rig->peers[draw(script, RIG_PEERS)];
    buf_clear(&peer->got);
    switch (draw(script, 16)) {
    case 0: play_connect(peer, script); break;
    case 1:
    case 2: (peer->client ? play_subscribe : play_connect)(peer, script); break;
    case 3:
    case 4:
    case 5: play_publish(peer, script); break;
    case 6:
    case 7:
    case 8: play_ack(peer, script); break;
    case 9: peer_ack(peer, MQTT_PUBREL, (uint16_t)(1 + draw(script, 4))); break;
    case 10:
    case 11: fake_tasks_advance(&rig->tasks, 0); break;
    case 12:
    case 13: rig_confirm(rig, draw_log_end(rig, script)); break;
    default: play_rare(peer, script);
    }
}

/* A client that has room must have been sent all that waits for it. */
static void check_nothing_waits(const struct peer *peer)
{
    const struct mqtt_client *client = peer->client;
    if (!client) return;
    assert(!peer->unconsumed && !client->replies.n && client->state != CLIENT_CLOSING);
    struct session *session = client->session;
    if (!session || client->sent_count >= client->window) return;
    assert(client->sent_count == session->flights.count);
    assert(!queue_first(&session->queue) && list_empty(&session->retaining));
    bool takes_all = slice_eq(session->identity.user, SLICE("boss")) &&
                     client->max_packet_bytes == MQTT_REMAINING_MAX_BYTES;
    LIST_EACH(&session->shared, node) {
        const struct subscription *member = LIST_OWNER(node, struct subscription, shared_node);
        assert(!takes_all || !queue_first(&member->group->queue));
    }
}

void script_play(struct rig *rig, struct slice script)
{
    struct config_mqtt *config = &rig->config.mqtt;
    config->p2p = true;
    config->max_queued = draw(&script, 2) ? 1000 : 3;
    config->max_retained = draw(&script, 2) ? 1000 : 2;
    config->max_in_flight = draw(&script, 2) ? 1000 : 4;
    config->recovery_grace_ms = 2000;
    while (script.n)
        play_event(rig, &script);
    rig->defers_publishes = rig->defers_reads = rig->limits_deliveries = false;
    mqtt_engine_resume(rig->engine);
    for (size_t i = 0; i < RIG_PEERS; i++)
        if (rig->peers[i].is_blocked) peer_unblock(&rig->peers[i]);
    rig_settle(rig);
    for (size_t i = 0; i < RIG_PEERS; i++)
        check_nothing_waits(&rig->peers[i]);
    check_replay(rig);
}
