/* Sequences of requests to the name server. README.md describes the scripts and what is checked. */
#include "fuzz/fuzz.h"

#include "fuzz/requests/script.h"

const enum config_owner script_target = CONFIG_NAMESRV;

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
    script_run(slice_of(p, n));
    return 0;
}
