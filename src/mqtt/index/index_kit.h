/* index_kit.h: random topics and filters, and a naive matcher, for the tests of the indexes. */
#ifndef SKYLARK_MQTT_INDEX_INDEX_KIT_H
#define SKYLARK_MQTT_INDEX_INDEX_KIT_H

#include <stdbool.h>
#include <stdint.h>

enum { KIT_NAME_MAX = 64 };

struct kit_name {
    char text[KIT_NAME_MAX];
};

/* Returns a number below `limit`, and advances the seeded state. */
unsigned kit_draw(uint64_t *state, unsigned limit);
/* Both draw from few levels, so that many pairs match. */
struct kit_name kit_draw_topic(uint64_t *state);
struct kit_name kit_draw_filter(uint64_t *state);
/* Shares no code with the indexes. */
bool kit_matches(const char *filter, const char *topic);

#endif
