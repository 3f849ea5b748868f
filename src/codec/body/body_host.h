/* body_host.h - a broker's process and machine, for `skylark admin doctor` (90015, a request of our own).
 * Facts    docs/internals/protocol/why.md
 * Threads  any */
#ifndef SKYLARK_CODEC_BODY_HOST_H
#define SKYLARK_CODEC_BODY_HOST_H

#include "codec/body/bean.h"

/* 0: not known, or there is none. */
struct host_facts {
    int64_t clock_ms; /* since 1970, when the request came in */
    int64_t ignored_step_ms; /* How far the system clock is ahead of that; see os/server_clock.h. */
    int64_t files, files_max;
    int64_t mappings, mappings_max;
    int64_t backlog_max;        /* net.core.somaxconn */
    int64_t swap_kib;           /* of the process */
    int64_t sync_us;            /* a page written and synced in the store's folder; the best of three */
    int64_t certificate_end_ms; /* since 1970; -1: its file cannot be read */
    struct slice certificate_path;
    int64_t authority_end_ms; /* Likewise, of the certificate authorities. */
    struct slice authority_path;
    int64_t fast_port;
    int64_t loop_window_s; /* The next three are busy shares of this time. */
    int64_t broker_loop_percent;
    int64_t broker_loop_cpu_percent; /* Its time on a CPU; 0 if it is not busy. */
    int64_t connection_loop_percent, proxy_loop_percent; /* Only the first shard reports these. */
    bool is_partial;  /* Another inspection was still running, so limits and disk are missing. */
    bool is_follower; /* An older follower returns its leader's facts, which lack this. */
};

extern const struct bean host_facts_bean;

#endif
