/* fuzz_guard.c: signatures and requests at a locked guard.
 *
 * Input: u8 | bytes. The first byte, modulo 3, says what the bytes are:
 *   0  a frame, which must be refused, because the fuzzer knows no password;
 *   1  the same, but signed here by a user with few rights, who must never become somebody else;
 *   2  the gRPC headers `x-mq-date-time` (with a length, see fuzz_take()) and `authorization`.
 */
#include "fuzz/fuzz.h"

#include "auth/changes.h"
#include "auth/guard.h"
#include "auth/mac.h"
#include "auth/precheck.h"
#include "auth/rules/rules.h"
#include "base/log.h"
#include "kit/fake_tasks.h"

static const struct origin origin = {.source = {.ip = {10, 0, 0, 1}}, .connection_id = 1};

static struct auth *make_accounts(void)
{
    struct auth *accounts = auth_new_in_memory();
    struct slice action = SLICE("All");
    struct acl_entry_info entries[] = {
        {.actions = {&action, 1}, .decision = SLICE("Allow"), .resource = SLICE("Topic:T*")},
        {.actions = {&action, 1}, .decision = SLICE("Allow"), .resource = SLICE("Group:g")}};
    struct acl_policy_info policy = {.entries = {entries, 2}};
    struct user_info user = {.username = SLICE("u"), .password = SLICE("a secret")};
    struct user_info root = {
        .username = SLICE("root"), .password = SLICE("another"), .user_type = SLICE("Super")};
    FUZZ_EXPECT(!auth_put_account(accounts, &user, &(struct acl_info){.policies = {&policy, 1}}));
    FUZZ_EXPECT(!auth_put_account(accounts, &root, NULL));
    return accounts;
}

static void expect_refusal(err_t e)
{
    FUZZ_EXPECT(err_code(e) == ERR_NO_PERMISSION || err_code(e) == ERR_BUSY);
    err_free(e);
}

/* The frame may have such fields already, and then may be refused. */
static void offer_signed(struct guard *guard, struct frame *frame)
{
    struct principal principal;
    char signature[SIGNATURE_TEXT];
    if (frame->count > FRAME_FIELDS_MAX - 2) return;
    frame->fields[frame->count++] = (struct frame_field){SLICE("AccessKey"), SLICE("u")};
    auth_sign_frame(frame, frame->body, SLICE("a secret"), signature);
    frame->fields[frame->count++] = (struct frame_field){SLICE("Signature"), slice_text(signature)};
    err_t e = guard_admit_frame(guard, frame, frame->body, &origin, &principal);
    if (!e) {
        FUZZ_EXPECT(principal.kind == PRINCIPAL_SIGNATURE);
        FUZZ_EXPECT(slice_eq(guard_user_name(guard, &principal), SLICE("u")));
        FUZZ_EXPECT(addr_eq(&principal.source, &origin.source));
        FUZZ_EXPECT(rule_find(frame->code)->access != ACCESS_SUPER);
    }
    err_free(e);
}

static void offer_frame(struct guard *guard, struct slice bytes, bool is_signed)
{
    struct frame frame;
    struct principal principal;
    uint8_t *copy = fuzz_copy(bytes.p, bytes.n);
    err_t e = frame_decode(copy, bytes.n, &frame);
    if (!e && is_signed) offer_signed(guard, &frame);
    if (!e && !is_signed)
        expect_refusal(guard_admit_frame(guard, &frame, frame.body, &origin, &principal));
    err_free(e);
    free(copy);
}

/* The bytes come in two pieces, and none of their frames is signed with this key. */
static void offer_to_precheck(struct slice bytes, size_t cut)
{
    struct mac_key key;
    struct stream_tap *tap = precheck_new();
    mac_key_init(&key, SLICE("a secret"));
    precheck_set_key(tap, &key);
    tap->see(tap, 1, slice_of(bytes.p, cut));
    tap->see(tap, 1 + cut, slice_skip(bytes, cut));
    FUZZ_EXPECT(!precheck_take(tap, 1) && !precheck_take(tap, 1 + cut));
    tap->free(tap);
}

static void offer_call(struct guard *guard, struct slice bytes)
{
    struct principal principal;
    struct grpc_credentials call = {.request = "apache.rocketmq.v2.SendMessageRequest",
                                    .rpc = SLICE("SendMessage"),
                                    .date_time = fuzz_take(&bytes)};
    call.authorization = bytes;
    expect_refusal(guard_authenticate_grpc(guard, &call, &origin, &principal));
}

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
    static const struct config_security config = {
        .authentication = true, .authorization = true, .failures_per_minute = 60};
    static const struct log_sink silence = {.level = LOG_SILENT};
    if (!n) return 0;
    log_set_sink(&silence);
    struct fake_tasks tasks;
    fake_tasks_init(&tasks, 0);
    struct auth *accounts = make_accounts();
    struct guard *guard = guard_new(
        &(struct guard_options){&config, CONFIG_BROKER, SLICE("cluster"), &tasks.tasks, NULL});
    guard_use_accounts(guard, accounts);
    if (p[0] % 3 == 2)
        offer_call(guard, slice_of(p + 1, n - 1));
    else
        offer_frame(guard, slice_of(p + 1, n - 1), p[0] % 3 == 1);
    offer_to_precheck(slice_of(p + 1, n - 1), p[0] % n);
    guard_free(guard);
    FUZZ_EXPECT(!auth_close(accounts));
    fake_tasks_done(&tasks);
    return 0;
}
