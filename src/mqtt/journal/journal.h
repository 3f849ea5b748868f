/* journal.h: appends batches of journal entries, and tracks what the host has confirmed.
 *
 * A ticket numbers a message or batch in the order of the log. It lets a packet wait for entries
 * whose log offset is not known yet. Ticket 0 is always confirmed.
 *
 * A PUBLISH, PUBACK or PUBREC waits until its message is confirmed (M1). CONNACK, SUBACK, UNSUBACK,
 * PUBCOMP, PUBREL and a PUBLISH of QoS 2 wait for their journal entries. The packet id of an
 * inbound QoS 2 message, and the flag that a message is a will, are in the message's seal, so they
 * are stored atomically with it.
 */
#ifndef SKYLARK_MQTT_JOURNAL_JOURNAL_H
#define SKYLARK_MQTT_JOURNAL_JOURNAL_H

#include "mqtt/state/state.h"

void mqtt_journal_init(struct mqtt_engine *engine);
void mqtt_journal_done(struct mqtt_engine *engine);

/* Makes sure that the pending entries are appended in time. It appends nothing itself (M6). */
void mqtt_journal_schedule(struct mqtt_engine *engine);
/* Makes the pending entries urgent: they are appended in the next turn, and before the next
 * message. Returns their ticket. */
uint64_t mqtt_journal_hurry(struct mqtt_engine *engine);
/* Appends the pending entries. Returns the first record's log offset, or -1 if there is none. */
int64_t mqtt_journal_flush(struct mqtt_engine *engine);
/* Appends a batch that fits one record and changes no state. Returns its log offset, or -1. */
int64_t mqtt_journal_append_alone(struct mqtt_engine *engine, struct slice batch);

/* Gives the next ticket to a message that has been appended and has matched so many subscriptions.
 */
void mqtt_journal_track(struct mqtt_engine *engine, struct mqtt_ref ref, uint32_t fan_out);
/* Returns whether a ticket was confirmed by it. */
bool mqtt_journal_confirm(struct mqtt_engine *engine, int64_t log_offset);
/* Returns whether little enough is unconfirmed for another publish (M9). */
bool mqtt_journal_has_room(const struct mqtt_engine *engine);

/* Returns the ticket that covers all messages and urgent entries so far. */
static inline uint64_t latest_ticket(const struct mqtt_engine *engine)
{
    return engine->journal.issued + engine->journal.urgent;
}

/* Returns the ticket for a reply that reports the state of a session. */
static inline uint64_t session_ticket(const struct mqtt_engine *engine,
                                      const struct session *session)
{
    return session->journaled ? engine->journal.barrier : 0;
}

void mqtt_checkpoint_init(struct mqtt_engine *engine);
/* Abandons a checkpoint in progress, and makes the first entity the next one to write. */
void mqtt_checkpoint_rewind(struct mqtt_engine *engine);
void mqtt_checkpoint_done(struct mqtt_engine *engine);

#endif
