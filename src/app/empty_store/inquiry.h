/* inquiry.h: asks the disk, etcd, the bucket and other brokers about a store that is not open yet.
 * Nothing is written. Each function runs its loop until it has the answer. Thread: main. */
#ifndef SKYLARK_APP_EMPTY_STORE_INQUIRY_H
#define SKYLARK_APP_EMPTY_STORE_INQUIRY_H

#include "app/empty_store/rule.h"
#include "backup/lookup.h"
#include "failover/group_lookup.h"

/* With CONTENT_RESTORED, `point` gets the number of the restored point. */
enum store_content inquire_store(const struct config *config, int64_t *point);

/* Returns whether the store is a copy, or a command has restored it and no broker has used it. */
bool inquire_manual_restore(const struct config *config);

struct group_facts {
    enum group_presence presence;
    bool is_running; /* A member listens at its address. */
};

/* Errors: CONFIG, BODY, and those of etcd_get(). */
err_t inquire_group(struct loop *loop, const struct config *config,
                    struct group_facts *out) MUST_CHECK;

/* An unmounted directory is an error, if fstab lists it. Errors: CONFIG, NOT_AVAILABLE. */
err_t inquire_backup(struct loop *loop, const struct backup_source *source,
                     struct backup_summary *out) MUST_CHECK;

/* Returns whether a server listens at one of the addresses, which are separated by commas. */
bool inquire_listeners(struct loop *loop, struct slice addresses);

#endif
