/* listing.h: the classes of a group in the cluster's definition of that group.
 *
 * The list tells a broker group since when a class exists, also while the others are down, and
 * which classes were dropped. The list itself creates no class. The group's name is that in
 * `spec->config`, and arenas are SPEC_ARENAs. Thread: broker loop.
 */
#ifndef SKYLARK_BROKER_CLASSES_LISTING_H
#define SKYLARK_BROKER_CLASSES_LISTING_H

#include "broker/state.h"
#include "meta/group_spec.h"

/* Adds this broker's classes to the spec. */
void class_listing_describe(const struct broker *b, struct group_spec *spec, struct arena *arena);

/* Retires the classes that were dropped since `before`, and has those published that the list
 * lacks. It may change `spec`. */
void class_listing_apply(struct broker *b, const struct group_spec *before, struct group_spec *spec,
                         struct arena *arena);

/* Returns how many classes the cluster lists for the group that this broker does not have. */
int64_t class_listing_count_absent(const struct broker *b, struct slice name);

#endif
