#include "admin/definitions_file/file.h"
#include "admin/definitions_file/history.h"
#include "admin/yaml_tree.h"
#include "base/text.h"
#include "kit/test.h"
#include "os/file.h"

static char long_secret[DECL_SECRET_MAX_BYTES + 2];

static const char *read_variable(const char *name)
{
    if (!strcmp(name, "LONG")) return long_secret;
    return !strcmp(name, "SET") ? "s3cret-0123456789" : NULL;
}

static const struct admin_call environment = {.read_variable = read_variable};

/* Expects `part` in the error, or else in the file as it is written again. */
static void expect_with(const struct admin_call *call, struct slice text, const char *part)
{
    struct arena arena = {.limit = SIZE_MAX};
    struct decl_file file = {"f", call, &arena};
    struct buf out = BUF_EMPTY;
    err_t e = decl_file_parse(&file, text);
    if (e)
        buf_put_text(&out, err_text(e));
    else
        decl_file_write(&file.set, &arena, &out);
    if (!e) buf_put_slice(&out, decl_names_join(file.warnings, &arena));
    if (!text_contains(buf_slice(&out), part)) EXPECT_TEXT(buf_slice(&out), part);
    EXPECT(!text_contains(buf_slice(&out), "s3cret"));
    err_free(e);
    buf_done(&out);
    arena_done(&arena);
}

static void expect_result(const char *text, const char *part)
{
    expect_with(&environment, slice_text(text), part);
}

TEST(definitions_file, spellings_of_one_topic_give_the_same_result)
{
    static const char normal[] =
        "topics:\n  - name: T\n    queues: 4\n    type: FIFO\n    perm: R\n    order: true\n";
    static const char *const spellings[] = {
        normal,
        "\xEF\xBB\xBF---\r\ntopics:\r\n- {name: T, queues: '4', type: fifo, perm: 4, order: Yes}",
        "{\"topics\":[{\"name\":\"T\",\"queues\":4,\"type\":\"FIFO\",\"perm\":\"r\",\"order\":true}"
        "]}",
        "groups:\ntopics:\n- <<: {readQueueNums: 4, writeQueueNums: 4, perm: R, order: on}\n"
        "  name: T # note\n  attributes: {message.type: FIFO}\n...\n",
    };
    for (size_t i = 0; i < sizeof spellings / sizeof *spellings; i++) {
        expect_result(spellings[i], normal);
    }
    struct buf utf16 = BUF_EMPTY;
    buf_put_be16(&utf16, 0xFEFF);
    for (const char *c = normal; *c; c++) {
        buf_put_be16(&utf16, (uint8_t)*c);
    }
    expect_with(NULL, buf_slice(&utf16), normal);
    buf_done(&utf16);
}

TEST(definitions_file, names_stay_text_and_settings_get_their_normal_form)
{
    expect_result("topics: [{name: 007}]", "name: \"007\"");
    expect_result("topics: [{name: no}]", "name: \"no\"");
    expect_result("users: [{name: \"a\\e\\n#\", password: {env: SET}}]",
                  "name: \"a\\u001B\\n#\"\n    password: keep");
    expect_result("settings: {deleteWhen: 4, autoCreateTopicEnable: Off}",
                  "autoCreateTopicEnable: false\n  deleteWhen: \"04\"");
}

#define USER "users:\n- name: u\n  password: "
#define ENTRY USER "keep\n  acl:\n  - "

TEST(definitions_file, a_wrong_file_is_refused_with_line_and_reason)
{
    static const char *const cases[][2] = {
        {"topics: [{name: '%DLQ%g', perm: R}]", "f:1: unknown key \"perm\""},
        {"# nothing\n", "f:1: the file is empty"},
        {"topics:\n\t- name: T\n", "f:2: invalid YAML"},
        {"```yaml\ntopics: []\n```\n", "f:1: invalid YAML; remove the lines with ```"},
        {"settings:\n  a:\u00A01\n  b: 2\n", "f:2: invalid YAML; replace the no-break space"},
        {"users:\n- name: u\u00A0\n", "f:2: replace the no-break space"},
        {"groups: []\ntopic: []\n", "f:2: unknown key \"topic\""},
        {"topics:\n  T: {}\n", "f:2: topics must be a list"},
        {"topics:\n- T\n", "f:2: expected keys with values"},
        {"topics:\n- queues: 1\n", "f:2: name is missing"},
        {"topics:\n- name: a b\n", "f:2: topic a b: The specified topic"},
        {"topics:\n- name: TBW102\n", "f:2: topic TBW102: the name is reserved"},
        {"topics:\n- name: T\n- name: T\n", "f:3: topic T: line 2 has it too"},
        {"topics:\n- {name: T, brokers: a}\n- {name: T, brokers: a}", "f:3: topic T: a broker's"},
        {"topics:\n- {name: T, brokers: a}\n- {name: T, brokers: b, order: on}",
         "f:3: topic T: only"},
        {"topics:\n- name: T\n  queues: 65537\n", "f:3: queues must be a whole number from 0"},
        {"topics:\n- name: T\n  queues: 010\n", "f:3: queues must be written without"},
        {"topics:\n- name: T\n  queues:\n", "f:3: queues has no value"},
        {"topics:\n- {name: T, attributes: {a: b}}\n", "f:2: topic T: attribute a: unsupported"},
        {"groups:\n- {name: g, groupRetryPolicy: {type: X}}", "f:2: groupRetryPolicy must be"},
        {"settings:\n  fileReservedTim: 1\n",
         "f:2: unknown setting; did you mean fileReservedTime"},
        {"settings:\n  fileReservedTime: 3x\n", "f:2: fileReservedTime must be"},
        {"settings:\n  listenPort: 1\n", "f:2: listenPort belongs in the server's"},
        {"settings:\n  initAuthenticationUser: s3cret\n", "f:2: a setting with a secret"},
        {USER "s3cret\n", "f:3: password: a secret does not belong in this file"},
        {USER "{env: s3cret}\n", "f:3: password: this environment variable is not set"},
        {ENTRY "{resource: T, actions: Pub}", "f:5: resource must be"},
        {ENTRY "{resource: 'Topic:T', actions: [Pub, Read]}", "f:5: actions must be one of"},
        {ENTRY "{resource: '*', actions: Pub, sourceIps: x}", "f:5: sourceIps must be"},
        {"webhooks:\n- &a {name: a, topic: T, token: {env: SET}}\n- {<<: *a, name: b}",
         "f:3: webhook b: another webhook has the same token"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        expect_result(cases[i][0], cases[i][1]);
    }
}

TEST(definitions_file, units_anchors_and_several_documents_are_read)
{
    expect_result(
        "topics: [{name: T, attributes: {reserve.time: 30d, reserve.bytes: 1KiB, "
        "reserve.until.consumed: yes}}]",
        "{reserve.bytes: \"1024\", reserve.time: \"720\", reserve.until.consumed: \"true\"}");
    expect_result("settings: {fileReservedTime: 3d}", "fileReservedTime: 72\n");
    expect_result("groups: [{name: g, consumeTimeoutMinute: 0.5h}]", "Minute: 30\n");
    expect_result("x-d: &d {queues: 2}\ntopics: [{<<: *d, name: !!str T, x-team: a}]",
                  "T\n    queues: 2");
    expect_result("topics: [{name: B}]\n---\ntopics: [{name: A}]", "A\n    queues: 8\n  - name: B");
    expect_result("groups: [{name: g, retryMaxTimes: 1}]\ntopics: [{name: '%DLQ%g', attributes: "
                  "{reserve.time: 14d}}]",
                  "retryMaxTimes: 1\n    attributes: {dlq.reserve.time: \"336\"}");
}

TEST(definitions_file, a_likely_slip_gets_a_warning_with_its_line)
{
    static const char *const cases[][2] = {
        {ENTRY "{resource: 'Topic:*-prod', actions: Pub}", "f:2: user u: Topic:*-prod: it matches"},
        {ENTRY "{resource: '*', actions: Pub, sourceIps: []}", "f:5: an empty sourceIps"},
        {"topics:\n- name: !ENV NAME\n", "f:2: tags such as !ENV are ignored"},
        {"topics: !include []\n", "f:1: tags such as !ENV are ignored"},
        {"topics:\n- name: !!binary VFRU\n", "f:2: tags such as !ENV are ignored"},
        {ENTRY "{resource: '*', actions: Pub, sourceIps: ''}", "f:5: an empty sourceIps"},
        {ENTRY "{resource: '*', actions: Pub, sourceIps: ' , '}", "f:5: an empty sourceIps"},
        {"rules: [{name: r, topic: T, tags: 'A, B'}]", "f:1: rule r: tags: only ||"},
        {"rules: [{name: r, topic: T, tags: '${TAG}'}]", "tags: variables are not expanded"},
        {"rules: [{name: r, topic: T, pattern: {type: [a*]}}]", "pattern: a * in a pattern"},
        {"mirrors: [{name: m, sourceNamesrv: a, topics: ''}]", "f:1: topics is an empty text"},
        {"topics: [{name: T, attributes: {reserve.time: -1}}]", "-1 means the broker's time"},
        {"topics: [{name: T, writeQueueNums: 16}]", "some queues get no consumer"},
        {"quotas: [{name: user/a*, topics: 1}]", "it has no wildcards"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        expect_result(cases[i][0], cases[i][1]);
    }
}

TEST(definitions_file, without_an_environment_no_secret_is_read)
{
    expect_with(NULL, SLICE(USER "{env: SET}"), "variables cannot be read here");
    expect_with(NULL, SLICE(USER "{file: secret}"), "files cannot be read here");
}

TEST(definitions_file, secrets_are_limited_one_by_one_and_together)
{
    static const char rule[] = "rules:\n- &r {name: r, topic: T, secret: {env: LONG}}\n";
    struct buf text = BUF_EMPTY;
    memset(long_secret, 'x', DECL_SECRET_MAX_BYTES + 1);
    expect_result(rule, "f:2: secret: the secret must have 1 to 65536 bytes");
    long_secret[DECL_SECRET_MAX_BYTES] = 0;
    buf_put_text(&text, rule);
    for (int i = 0; i < 255; i++) {
        buf_printf(&text, "- {<<: *r, name: r%d}\n", i);
        if (i == 253) expect_with(&environment, buf_slice(&text), "name: r253");
    }
    expect_with(&environment, buf_slice(&text), "more than 16 MiB of text");
    buf_done(&text);
}

TEST(definitions_file, size_and_keys_are_limited)
{
    struct buf text = BUF_EMPTY;
    buf_put_text(&text, "rules:\n- name: r\n  topic: T\n  values:\n");
    for (int i = 0; i <= YAML_MAX_KEYS; i++) {
        if (i == YAML_MAX_KEYS) expect_with(NULL, buf_slice(&text), "k255: 1}");
        buf_printf(&text, "    k%d: 1\n", i);
    }
    expect_with(NULL, buf_slice(&text), "f:261: more than 256 keys");
    buf_clear(&text);
    buf_put_text(&text, "topics: [] ");
    size_t rest = YAML_MAX_BYTES - text.n;
    memset(buf_take(&text, rest), '#', rest);
    expect_with(NULL, buf_slice(&text), "topics: []");
    buf_put_u8(&text, '#');
    expect_with(NULL, buf_slice(&text), "f: larger than 8 MiB");
    buf_done(&text);
}

static struct history hash_text(const char *text, struct arena *arena)
{
    struct decl_file file = {"f", NULL, arena};
    EXPECT_OK(decl_file_parse(&file, slice_text(text)));
    struct history history = history_of_file(&file.set, SLICE("helm"), arena);
    history_set_record(&history, (struct applied_files){0});
    return history;
}

/* With other hashes, an upgrade would take every value of a file for changed. */
TEST(definitions_file, the_record_has_its_stored_format)
{
    struct arena arena = {.limit = SIZE_MAX};
    struct buf stored = BUF_EMPTY, written = BUF_EMPTY;
    struct applied_files record = {0};
    struct history history = hash_text(
        "topics: [{name: T, perm: R, type: fifo, attributes: {reserve.time: 30d}}]", &arena);
    history_complete(&history, &arena);
    applied_files_encode(&history.record, &written);
    EXPECT_OK(fs_read_file(fs_real(), FIXTURES "/definitions/appliedFiles", 1024, &stored));
    EXPECT(slice_eq(buf_slice(&written), buf_slice(&stored)));
    EXPECT_OK(applied_files_decode(buf_slice(&stored), &record));
    history_set_record(&history, record);
    EXPECT(history.is_unchanged);
    buf_done(&stored);
    buf_done(&written);
    arena_done(&arena);
}

TEST(definitions_file, a_full_record_keeps_the_latest_file)
{
    struct arena arena = {.limit = SIZE_MAX};
    struct applied_source *sources = arena_take(&arena, APPLIED_SOURCES_MAX * sizeof *sources);
    struct applied_part *parts = arena_take(&arena, APPLIED_PARTS_MAX * sizeof *parts);
    for (uint32_t i = 0; i < APPLIED_PARTS_MAX; i++) {
        put_be32(parts[i].item.bytes, i);
    }
    struct history history = hash_text("topics: [{name: T}]", &arena);
    history_set_record(&history, (struct applied_files){1, sources, APPLIED_SOURCES_MAX, parts,
                                                        APPLIED_PARTS_MAX});
    history_complete(&history, &arena);
    history_set_record(&history, history.record);
    EXPECT(history.is_unchanged &&
           history_has_item(&history, &(struct decl){DECL_TOPIC, SLICE("T")}));
    EXPECT(history.record.source_count == APPLIED_SOURCES_MAX);
    EXPECT(history.record.part_count == APPLIED_PARTS_MAX);
    arena_done(&arena);
}
