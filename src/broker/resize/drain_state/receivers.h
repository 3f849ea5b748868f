/* receivers.h: tracks which of this group's moves are in the backups of the groups that received
 * them (invariant DR8). Moves are numbered from 1. Thread: broker loop.
 *
 * The sender's own backup points wait up to 30 s for those backups, which covers the moves of a
 * leader that runs release 0.3.0.
 */
#ifndef SKYLARK_BROKER_DRAIN_STATE_RECEIVERS_H
#define SKYLARK_BROKER_DRAIN_STATE_RECEIVERS_H

#include "broker/resize/drain_state/move_journal.h"

struct arena;
struct backup_report;
struct broker;
struct drain_blockers;
struct frame;

/* Starts the tracking, on a leader with a backup. Without this call, moves are ignored. Any group's
 * backup may lack the journal's entries from this offset on. */
void receivers_start(struct broker *b, int64_t journal_offset);

/* Tracks a group outside the definitions, whose backup may lack the entries from this offset on. */
void receivers_track_outsider(struct broker *b, struct slice name, int64_t journal_offset);

/* Nobody can remove such a group, so a wait for it ends after this time. */
int64_t receivers_outsider_wait_ms(const struct broker *b);

/* Decodes a reply to GET_BACKUP_STATUS into a zeroed report. Errors: REFUSED, BODY. */
err_t receivers_read_report(const struct frame *reply, struct arena *arena,
                            struct backup_report *out) MUST_CHECK;

/* Returns whether the tracking runs, and the group is not this one. */
bool receivers_needs_journal(const struct broker *b, struct slice name);

/* The same, and the group shares the definitions. */
bool receivers_can_track(const struct broker *b, struct slice name);

/* Notes that the named group has stored something. Returns the move's number, or 0. */
int64_t receivers_track(struct broker *b, struct slice name);

/* The same, and this group's next point waits up to 30 s for that group's backup. */
void receivers_note_move(struct broker *b, struct slice name);

/* Tracks a move and writes it to the journal. Call it after the receiver has stored it, and before
 * this group gives it up. Errors: as move_journal_append(). */
err_t receivers_record(struct broker *b, struct move_entry entry) MUST_CHECK;

/* Returns the offset below which the receivers' backups have all of the journal. */
int64_t receivers_journal_offset(const struct broker *b);

/* Returns whether the named group's backup has its moves up to this number. */
bool receivers_has_move(const struct broker *b, struct slice name, int64_t move);

/* Returns the number of the last move, or 0. */
int64_t receivers_last_move(const struct broker *b);

/* Returns whether the receivers' backups have all moves. */
bool receivers_have_backed_up(const struct broker *b);

/* Returns whether a point that was captured after this move need not wait any longer. */
bool receivers_allow_point(const struct broker *b, int64_t move);

/* Returns why a backup for which points wait does not advance, or NULL. Valid in this turn. */
const char *receivers_problem(const struct broker *b);

/* Reports the blocker `backup`. It must follow all other blockers. */
void receivers_count_blockers(struct drain_blockers *tally);

#endif
