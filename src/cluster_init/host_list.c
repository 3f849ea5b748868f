#include "cluster_init/host_list.h"

#include "base/addr.h"
#include "base/printable.h"

#include <ctype.h>
#include <stdio.h>

enum { LABEL_MAX_BYTES = 63 };

bool host_is_address(const char *host)
{
    struct addr address;
    char text[HOST_BYTES + 2];
    snprintf(text, sizeof text, "%.253s:1", host);
    err_t e = addr_parse(slice_text(text), &address);
    bool is_address = !e && !address.v6;
    err_free(e);
    return is_address;
}

static bool is_host(const char *host)
{
    size_t length = strlen(host);
    if (strspn(host, "0123456789.") == length) return host_is_address(host);
    if (strspn(host, "abcdefghijklmnopqrstuvwxyz0123456789.-") != length) return false;
    for (struct slice rest = slice_text(host), label; slice_split(&rest, '.', &label);) {
        if (!label.n || label.n > LABEL_MAX_BYTES) return false;
        if (label.p[0] == '-' || label.p[label.n - 1] == '-') return false;
    }
    return host[length - 1] != '.';
}

static bool is_local_only(const char *host)
{
    if (!host_is_address(host)) return !strcmp(host, "localhost");
    return !strncmp(host, "127.", 4) || !strncmp(host, "0.", 2);
}

static err_t refuse_name(struct slice name)
{
    struct buf shown = BUF_EMPTY;
    put_printable(&shown, slice_of(name.p, name.n < HOST_BYTES ? name.n : HOST_BYTES));
    err_t e = err_new(ERR_USAGE,
                      "\"%.*s\" is not a host name or an IPv4 address; separate hosts with spaces, "
                      "and give no user or port",
                      SLICE_ARG(buf_slice(&shown)));
    buf_done(&shown);
    return e;
}

err_t host_list_add(struct host_list *list, struct slice name)
{
    char host[HOST_BYTES] = "";
    for (size_t i = 0; i < name.n && i < sizeof host - 1; i++) {
        host[i] = (char)tolower(name.p[i]);
    }
    if (strlen(host) != name.n || !is_host(host)) return refuse_name(name);
    if (is_local_only(host)) return err_new(ERR_USAGE, "the other hosts cannot reach %s", host);
    if (host_list_has(list, host)) return err_new(ERR_USAGE, "%s is named twice", host);
    if (list->count == HOST_LIST_MAX) return err_new(ERR_USAGE, "there are too many hosts");
    memcpy(list->names[list->count++], host, sizeof host);
    return NULL;
}

bool host_list_has(const struct host_list *list, const char *host)
{
    for (size_t i = 0; i < list->count; i++) {
        if (!strcmp(list->names[i], host)) return true;
    }
    return false;
}

void host_list_remove(struct host_list *list, const char *host)
{
    size_t kept = 0;
    for (size_t i = 0; i < list->count; i++) {
        if (strcmp(list->names[i], host) != 0)
            memmove(list->names[kept++], list->names[i], HOST_BYTES);
    }
    list->count = kept;
}

void host_list_join(const struct host_list *list, const char *suffix, char separator,
                    struct buf *out)
{
    for (size_t i = 0; i < list->count; i++) {
        if (i) buf_put_u8(out, (uint8_t)separator);
        buf_printf(out, "%s%s", list->names[i], suffix);
    }
}
