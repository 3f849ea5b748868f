/* import.h: what the steps of `acl import` share.
 *
 * The command reads and checks the whole source (sources.c), compares it with the destination, and
 * only then changes brokers (to_brokers.c) or a store (to_store.c). Thread: loop.
 */
#ifndef SKYLARK_ADMIN_IMPORT_IMPORT_H
#define SKYLARK_ADMIN_IMPORT_IMPORT_H

#include "admin/command.h"
#include "admin/import/account_set.h"

enum { IMPORT_REQUEST_TIMEOUT_MS = 15000 };

enum import_result {
    IMPORT_CREATED,
    IMPORT_REPLACED,
    IMPORT_UNCHANGED,
    IMPORT_KEPT,   /* The user exists and differs. */
    IMPORT_FAILED, /* A request for the user failed, or was not sent after another had failed. */
    IMPORT_RESULTS,
};

/* One account at one destination. */
struct import_item {
    const struct imported_account *account;
    const struct admin_broker *broker; /* NULL for a store. */
    const struct imported_account *existing;
    enum import_result result;
    bool is_broken; /* A request has failed, so no further one is sent. */
};

/* The job's state. */
struct acl_import {
    struct account_set set;
    bool is_dry_run, overwrites;
    struct admin_credentials source_credentials;
    job_phase *after_reading;
    struct import_item *items;
    size_t item_count;
    size_t batch_begin, batch_end; /* The items that requests are in flight for. */
    int step;
};

/* Reads the source into the set and checks it. Then runs `next`, or fails the job. */
void import_read_source(struct job *j, job_phase *next);
/* Each of these ends the job. */
void import_to_brokers(struct job *j);
void import_to_store(struct job *j);

/* Asks a broker for its users and its ACLs, which gives two replies. `as` may be NULL. */
void import_ask_accounts(struct job *j, const struct admin_broker *broker,
                         const struct admin_credentials *as);
/* Reads such a pair of replies into an empty set. */
err_t import_read_accounts(struct reply *const *replies, struct account_set *out) MUST_CHECK;

/* Decides what happens to an account. `existing` is NULL if the destination lacks the user. */
enum import_result import_decide(const struct acl_import *im, const struct imported_account *wanted,
                                 const struct imported_account *existing);
/* Prints the items and the notes, and ends the job. */
void import_report(struct job *j);

#endif
