/* Definitions of mirrors, rules and webhooks: the body of PUT_BRIDGE, and config/bridges.json.
 * Shape    u8 (even: a spec, NUL, a patch; odd: the file) | bytes
 * What is accepted is stored in a form that reads back the same, and shows no secret. */
#include "fuzz/fuzz.h"

#include "base/utf8.h"
#include "codec/body/body_bridges.h"

static void expect_normalized(struct slice spec)
{
    struct buf again = BUF_EMPTY;
    FUZZ_EXPECT(utf8_is_valid(spec));
    FUZZ_EXPECT(!bridge_spec_merge(SLICE(""), spec, &again) && slice_eq(buf_slice(&again), spec));
    buf_done(&again);
}

static void expect_round_trip(const struct bridge_definition *d, enum bridge_secrets secrets)
{
    struct arena arena = ARENA_EMPTY;
    struct buf file = BUF_EMPTY;
    struct bridge_list list;
    struct json_out w;
    buf_put_text(&file, "{\"bridges\":[");
    json_out_init(&w, &file, JSON_RAW);
    json_put_object(&w);
    bridge_definition_put(&w, d, secrets);
    json_put_object_end(&w);
    buf_put_text(&file, "]}");
    FUZZ_EXPECT(!bridge_list_decode(buf_slice(&file), &arena, &list) && list.count == 1);
    const struct bridge_definition *read = &list.items[0].definition;
    FUZZ_EXPECT(read->kind == d->kind && read->paused == d->paused &&
                slice_eq(read->name, d->name));
    if (secrets == BRIDGE_SECRETS_SHOWN) {
        FUZZ_EXPECT(slice_eq(read->spec, d->spec) && slice_eq(read->owner, d->owner));
    } else {
        struct slice key = bridge_spec_member(read->spec, SLICE("secretKey"));
        FUZZ_EXPECT(!key.p || key.p[0] == '{' || slice_eq(key, SLICE("\"" BRIDGE_HIDDEN "\"")));
    }
    buf_done(&file);
    arena_done(&arena);
}

static void check_definition(const struct bridge_definition *d)
{
    expect_normalized(d->spec);
    expect_round_trip(d, BRIDGE_SECRETS_SHOWN);
    expect_round_trip(d, BRIDGE_SECRETS_HIDDEN);
}

/* The admin tool sends each broker such a difference. */
static void expect_diff_to_repair(struct slice from, struct slice to)
{
    struct buf patch = BUF_EMPTY, repaired = BUF_EMPTY;
    bridge_spec_diff(from, to, &patch);
    err_t e = bridge_spec_merge(from, buf_slice(&patch), &repaired);
    FUZZ_EXPECT(e || bridge_spec_first_hidden(to).p || slice_eq(buf_slice(&repaired), to));
    err_free(e); /* The removals can take a patch over the limit of members. */
    buf_done(&patch);
    buf_done(&repaired);
}

static void update(struct slice first, struct slice patch)
{
    struct buf base = BUF_EMPTY, merged = BUF_EMPTY, versions = BUF_EMPTY, audited = BUF_EMPTY;
    struct json_out w;
    json_out_init(&w, &audited, JSON_RAW);
    bridge_spec_put_audited(&w, patch);
    err_t e = bridge_spec_merge(SLICE(""), first, &base);
    if (!e) e = bridge_spec_merge(buf_slice(&base), patch, &merged);
    if (!e) {
        bridge_spec_stamp_secrets(SLICE("{}"), patch, SLICE("1"), &versions);
        check_definition(&(struct bridge_definition){.name = SLICE("n"),
                                                     .spec = buf_slice(&merged),
                                                     .secret_versions = buf_slice(&versions)});
        expect_diff_to_repair(buf_slice(&base), buf_slice(&merged));
        e = bridge_spec_check_secrets(buf_slice(&base), patch, buf_slice(&merged));
    }
    FUZZ_EXPECT(!e || err_code(e) == ERR_INVALID);
    err_free(e);
    buf_done(&base);
    buf_done(&merged);
    buf_done(&versions);
    buf_done(&audited);
}

static void load(struct slice file)
{
    struct arena arena = ARENA_EMPTY;
    struct bridge_list list;
    err_t e = bridge_list_decode(file, &arena, &list);
    for (size_t i = 0; !e && i < list.count; i++)
        check_definition(&list.items[i].definition);
    err_free(e);
    arena_done(&arena);
}

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
    if (n < 2) return 0;
    struct slice rest = slice_of(p + 1, n - 1), first;
    if (p[0] % 2)
        load(rest);
    else if (slice_split(&rest, 0, &first))
        update(first, rest);
    return 0;
}
