/* The MQTT engine under any sequence of packets, confirmations, checkpoints and kills. A replay
 * must restore its stored state exactly. The bytes are a script of mqtt/test/script_kit.h. */
#include "fuzz/fuzz.h"

#include "base/log.h"
#include "mqtt/test/script_kit.h"

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
    log_set_level(LOG_SILENT);
    struct rig *rig = rig_new();
    script_play(rig, slice_of(p, n));
    rig_free(rig);
    return 0;
}
