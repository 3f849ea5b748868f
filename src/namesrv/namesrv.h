/* namesrv.h - the name server: brokers register here, clients ask it for routes.
 * Facts    docs/internals/protocol/remoting.md A1, 4.3, 5.1, 5.2; requests: catalog/requests.def, NAMESRV_REQUEST
 * Files    kvConfigPath (kvConfig.json) and members.json beside it, configStorePath or changed.conf (saver_init_config)
 * Threads  loop; namesrv_new and namesrv_free block for their files
 * Owns     nothing of what it is given: config, fs and loop outlive it */
#ifndef SKYLARK_NAMESRV_NAMESRV_H
#define SKYLARK_NAMESRV_NAMESRV_H

#include "base/config/config.h"
#include "os/file.h"
#include "rpc/rpc.h"

struct namesrv;
struct health;
struct metrics;
struct scrape;

/* config is the name server's alone until namesrv_free(): requests change it. Errors: IO, BODY (the file cannot be read). */
err_t namesrv_new(struct config *config, struct fs *fs, struct loop *loop, struct namesrv **out) MUST_CHECK;
/* Makes calls to brokers use TLS; NULL means plaintext. `tls` outlives the name server. */
void namesrv_set_client_tls(struct namesrv *ns, const struct tls *tls);
/* Takes the users from this broker of the process, and not from one that has registered. */
void namesrv_use_local_broker(struct namesrv *ns, struct local_port *broker);
/* Keeps the sends of topics with dedup.window for a group of this process until it has registered. */
void namesrv_await_group(struct namesrv *ns, struct slice cluster, struct slice group);
/* Lets other groups take those sends, unless a broker of the group is registered. */
void namesrv_give_up_group(struct namesrv *ns, struct slice group);
/* Stops copying the users, before that broker stops. The known ones stay. NULL is fine. */
void namesrv_stop_account_sync(struct namesrv *ns);
/* For rpc_listen(). */
struct rpc_service namesrv_service(struct namesrv *ns);
/* Where its listeners count; as long as the name server. */
struct metrics *namesrv_metrics(struct namesrv *ns);
/* Fills in the page and sends it back. Thread: loop */
void namesrv_scrape(struct namesrv *ns, struct scrape *s);
/* It is ready unless it still waits for brokers (startup.h, needWaitForService). Thread: loop */
void namesrv_health(struct namesrv *ns, struct health *out);
/* After its listeners are closed. Writes what is not written; NULL is fine. */
err_t namesrv_free(struct namesrv *ns) MUST_CHECK;

#endif
