/* group_settings.h: the keys that were set by request, and hold on all replicas of a broker group.
 *
 * A leader or master notes each change, and the other replicas adopt its text. Each keeps the keys
 * in config/groupSettings, which overrides its own configuration at a start. The exception is a key
 * that was set directly on a broker with a fixed role: its configuration file has that value, and
 * stays in charge. Thread: broker loop.
 */
#ifndef SKYLARK_BROKER_GROUP_SETTINGS_H
#define SKYLARK_BROKER_GROUP_SETTINGS_H

#include "broker/options.h"
#include "os/saver.h"

struct group_settings;

/* The first line of a text that lists all of a group's settings. */
#define GROUP_SETTINGS_COMPLETE "#complete\n"

/* Returns whether the key, if it can change at all, is changed on all replicas. */
bool group_settings_shares(const struct broker_options *o, struct slice key);

/* Reads the file, and applies it to the configuration. A failure is logged. `o` outlives the
 * result. Blocks. */
struct group_settings *group_settings_open(const struct broker_options *o);

/* Writes what is unsaved, and frees `settings` in any case. Blocks. Errors: IO, DISK_FULL. */
err_t group_settings_close(struct group_settings *settings) MUST_CHECK;

/* Notes a request that config_update() has accepted. Returns whether it has set a shared key. */
bool group_settings_note(struct group_settings *settings, struct slice request);

/* Appends the keys as a properties text. */
void group_settings_encode(const struct group_settings *settings, struct buf *out);

/* Applies such a text to the configuration, and returns whether it had news. Keys that it lacks
 * stay unless it is complete, because a leader of release 0.2.0 passes none on. `out_keys` may be
 * NULL; it gets a properties text with the keys that were set or unset. */
bool group_settings_adopt(struct group_settings *settings, struct slice text, struct buf *out_keys);

/* Logs that this replica cannot take a setting. Takes e. */
void group_settings_report_refusal(struct slice key, err_t e);

/* Runs `waiter` when the file is current. */
void group_settings_when_saved(struct group_settings *settings, struct saver_waiter *waiter);

#endif
