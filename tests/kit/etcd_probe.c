/* etcd_probe.c: drives src/etcd on the real network, for tests/system/replication/etcd.
 *
 * The environment has ENDPOINTS and TIMEOUT_MS, and optionally LOGIN_USER, LOGIN_PASSWORD, and the
 * PEM texts CA, CERTIFICATE and KEY. Each line of the input is "get KEY" or
 * "swap KEY EXPECTED VALUE", where "-" stands for an absent key. Each gets one line in response:
 * "value VALUE", "swapped VALUE" or "error CODE TEXT". Further commands:
 *
 *     fill PREFIX COUNT BYTES     writes COUNT keys at once; negative BYTES deletes them
 *     pad KEY BYTES               swaps BYTES spaces for themselves, as a bandwidth probe does
 *     list PREFIX AFTER REVISION  describes one page
 *     watch PREFIX REVISION       prints a line for each callback, until an error
 *     compact REVISION
 *     reclaim KEY
 */
#include "etcd/etcd.h"
#include "net/tls.h"

#include <stdio.h>
#include <stdlib.h>

struct probe {
    struct loop *loop;
    struct etcd *etcd;
};

static void run_next_command(struct probe *probe);

static void print_result(void *ctx, err_t e, const struct etcd_result *r)
{
    struct slice value = r->value.p ? r->value : SLICE("-");
    if (e) {
        printf("error %s %s\n", err_name(err_code(e)), err_text(e));
    } else {
        printf("%s %.*s\n", r->swapped ? "swapped" : "value", SLICE_ARG(value));
    }
    fflush(stdout);
    err_free(e);
    run_next_command(ctx);
}

static void print_outcome(void *ctx, err_t e)
{
    print_result(ctx, e, &(struct etcd_result){0});
}

static void print_commit(void *ctx, err_t e, bool is_applied, int64_t revision)
{
    char text[32];
    snprintf(text, sizeof text, "%lld", (long long)revision);
    print_result(ctx, e, &(struct etcd_result){slice_text(text), is_applied});
}

static void print_page(void *ctx, err_t e, const struct etcd_page *page)
{
    char text[200];
    struct slice last = page->count ? page->pairs[page->count - 1].key : SLICE("-");
    snprintf(text, sizeof text, "count=%zu last=%.*s more=%d revision=%lld", page->count,
             SLICE_ARG(last), page->has_more, (long long)page->revision);
    print_result(ctx, e, &(struct etcd_result){.value = slice_text(text)});
}

static void print_change(void *ctx, err_t e, const struct etcd_pair *writes, size_t count,
                         int64_t revision)
{
    if (e) {
        print_outcome(ctx, e);
        return;
    }
    const char *kind = count && writes[0].value.p ? "put" : "deleted";
    printf("%s count=%zu revision=%lld\n", count ? kind : "alive", count, (long long)revision);
    fflush(stdout);
}

static int64_t number_of(const char *text)
{
    return strtoll(text, NULL, 10);
}

/* The transaction expects that the prefix itself is no key. */
static void fill(struct probe *probe, const char *prefix, size_t count, int64_t value_bytes)
{
    static uint8_t zeros[ETCD_VALUE_MAX_BYTES];
    char keys[ETCD_TXN_MAX_PAIRS][128];
    struct etcd_pair writes[ETCD_TXN_MAX_PAIRS] = {0}, absent = {.key = slice_text(prefix)};
    for (size_t i = 0; i < count && i < ETCD_TXN_MAX_PAIRS; i++) {
        snprintf(keys[i], sizeof keys[i], "%s%03zu", prefix, i);
        writes[i].key = slice_text(keys[i]);
        if (value_bytes >= 0) writes[i].value = slice_of(zeros, (size_t)value_bytes);
    }
    etcd_commit(probe->etcd, &(struct etcd_txn){&absent, 1, writes, count}, print_commit, probe);
}

static void pad(struct probe *probe, const char *key, size_t bytes)
{
    struct buf spaces = BUF_EMPTY;
    memset(buf_take(&spaces, bytes), ' ', bytes);
    etcd_swap(probe->etcd, slice_text(key), buf_slice(&spaces), buf_slice(&spaces), print_result,
              probe);
    buf_done(&spaces);
}

/* Blocking the loop on the input is harmless here: nothing else is in flight. */
static void run_next_command(struct probe *probe)
{
    char line[400], key[100], expected[100], value[100], after[100], number[100];
    if (!fgets(line, sizeof line, stdin)) line[0] = 0;
    tasks_refresh(&probe->loop->tasks);
    if (sscanf(line, "get %99s", key) == 1) {
        etcd_get(probe->etcd, slice_text(key), print_result, probe);
    } else if (sscanf(line, "swap %99s %99s %99s", key, expected, value) == 3) {
        etcd_swap(probe->etcd, slice_text(key), slice_text(strcmp(expected, "-") ? expected : NULL),
                  slice_text(value), print_result, probe);
    } else if (sscanf(line, "fill %99s %99s %99s", key, number, value) == 3) {
        fill(probe, key, (size_t)number_of(number), number_of(value));
    } else if (sscanf(line, "pad %99s %99s", key, number) == 2) {
        pad(probe, key, (size_t)number_of(number));
    } else if (sscanf(line, "list %99s %99s %99s", key, after, number) == 3) {
        struct etcd_range range = {slice_text(key), slice_text(strcmp(after, "-") ? after : NULL),
                                   number_of(number)};
        etcd_list(probe->etcd, &range, print_page, probe);
    } else if (sscanf(line, "watch %99s %99s", key, number) == 2) {
        etcd_watch(probe->etcd, slice_text(key), number_of(number), print_change, probe);
    } else if (sscanf(line, "compact %99s", number) == 1) {
        etcd_compact(probe->etcd, number_of(number), print_result, probe);
    } else if (sscanf(line, "reclaim %99s", key) == 1) {
        etcd_reclaim(probe->etcd, slice_text(key), print_outcome, probe);
    } else {
        etcd_free(probe->etcd);
        real_loop_stop(probe->loop);
    }
}

static struct slice setting(const char *name)
{
    return slice_text(getenv(name));
}

static void exit_on_error(err_t e)
{
    if (!e) return;
    fprintf(stderr, "%s\n", err_text(e));
    exit(2);
}

int main(void)
{
    struct probe probe = {0};
    struct tls *tls = NULL;
    if (setting("CA").p) exit_on_error(tls_client_new(setting("CA"), &tls));
    if (tls && setting("KEY").p) {
        exit_on_error(tls_client_identify(tls, setting("CERTIFICATE"), setting("KEY"), NULL));
    }
    struct etcd_options options = {.endpoints = setting("ENDPOINTS"),
                                   .tls = tls,
                                   .user = setting("LOGIN_USER"),
                                   .password = setting("LOGIN_PASSWORD")};
    if (!slice_to_i64(setting("TIMEOUT_MS"), &options.timeout_ms)) return 2;
    exit_on_error(etcd_check_endpoints(options.endpoints));
    exit_on_error(real_loop_new(&probe.loop));
    probe.etcd = etcd_new(probe.loop, &options);
    run_next_command(&probe);
    real_loop_run(probe.loop);
    real_loop_free(probe.loop);
    if (tls) tls_free(tls);
    return 0;
}
