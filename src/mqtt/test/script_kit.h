/* script_kit.h: plays any bytes as a sequence of events on a rig. */
#ifndef SKYLARK_MQTT_TEST_SCRIPT_KIT_H
#define SKYLARK_MQTT_TEST_SCRIPT_KIT_H

#include "mqtt/test/rig_kit.h"

/* Clients connect, publish, subscribe, acknowledge and send raw bytes; the host confirms, defers,
 * checkpoints and is killed. It asserts that a replay restores the stored state exactly (M3), and
 * in the end that no client is left waiting for work that could be done. */
void script_play(struct rig *rig, struct slice script);

#endif
