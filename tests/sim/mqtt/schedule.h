/* schedule.h: what the clients of the MQTT model do, and the faults that hit them meanwhile. */
#ifndef SKYLARK_TESTS_SIM_MQTT_SCHEDULE_H
#define SKYLARK_TESTS_SIM_MQTT_SCHEDULE_H

#include "sim/mqtt/site.h"

extern const struct fault mqtt_faults[];

/* Lets a device subscribe to a random filter, or to its shared subscription. */
void schedule_subscribe(struct site *site, struct device *device);
/* Runs random steps, and then ends all faults. Servers may still be starting afterwards. */
void schedule_run(struct site *site);

#endif
