/* registration_frame.h: encodes all topics of a large table as one registration, without holding
 * the loop. A Java name server removes routes only after such a frame.
 *
 * The loop copies one part in each iteration, and a worker encodes the copy. If the table changes
 * during REGISTRATION_FRAME_ATTEMPTS attempts, the loop encodes it at once. Thread: broker loop.
 */
#ifndef SKYLARK_BROKER_REGISTRATION_FRAME_H
#define SKYLARK_BROKER_REGISTRATION_FRAME_H

#include "base/slice.h"

enum { REGISTRATION_FRAME_ATTEMPTS = 3 };

struct broker;

/* `body` is borrowed, and lists the topics as they are now. It is empty if they exceed a frame, or
 * if one is static: name servers then remove no routes. */
typedef void registration_frame_done(void *ctx, struct slice body);

/* `done` runs once, in a later iteration. The frame is then freed. */
struct registration_frame *registration_frame_start(struct broker *broker,
                                                    registration_frame_done *done, void *ctx);

/* Frees a frame whose `done` has not run. Accepts NULL. */
void registration_frame_cancel(struct registration_frame *frame);

#endif
