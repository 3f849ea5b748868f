/* attributes.h: the names and types of CloudEvents 1.0 attributes. Threads: any. */
#ifndef SKYLARK_EVENT_ATTRIBUTES_H
#define SKYLARK_EVENT_ATTRIBUTES_H

#include "event/json_value.h"

#define EXTENSIONS_PROPERTY SLICE("USEREXT_KEY")

/* The attributes of the specification itself. All others are extensions. */
enum attribute {
    ATTRIBUTE_SPECVERSION,
    ATTRIBUTE_ID,
    ATTRIBUTE_SOURCE,
    ATTRIBUTE_TYPE,
    ATTRIBUTE_SUBJECT, /* The first that is optional. */
    ATTRIBUTE_TIME,
    ATTRIBUTE_DATASCHEMA,
    ATTRIBUTE_DATACONTENTTYPE,
    ATTRIBUTE_EXTENSION,
};

struct slice attribute_name(enum attribute attribute);
enum attribute attribute_of(struct slice name);

/* Says whether an attribute may have this name: 1 to 64 of a-z and 0-9, except "data". */
bool attribute_name_is_valid(struct slice name);

/* Returns why the attribute cannot have this string as its value, as a predicate ("is empty");
 * NULL if it can. */
const char *attribute_fault(enum attribute attribute, struct slice text);

/* The same for a JSON value, which for an extension may also be a boolean or an integer. */
const char *attribute_value_fault(enum attribute attribute, const struct json_value *value);

/* Returns "type/subtype" of a Content-Type, without its parameters. */
struct slice media_type_of(struct slice content_type);

/* Says whether the subtype is "json" or ends in "+json". */
bool media_type_is_json(struct slice content_type);

#endif
