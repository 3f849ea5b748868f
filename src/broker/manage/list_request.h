/* list_request.h: applies a request that names one or many topics or groups, up to its first bad
 * entry.
 *
 * Entries that the cluster shares are committed together, after the others. A long list is spread
 * over several iterations of the loop, so other requests can see a part of it applied. Thread:
 * broker loop.
 */
#ifndef SKYLARK_BROKER_MANAGE_LIST_REQUEST_H
#define SKYLARK_BROKER_MANAGE_LIST_REQUEST_H

#include "broker/definitions/definitions.h"

struct list_request {
    struct broker *broker;
    struct call *call;
    const struct frame *frame; /* With its body, it lives as long as the request. */
    struct arena arena;
    const void *entries;
    size_t count;
    size_t shared_count;
    bool is_for_cluster; /* It has the field scope=cluster. */
    bool changed;        /* The kind's functions may use it. */
};

struct list_request_kind {
    const struct definition_kind *definitions;
    /* Sets `entries` and `count`. */
    err_t (*decode)(struct list_request *request);
    /* Returns the name of the entry's definition, or nothing if the entry is this broker's own. */
    struct slice (*shared_name)(const struct list_request *request, size_t index);
    /* Applies one of the broker's own entries. An error ends the request, and is its answer. */
    err_t (*apply)(struct list_request *request, size_t index);
    /* Edits the spec of a shared entry, as in definitions_change(). `arena` is a SPEC_ARENA. */
    err_t (*edit)(const struct list_request *request, size_t index, struct spec_edit *edit,
                  struct arena *arena);
    /* Takes the call when all entries are applied, and the shared ones are durable. */
    void (*reply)(struct list_request *request);
    bool deletes;
    /* Only for a request that may create topics or groups: returns the entry's name. */
    struct slice (*created_name)(const struct list_request *request, size_t index);
};

/* Makes a zeroed entry of this size the request's only one, and returns it. Call it first. */
void *list_request_take_single(struct list_request *request, size_t bytes);

/* Takes the call. `kind` must be static. */
void list_request_run(struct broker *broker, struct call *call,
                      const struct list_request_kind *kind);

#endif
