/* library.c: the start and end of a libskylark client. */
#include "sim/group_proxy.h"
#include "sim/model/model.h"

void library_check(struct model *m, struct sky_error *e)
{
    if (e) ledger_fail(m->ledger, "stuck: libskylark: %s", sky_error_text(e));
    sky_error_free(e);
}

/* Without `namesrv`, the client speaks gRPC. */
static struct sky_client *open_client(struct model *m, struct loop *loop, const char *name,
                                      const char *namesrv, const char *user)
{
    struct sky_client *client = NULL;
    struct sky_client_options *o = sky_client_options_new();
    library_check(m, namesrv ? sky_client_options_set_name_servers(o, namesrv)
                             : sky_client_options_set_endpoints(o, GROUP_PROXY));
    library_check(m, sky_client_options_set_address(o, CLIENT_IP));
    library_check(m, sky_client_options_set_instance(o, name));
    if (m->signer)
        library_check(m, sky_client_options_set_credentials(o, user, USER_PASSWORD, NULL));
    /* Without faults no send may fail, so routes must be no older than the commands assume. */
    int64_t refresh_ms = m->has_faults ? (model_draw(m, 4) ? 3000 : 30000) : ROUTE_POLL_MS;
    library_check(m, sky_client_options_set_route_refresh_ms(o, refresh_ms));
    library_check(m, client_open_on(o, loop, random_u64(sim_random(m->sim)), &client));
    sky_client_options_free(o);
    return client;
}

struct sky_client *library_open(struct model *m, struct loop *loop, const char *name, bool grpc)
{
    return library_open_as(m, loop, name, grpc, APPLICATION_USER);
}

struct sky_client *library_open_as(struct model *m, struct loop *loop, const char *name, bool grpc,
                                   const char *user)
{
    return open_client(m, loop, name, grpc ? NULL : GROUP_NAMESRV, user);
}

struct sky_client *library_open_at(struct model *m, struct loop *loop, const char *name,
                                   const char *namesrv)
{
    return open_client(m, loop, name, namesrv, APPLICATION_USER);
}

static bool is_over(void *client)
{
    return client_is_over(client);
}

void library_shut_down(struct model *m, struct sky_client *client)
{
    client_shutdown_begin(client, NULL, NULL);
    if (!sim_run_until(m->sim, is_over, client, PATIENCE_MS))
        ledger_fail(m->ledger, "stuck: a client does not shut down");
}
