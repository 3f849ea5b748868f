/* auth_bench.c: the CPU time of a decision, of admitting a signed send, and of a change.
 *
 * Usage: auth_bench [seconds for each line]
 * A decision looks up the user by name and judges one topic. A third of the entries are prefixes of
 * many lengths, and a fifth of the questions match no entry. `active` is the number of different
 * questions that are asked in turn; with many, the time is that of the processor's cache misses.
 */
#include "auth/changes.h"
#include "auth/guard.h"
#include "base/log.h"
#include "codec/remoting/requests.h"
#include "kit/fake_tasks.h"
#include "os/random.h"

#include <stdio.h>
#include <stdlib.h>
#include <time.h>

enum { TEXT_BYTES = 48, ROUND = 1 << 17, TOPIC_BYTES = 32 };

struct question {
    char user[16], topic[TEXT_BYTES];
};

static double cpu_seconds(void)
{
    struct timespec t;
    clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &t);
    return (double)t.tv_sec + (double)t.tv_nsec / 1e9;
}

static void must(err_t e)
{
    if (!e) return;
    fprintf(stderr, "%s\n", err_text(e));
    exit(1);
}

static void topic_name(uint32_t user, uint32_t entry, char out[static TEXT_BYTES])
{
    snprintf(out, TEXT_BYTES, "t%05u-%05u-orders-of-the-month", user, entry);
}

static void add_account(struct auth *a, uint32_t user, uint32_t entry_count)
{
    struct arena arena = ARENA_EMPTY;
    struct slice action = SLICE("Pub"), network = SLICE("10.0.0.0/8");
    struct acl_entry_info *entries = arena_take(&arena, entry_count * sizeof *entries);
    char name[TEXT_BYTES], resource[2 * TEXT_BYTES];
    for (uint32_t i = 0; i < entry_count; i++) {
        bool is_prefix = i % 3 == 1;
        topic_name(user, i, name);
        snprintf(resource, sizeof resource, "Topic:%.*s%s",
                 is_prefix ? 12 + (int)(i % 20) : TOPIC_BYTES, name, is_prefix ? "*" : "");
        entries[i] = (struct acl_entry_info){.actions = {&action, 1},
                                             .decision = SLICE("Allow"),
                                             .resource = arena_copy(&arena, slice_text(resource)),
                                             .source_ips = {&network, i % 2}};
    }
    snprintf(name, sizeof name, "user%05u", user);
    struct acl_policy_info policy = {.entries = {entries, entry_count}};
    struct user_info info = {.username = slice_text(name), .password = SLICE("secret")};
    must(auth_put_account(a, &info, &(struct acl_info){.policies = {&policy, 1}}));
    arena_done(&arena);
}

/* `active` is a power of two. Returns nanoseconds. */
static double time_decisions(const struct auth *a, uint32_t users, uint32_t entries,
                             uint32_t active, double seconds)
{
    struct question *questions = must_zero(active * sizeof *questions);
    struct addr source = {.ip = {10, 0, 0, 1}};
    struct random random;
    random_init(&random, 1);
    for (uint32_t i = 0; i < active; i++) {
        uint32_t user = random_below(&random, users), entry = random_below(&random, entries);
        snprintf(questions[i].user, sizeof questions[i].user, "user%05u", user);
        topic_name(user, i % 5 ? entry : entries + entry, questions[i].topic);
    }
    double begin = cpu_seconds(), decisions = 0, allowed = 0;
    do {
        for (uint32_t i = 0; i < ROUND; i++) {
            const struct question *question = &questions[i & (active - 1)];
            struct need need = {.type = RESOURCE_TOPIC,
                                .name = slice_of(question->topic, TOPIC_BYTES),
                                .actions = ACTION_PUB};
            const struct account *account = auth_find(a, slice_text(question->user));
            allowed += auth_explain(account, &need, &source).allowed;
        }
        decisions += ROUND;
    } while (cpu_seconds() - begin < seconds);
    double ns = (cpu_seconds() - begin) * 1e9 / decisions;
    if (allowed < 0.75 * decisions || allowed > 0.85 * decisions)
        must(err_new(ERR_INVALID, "%.0f of %.0f questions were allowed", allowed, decisions));
    free(questions);
    return ns;
}

static void measure_decisions(uint32_t users, uint32_t entries, double seconds)
{
    struct auth *a = auth_new_in_memory();
    double begin = cpu_seconds();
    for (uint32_t user = 0; user < users; user++)
        add_account(a, user, entries);
    printf("users=%-5u entries=%-6u us_to_set_an_account=%.1f\n", users, users * entries,
           (cpu_seconds() - begin) * 1e6 / users);
    for (uint32_t active = 32; active <= ROUND; active *= 64)
        printf("users=%-5u entries=%-6u active=%-6u ns_per_decision=%.1f\n", users, users * entries,
               active, time_decisions(a, users, entries, active, seconds));
    must(auth_close(a));
}

static void build_send(struct slice topic, struct slice body, char signature[static SIGNATURE_TEXT],
                       struct frame *out)
{
    static const char *const fields[][2] = {
        {"a", "producers"}, {"c", "TBW102"},        {"d", "4"},     {"e", "2"},
        {"f", "0"},         {"g", "1700000000000"}, {"h", "0"},     {"i", "TAGS\1a\2WAIT\1true\2"},
        {"j", "0"},         {"k", "false"},         {"m", "false"}, {"AccessKey", "user00000"}};
    *out = (struct frame){.code = REQUEST_SEND_MESSAGE_V2, .version = VERSION_5_5_0};
    out->fields[out->count++] = (struct frame_field){SLICE("b"), topic};
    for (size_t i = 0; i < sizeof fields / sizeof *fields; i++)
        out->fields[out->count++] =
            (struct frame_field){slice_text(fields[i][0]), slice_text(fields[i][1])};
    auth_sign_frame(out, body, SLICE("secret"), signature);
    out->fields[out->count++] = (struct frame_field){SLICE("Signature"), slice_text(signature)};
}

static void measure_sends(size_t body_bytes, double seconds)
{
    static const uint8_t bytes[1024];
    struct config_security config = {
        .authentication = true, .authorization = true, .failures_per_minute = 60};
    struct origin origin = {.source = {.ip = {10, 0, 0, 1}}, .connection_id = 1};
    struct slice body = slice_of(bytes, body_bytes);
    struct auth *a = auth_new_in_memory();
    struct fake_tasks tasks;
    struct frame frame;
    struct principal principal;
    char topic[TEXT_BYTES], signature[SIGNATURE_TEXT];
    fake_tasks_init(&tasks, 0);
    add_account(a, 0, 10);
    topic_name(0, 0, topic);
    build_send(slice_text(topic), body, signature, &frame);
    struct guard *guard = guard_new(
        &(struct guard_options){&config, CONFIG_BROKER, SLICE("cluster"), &tasks.tasks, NULL});
    guard_use_accounts(guard, a);
    double begin = cpu_seconds(), sends = 0;
    do {
        for (int i = 0; i < 1024; i++)
            must(guard_admit_frame(guard, &frame, body, &origin, &principal));
        sends += 1024;
    } while (cpu_seconds() - begin < seconds);
    printf("body_bytes=%-4zu ns_to_admit_a_send=%.1f\n", body_bytes,
           (cpu_seconds() - begin) * 1e9 / sends);
    guard_free(guard);
    must(auth_close(a));
    fake_tasks_done(&tasks);
}

int main(int argc, char **argv)
{
    double seconds = argc > 1 ? strtod(argv[1], NULL) : 0.5;
    log_set_level(LOG_SILENT);
    measure_decisions(1, 10, seconds);
    measure_decisions(1, 4096, seconds);
    measure_decisions(10000, 10, seconds);
    measure_sends(0, seconds);
    measure_sends(1024, seconds);
    return 0;
}
