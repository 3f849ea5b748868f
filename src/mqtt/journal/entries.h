/* entries.h: adds entries to the pending batch. The caller decides what must be journaled.
 *
 * An entry is urgent if routing depends on it or a reply reports it, and else lazy (M2). */
#ifndef SKYLARK_MQTT_JOURNAL_ENTRIES_H
#define SKYLARK_MQTT_JOURNAL_ENTRIES_H

#include "mqtt/journal/format.h"
#include "mqtt/state/state.h"

/* --- urgent --- */

/* For the types that have no fields. */
void mqtt_note(struct mqtt_engine *engine, enum entry_type type, uint64_t id);
/* Both write the whole state, which replaces the entity in a replay. */
void mqtt_note_session(struct mqtt_engine *engine, struct session *session);
void mqtt_note_group(struct mqtt_engine *engine, const struct group *group);
/* Writes the login and the will. */
void mqtt_note_connected(struct mqtt_engine *engine, const struct session *session);
void mqtt_note_disconnected(struct mqtt_engine *engine, const struct session *session);
void mqtt_note_subscribe(struct mqtt_engine *engine, const struct subscription *subscription);
void mqtt_note_unsubscribe(struct mqtt_engine *engine, const struct subscription *subscription);
void mqtt_note_scan(struct mqtt_engine *engine, const struct pending_retained *pending);
void mqtt_note_full(struct mqtt_engine *engine, uint64_t owner_id, bool full);
void mqtt_note_retained(struct mqtt_engine *engine, const struct retained *retained);
void mqtt_note_retained_end(struct mqtt_engine *engine, struct slice topic, int64_t log_offset);

/* --- lazy, unless the caller calls mqtt_journal_hurry() --- */

/* Writes how far the session's oldest scan has come, or that it has ended. */
void mqtt_note_scan_progress(struct mqtt_engine *engine, const struct pending_retained *pending);
void mqtt_note_enqueue(struct mqtt_engine *engine, uint64_t owner_id,
                       const struct delivery *delivery);
void mqtt_note_dequeue(struct mqtt_engine *engine, uint64_t owner_id, int64_t log_offset);
void mqtt_note_flight(struct mqtt_engine *engine, const struct session *session,
                      const struct flight *flight);
/* For the types whose only field is a packet id. */
void mqtt_note_packet_id(struct mqtt_engine *engine, enum entry_type type,
                         const struct session *session, uint16_t packet_id);

/* Both are lazy. The second removes one entry from anywhere in a queue. */
void mqtt_note_retained_owner(struct mqtt_engine *engine, const struct retained *retained);
void mqtt_note_overtaken(struct mqtt_engine *engine, uint64_t owner_id, int64_t log_offset);
/* The lazy entry for mqtt_queue_replace(). */
void mqtt_note_paged(struct mqtt_engine *engine, uint64_t owner_id, const struct delivery *page,
                     int64_t last_offset);

/* Appends the queue's entries in [first, end) as a record of their own, between operations.
 * Returns its log offset, or -1 if the engine has failed. */
int64_t mqtt_append_page(struct mqtt_engine *engine, const struct queue *queue, uint32_t first,
                         uint32_t end);

#endif
