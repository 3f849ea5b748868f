#include "broker/lookup.h"

#include "broker/state.h"
#include "os/network.h"

#include <stdlib.h>

struct lookup {
    struct tasks *tasks;
    broker_resolver *resolve;
    lookup_done *done; /* NULL after lookup_free(), while the worker is still busy */
    void *ctx;
    char *wanted; /* the latest request; NULL: none is open */
    struct work work;
    /* The worker owns the rest while `hosts` is set. */
    char *hosts;
    struct buf addresses;
    err_t error;
};

static err_t resolve_entry(struct lookup *l, struct slice entry)
{
    struct slice host;
    struct resolved found;
    uint16_t port;
    char text[ADDR_TEXT_MAX];
    err_t e = addr_split(entry, &host, &port);
    if (e) return e;
    if (!l->resolve)
        return err_new(ERR_ADDRESS,
                       "cannot resolve host name %.*s: no resolver is available; use an IP address",
                       SLICE_ARG(host));
    e = l->resolve(host, port, &found);
    for (size_t i = 0; !e && i < found.count; i++)
        buf_printf(&l->addresses, "%s;", addr_format(&found.items[i], text));
    return e;
}

static void resolve_on_worker(struct work *w)
{
    struct lookup *l = LIST_OWNER(w, struct lookup, work);
    struct slice rest = slice_text(l->hosts);
    struct slice entry;
    while (slice_split(&rest, ';', &entry)) {
        err_t e = slice_trim(entry).n ? resolve_entry(l, entry) : NULL;
        if (!l->error)
            l->error = e;
        else
            err_drop(e, "the first error is reported");
    }
}

static void begin_work(struct lookup *l)
{
    l->hosts = must_strdup(l->wanted);
    tasks_work(l->tasks, &l->work);
}

static void on_resolved(struct work *w)
{
    struct lookup *l = LIST_OWNER(w, struct lookup, work);
    struct buf addresses = l->addresses;
    err_t e = l->error;
    bool is_current = l->wanted && !strcmp(l->wanted, l->hosts);
    free(l->hosts);
    l->hosts = NULL;
    l->addresses = BUF_EMPTY;
    l->error = NULL;
    if (is_current) {
        lookup_cancel(l);
        l->done(l->ctx, e, buf_slice(&addresses));
    } else {
        err_drop(e, "the request was replaced or cancelled");
        if (l->wanted)
            begin_work(l);
        else if (!l->done)
            free(l);
    }
    buf_done(&addresses);
}

struct lookup *lookup_new(const struct broker_options *o, lookup_done *done, void *ctx)
{
    struct lookup *l = must_zero(sizeof *l);
    l->tasks = rpc_tasks(o->loop);
    l->resolve = o->resolve;
    l->done = done;
    l->ctx = ctx;
    l->work = (struct work){.run = resolve_on_worker, .done = on_resolved};
    return l;
}

void lookup_start(struct lookup *l, const char *hosts)
{
    free(l->wanted);
    l->wanted = must_strdup(hosts);
    if (!l->hosts) begin_work(l);
}

void lookup_cancel(struct lookup *l)
{
    free(l->wanted);
    l->wanted = NULL;
}

void lookup_free(struct lookup *l)
{
    if (!l) return;
    lookup_cancel(l);
    l->done = NULL;
    if (!l->hosts) free(l);
}
