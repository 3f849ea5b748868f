/* catalog.h: the requests of catalog/requests.def, each with its header of headers.def. */
#ifndef SKYLARK_TESTS_FUZZ_REQUESTS_CATALOG_H
#define SKYLARK_TESTS_FUZZ_REQUESTS_CATALOG_H

#include "base/config/config.h"
#include "codec/remoting/header.h"

#define COUNT(array) (sizeof(array) / sizeof *(array))

struct request_type {
    const char *name, *handler, *rights;
    int32_t code;
    enum config_owner server;
    const struct header_kind *header; /* NULL: it has none. */
    uint64_t handled, succeeded;      /* Counted over all inputs. */
};

/* Finds the headers, and arranges for the counts of this server to be printed at the exit. */
void catalog_init(enum config_owner server);

/* Returns NULL for an unknown name. */
struct request_type *catalog_find(struct slice name);

/* Returns one of the server's requests for any number. */
const struct request_type *catalog_pick(enum config_owner server, uint32_t number);

/* Returns a field's name in scripts, which is the long one where the wire has a letter. */
struct slice catalog_field_name(const struct header_kind *header, const struct field_row *field);

/* Returns the script text of a value that the field usually accepts. */
struct slice catalog_default_value(const struct header_kind *header, const struct field_row *field);

#endif
