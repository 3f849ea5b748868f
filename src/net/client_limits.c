#include "net/client_limits.h"

#include "base/log.h"
#include "base/memory_budget.h"
#include "net/input_budget.h"
#include "os/memory_limit.h"
#include "os/process.h"

enum {
    INPUT_MIN_BYTES = 32 << 20, /* The largest remoting frame must get a reservation. */
    INPUT_DEFAULT_BYTES = 256 << 20,
    INPUT_BUDGET_PARTS = 4,
    BUDGET_MIN_BYTES = 64 << 20,
    CONNECTIONS_DEFAULT = 100000,
    MEMORY_PER_CONNECTION_BYTES = 64 << 10, /* An idle gRPC connection over TLS needs less. */
    SPARE_FILES_MAX = 1024,                 /* For each store and for outgoing connections. */
    SPARE_FILES_PARTS = 4,
};

static struct client_limits limits; /* Zero until they are applied. */
static int64_t open_files_limit;
static struct input_budget budget;
static atomic_llong connections;
static atomic_llong other_sockets; /* See client_limits_take_socket(). */

static int64_t smaller(int64_t a, int64_t b)
{
    return a < b ? a : b;
}

static int64_t default_input_bytes(int64_t budget_bytes)
{
    int64_t bytes = smaller(INPUT_DEFAULT_BYTES, budget_bytes / INPUT_BUDGET_PARTS);
    return bytes < INPUT_MIN_BYTES ? INPUT_MIN_BYTES : bytes;
}

err_t client_limits_choose(const struct config *config, int64_t memory_bytes, int64_t open_files,
                           struct client_limits *out)
{
    struct client_limits chosen = {config->netty.max_connections, config->netty.input_budget_bytes};
    int64_t spare_files_max = (int64_t)SPARE_FILES_MAX * config->broker.shards;
    int64_t sockets = open_files - smaller(spare_files_max, open_files / SPARE_FILES_PARTS);
    if (chosen.input_bytes && chosen.input_bytes < INPUT_MIN_BYTES) {
        return err_new(ERR_CONFIG, "maxUnfinishedInputBytes must be 0 or at least %d, not %lld",
                       INPUT_MIN_BYTES, (long long)chosen.input_bytes);
    }
    if (chosen.connections > sockets) {
        return err_new(ERR_CONFIG,
                       "maxConnections is %lld, but the limit of %lld open files allows only %lld: "
                       "lower the key, or raise the limit (ulimit -n)",
                       (long long)chosen.connections, (long long)open_files, (long long)sockets);
    }
    chosen.budget_bytes = config->netty.memory_budget_bytes;
    if (chosen.budget_bytes && chosen.budget_bytes < BUDGET_MIN_BYTES) {
        return err_new(ERR_CONFIG, "memoryBudgetBytes must be 0 or at least %d, not %lld",
                       BUDGET_MIN_BYTES, (long long)chosen.budget_bytes);
    }
    if (!chosen.budget_bytes) chosen.budget_bytes = memory_bytes / 2;
    if (chosen.budget_bytes < BUDGET_MIN_BYTES) chosen.budget_bytes = BUDGET_MIN_BYTES;
    if (!chosen.input_bytes) {
        chosen.input_bytes = default_input_bytes(smaller(chosen.budget_bytes, memory_bytes / 2));
    }
    if (!chosen.connections) {
        chosen.connections = smaller(smaller(CONNECTIONS_DEFAULT, sockets),
                                     memory_bytes / MEMORY_PER_CONNECTION_BYTES);
    }
    chosen.sockets = sockets;
    *out = chosen;
    return NULL;
}

err_t client_limits_apply(const struct config *config)
{
    int64_t memory_bytes = memory_limit_bytes();
    open_files_limit = process_open_files_limit();
    err_t e = client_limits_choose(config, memory_bytes, open_files_limit, &limits);
    if (e) return e;
    memory_limit_shrink_stacks();
    memory_budget_set(limits.budget_bytes);
    input_budget_init(&budget, (size_t)limits.input_bytes, config->netty.input_deadline_ms);
    return NULL;
}

void client_limits_log(void)
{
    log_info("process.limits memory_bytes=%lld cpus=%d open_files=%lld max_connections=%lld "
             "max_unfinished_input_bytes=%lld memory_budget_bytes=%lld",
             (long long)memory_limit_bytes(), process_cpus(), (long long)open_files_limit,
             (long long)limits.connections, (long long)limits.input_bytes,
             (long long)limits.budget_bytes);
}

struct input_budget *client_limits_input_budget(void)
{
    return limits.input_bytes ? &budget : NULL;
}

/* The kernel hands out the lowest free descriptor, so a high one means that all below are taken.
 * Once none is left, libuv closes new connections without reporting it. */
static void warn_of_few_descriptors(int descriptor)
{
    if (!open_files_limit || descriptor < open_files_limit - open_files_limit / 100 - 32) return;
    log_warn("process.few_descriptors used=%d limit=%lld text=\"new connections are closed when "
             "no file descriptor is left; raise the limit (ulimit -n)\"",
             descriptor + 1, (long long)open_files_limit);
}

static int64_t allowed_connections(void)
{
    return smaller(limits.connections, limits.sockets - atomic_load(&other_sockets));
}

int64_t client_limits_connections_left(void)
{
    if (!limits.connections) return INT32_MAX;
    int64_t left = allowed_connections() - atomic_load(&connections);
    return left > 0 ? left : 0;
}

bool client_limits_admit(const struct addr *remote, int descriptor)
{
    warn_of_few_descriptors(descriptor);
    int64_t allowed = allowed_connections();
    if (atomic_fetch_add(&connections, 1) < allowed || !limits.connections) return true;
    client_limits_leave();
    char text[ADDR_TEXT_MAX];
    log_warn("conn.too_many remote=%s limit=%lld open_files=%lld text=\"connection closed; raise "
             "maxConnections, and the limit of open files (ulimit -n) if it is near\"",
             addr_format(remote, text), (long long)allowed, (long long)open_files_limit);
    return false;
}

void client_limits_leave(void)
{
    atomic_fetch_sub(&connections, 1);
}

int64_t client_limits_sockets_max(void)
{
    if (!limits.sockets) return INT64_MAX;
    return limits.sockets - smaller(SPARE_FILES_MAX, limits.sockets / SPARE_FILES_PARTS);
}

int64_t client_limits_sockets_left(void)
{
    if (!limits.sockets) return INT32_MAX;
    int64_t most = smaller(client_limits_sockets_max(), limits.sockets - atomic_load(&connections));
    int64_t left = most - atomic_load(&other_sockets);
    return left > 0 ? left : 0;
}

bool client_limits_take_socket(void)
{
    int64_t taken = atomic_fetch_add(&other_sockets, 1);
    bool fits = !limits.sockets || taken + atomic_load(&connections) < limits.sockets;
    if (fits && taken < client_limits_sockets_max()) return true;
    client_limits_return_socket();
    return false;
}

void client_limits_return_socket(void)
{
    atomic_fetch_sub(&other_sockets, 1);
}
