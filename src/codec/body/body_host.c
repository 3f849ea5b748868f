#include "codec/body/body_host.h"

// clang-format off
#define ROW(member, wire) {wire, offsetof(struct host_facts, member), &bean_i64, NULL, false}

static const struct bean_field rows[] = {
    ROW(authority_end_ms, "authorityEndMs"),
    {"authorityPath", offsetof(struct host_facts, authority_path), &bean_text, NULL, true},
    ROW(broker_loop_cpu_percent, "brokerLoopCpuPercent"),
    ROW(broker_loop_percent, "brokerLoopPercent"),
    ROW(certificate_end_ms, "certificateEndMs"),
    {"certificatePath", offsetof(struct host_facts, certificate_path), &bean_text, NULL, true},
    ROW(clock_ms, "clockMs"),
    ROW(connection_loop_percent, "connectionLoopPercent"),
    ROW(fast_port, "fastPort"),
    ROW(files, "files"),
    ROW(files_max, "filesMax"),
    {"follower", offsetof(struct host_facts, is_follower), &bean_bool, NULL, true},
    ROW(ignored_step_ms, "ignoredStepMs"),
    ROW(loop_window_s, "loopWindowSeconds"),
    ROW(mappings, "mappings"),
    ROW(mappings_max, "mappingsMax"),
    {"partial", offsetof(struct host_facts, is_partial), &bean_bool, NULL, true},
    ROW(proxy_loop_percent, "proxyLoopPercent"),
    ROW(backlog_max, "somaxconn"),
    ROW(swap_kib, "swapKiB"),
    ROW(sync_us, "syncMicros"),
};
const struct bean host_facts_bean = BEAN(struct host_facts, rows, NULL);
