/* start_settings.h: gives a broker the settings of `definitionsFile` before its store opens.
 *
 * An unchanged file is not applied again, and a configuration file may be replaced at any time. So
 * the file's values and those of later requests are kept in the store, in changed.conf. A failover
 * group replicates its settings instead, and is left alone. Thread: main.
 */
#ifndef SKYLARK_APP_START_SETTINGS_H
#define SKYLARK_APP_START_SETTINGS_H

#include "base/config/config.h"

/* `settings` is a properties text. Call it before the store is opened. */
void start_settings_restore(struct config *config, struct slice settings);
/* Call it when the store is locked, and before the broker runs. A failure is logged. */
void start_settings_save(const struct config *config);

#endif
