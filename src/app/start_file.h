/* start_file.h: applies `definitionsFile` once the brokers of the process have registered.
 *
 * It runs `cluster apply --changes-of` as the servers' own user, on a loop and a thread of its own,
 * because a large file takes long to read. A failure is logged, and the servers continue. Thread:
 * main.
 */
#ifndef SKYLARK_APP_START_FILE_H
#define SKYLARK_APP_START_FILE_H

#include "app/shard.h"

struct start_file;

struct start_file_options {
    struct shard *shards; /* They are open, and outlive it. */
    size_t shard_count;
    struct tasks *host_tasks;
    struct mail *tried; /* Is posted to the host when the first attempt has ended. */
    bool was_applied;   /* The result of start_file_was_applied(). */
};

/* Checks the file and its secrets, without a broker. Errors: CONFIG, IO. */
err_t start_file_check(const char *path) MUST_CHECK;
/* Gives a broker the file's settings, as start_settings.h describes. Errors: CONFIG, IO. */
err_t start_file_configure(struct config *config) MUST_CHECK;

/* Returns whether the previous run kept no record of applied files, and began when definitionsFile
 * was as it is now. False if that is unknown. Call it before the store is opened. */
bool start_file_was_applied(const struct config *config);
/* Leaves an empty record in the open store of a server without definitionsFile, so that a later
 * start does not take this run for one of an earlier release. */
void start_file_note_unused(const struct config *config);

/* Starts the thread. Call it before the shards run. Errors: CONFIG, IO. */
err_t start_file_new(const struct start_file_options *options, struct start_file **out) MUST_CHECK;
/* Begins the first attempt. */
void start_file_apply(struct start_file *file);
/* Reports the process as not ready until that attempt has ended. */
struct ops_source start_file_ops_source(struct start_file *file);
/* Cancels the work, and ends the thread. NULL is fine. */
void start_file_free(struct start_file *file);

#endif
