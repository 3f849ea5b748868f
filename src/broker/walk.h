/* walk.h: runs a list of steps over many loop iterations, a bounded part in each.
 *
 * Tables change between two iterations, so a step keeps no pointer into one.
 * Thread: broker loop.
 */
#ifndef SKYLARK_BROKER_WALK_H
#define SKYLARK_BROKER_WALK_H

#include "broker/disk/disk.h"
#include "broker/state.h"
#include "codec/body/bean.h"

/* Work is counted in units of about 0.2 us. */
enum { WALK_BUDGET = 8192, COST_OF_QUEUE = 1, COST_OF_ROW = 4, COST_OF_READ = 16 };

/* Further requests are refused as busy. */
enum { WALKS_MAX = 64 };

enum walk_result { WALK_DONE, WALK_MORE, WALK_COLD };

struct walk;
typedef enum walk_result walk_step(struct walk *walk);

/* Embedded in its owner. */
struct walk {
    /* Set by the owner. */
    struct broker *broker;
    struct call *call;       /* NULL if no request waits, or once it is answered */
    walk_step *const *steps; /* ends with NULL */
    int64_t reads_for_ms;    /* how long after its start the walk may read from the store */
    void (*release)(struct walk *walk);

    /* For the steps. */
    int64_t budget; /* left in this iteration */
    size_t at;      /* 0 at the start of each step */
    struct buf body;
    struct json_out json;

    /* Private. */
    struct list_node node;
    struct timer timer;
    struct disk_wait disk;
    int64_t started_ms;
    size_t moves;
    int restarts;
};

/* Runs the steps, the first part at once. `release` runs after them, or when the request is refused
 * or abandoned, or when the broker stops. */
void walk_start(struct walk *walk);

/* Ends a running walk that does not wait for the disk. Its steps must not call this. */
void walk_cancel(struct walk *walk);

/* Returns whether WALKS_MAX walks are running. */
bool walks_are_full(const struct broker *broker);

/* For a step that walks a table, in each iteration. Returns true if the table's entries have moved
 * (see struct map): `at` is then 0, and the step must discard what it has collected. */
bool walk_restarts(struct walk *walk, size_t moves);

/* Returns whether there is still time to read from the store. */
bool walk_may_read(const struct walk *walk);

/* Returns whether the step must return WALK_COLD. If the store is cold and the time for reading is
 * over, it returns false and sets *out_missed. */
bool walk_must_wait(struct walk *walk, bool *out_missed);

/* Starts the body anew, as an object with the open list "rows". */
void walk_open_rows(struct walk *walk);

/* For a step that has written `at` of `count` rows. Makes room for the rest while the body is still
 * small, because growing copies it. */
void walk_reserve_rows(struct walk *walk, size_t count);

/* Ends the list and the object, and replies. This is a step. */
enum walk_result walk_reply_rows(struct walk *walk);

/* Replies with `body`, or with an error if that does not fit into a frame. */
void walk_reply(struct walk *walk);

#endif
