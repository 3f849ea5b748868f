/* config_attributes.h: what `config list` and `config explain` print about the attributes of topics
 * and consumer groups. */
#ifndef SKYLARK_APP_CONFIG_ATTRIBUTES_H
#define SKYLARK_APP_CONFIG_ATTRIBUTES_H

#include "base/edit_distance.h"

/* Returns false, and prints nothing, if no attribute has that name. */
bool config_attributes_explain(const char *name);

/* Offers the attributes that are similar to nearest->given. */
void config_attributes_suggest(struct nearest_name *nearest);

void config_attributes_list(void);

/* Prints docs/reference/attributes.md. */
void config_attributes_print_page(void);

#endif
