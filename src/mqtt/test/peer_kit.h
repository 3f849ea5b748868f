/* peer_kit.h: the host operations on a connection, whose `conn` is a struct peer. */
#ifndef SKYLARK_MQTT_TEST_PEER_KIT_H
#define SKYLARK_MQTT_TEST_PEER_KIT_H

#include "base/slice.h"

void peer_on_write(void *conn, struct slice head, struct slice payload);
bool peer_on_can_write(void *conn);
void peer_on_consumed(void *conn, size_t bytes);
void peer_on_close(void *conn);

#endif
