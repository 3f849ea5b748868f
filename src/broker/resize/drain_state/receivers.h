/* receivers.h: tracks which of this group's moves are in the backups of the groups that received
 * them (invariant DR8). Moves are numbered from 1. Thread: broker loop. */
#ifndef SKYLARK_BROKER_DRAIN_STATE_RECEIVERS_H
#define SKYLARK_BROKER_DRAIN_STATE_RECEIVERS_H

#include "base/buf.h"

struct broker;
struct drain_blockers;

/* Starts the tracking, on a leader with a backup. Without this call, moves are ignored. */
void receivers_start(struct broker *b);

/* Notes that the named group has stored something. Call it before this group gives that up. */
void receivers_note_move(struct broker *b, struct slice name);

/* Keeps the items of the move that was just noted, up to 16 MiB for each receiver. */
void receivers_keep_items(struct broker *b, struct slice name, struct slice items);

/* Appends the kept items for which the backup no longer waits. */
void receivers_copy_overdue(const struct broker *b, struct buf *out);

/* Returns the number of the last move, or 0. */
int64_t receivers_last_move(const struct broker *b);

/* Returns whether the receivers' backups have all moves up to this number. */
bool receivers_have_backed_up(const struct broker *b, int64_t move);

/* Returns why an awaited backup does not advance, or NULL. Valid in this turn. */
const char *receivers_problem(const struct broker *b);

/* Reports the blocker `backup`. It must follow all other blockers. */
void receivers_count_blockers(struct drain_blockers *tally);

#endif
