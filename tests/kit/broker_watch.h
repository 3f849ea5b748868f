/* broker_watch.h: asserts the invariants of every broker after each iteration of its loop.
 *
 * A program only links the library `broker_watch`, which wraps broker_new() and broker_free().
 */
#ifndef SKYLARK_TESTS_KIT_BROKER_WATCH_H
#define SKYLARK_TESTS_KIT_BROKER_WATCH_H

#include <stdbool.h>

/* For tests that evict pages, and use only simulated disks. store_open() and broker_new() may
 * block, also at a change of role, so the disk is brought into memory before each. */
extern bool broker_watch_warms_disks;

#endif
