/* sim_output.h: output that waits for a full socket. It may point into a mapped file, and the
 * server does not check again that those pages are in memory. So tests evict nothing meanwhile. */
#ifndef SKYLARK_TESTS_KIT_SIM_OUTPUT_H
#define SKYLARK_TESTS_KIT_SIM_OUTPUT_H

#include "kit/sim_loop.h"

bool sim_has_waiting_output(const struct sim_process *p);

#endif
