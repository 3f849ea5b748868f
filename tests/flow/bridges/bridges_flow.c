/* The definitions of mirrors, rules and webhooks at one broker and in a failover group. A fake
 * engine stands for all three kinds, and records what it is told. */
#include "flow/security/access_kit.h"
#include "flow/bridges/event_log.h"
#include "flow/replication/failover_kit.h"

#include "auth/auth.h"
#include "broker/bridges/table.h"

#include <stdio.h>

#define EXPECT_HAS(text, part) EXPECT(access_contains(text, part))
#define EXPECT_LACKS(text, part) EXPECT(!access_contains(text, part))

enum { INVALID = RESPONSE_INVALID_PARAMETER, NOT_FOUND = RESPONSE_QUERY_NOT_FOUND };

static char heard[256];

static err_t check(struct broker *b, const struct call *call, struct slice name, struct slice spec,
                   const struct bridge_definition *old)
{
    (void)name;
    (void)old;
    struct arena arena = ARENA_EMPTY;
    if (bridge_spec_member(spec, SLICE("bad")).p) return err_new(ERR_INVALID, "the engine refuses");
    struct slice topic = bridge_spec_text(spec, SLICE("topic"), &arena);
    err_t e = bridges_require(b, call, (struct slice){0}, topic, ACTION_PUB);
    arena_done(&arena);
    return e;
}

static void changed(struct broker *b, const struct bridge_definition *d)
{
    (void)b;
    snprintf(heard, sizeof heard, "%.*s %s%.*s", SLICE_ARG(d->name), d->paused ? "paused " : "",
             SLICE_ARG(d->spec));
}

static void removed(struct broker *b, struct slice name)
{
    (void)b;
    snprintf(heard, sizeof heard, "%.*s removed", SLICE_ARG(name));
}

static void write_status(struct broker *b, struct slice name, struct json_out *w)
{
    (void)b;
    (void)name;
    json_put_source(w, SLICE("{\"state\":\"running\"}"));
}

static struct flow *with_engines(struct flow *f)
{
    static const struct bridge_engine engine = {check, changed, removed, write_status};
    heard[0] = 0;
    for (int kind = 0; kind < BRIDGE_KINDS; kind++)
        bridges_set_engine(f->broker, (enum bridge_kind)kind, &engine);
    return f;
}

/* `target` is "KIND&name=NAME", and may go on with more fields. */
static int32_t put(struct flow *f, const char *user, const char *action, const char *target,
                   const char *spec)
{
    return access_ask(f, user, REQUEST_PUT_BRIDGE, spec, "action=%s&kind=%s", action, target)->code;
}

static int32_t drop(struct flow *f, const char *user, const char *target)
{
    return access_ask(f, user, REQUEST_DELETE_BRIDGE, "", "kind=%s", target)->code;
}

static const struct frame *get(struct flow *f, const char *user, const char *fields)
{
    return access_ask(f, user, REQUEST_GET_BRIDGES, "", "%s", fields);
}

static struct slice read_file(struct flow *f, const char *name)
{
    char path[256];
    struct buf text = BUF_EMPTY;
    snprintf(path, sizeof path, "%s/config/%s", f->config.store.root, name);
    EXPECT(!fs_read_file(sim_fs_disk(f->disk), path, SIZE_MAX, &text));
    struct slice kept = arena_copy(&f->arena, buf_slice(&text));
    buf_done(&text);
    return kept;
}

TEST(bridges, the_engine_hears_of_each_change_and_of_no_refused_one)
{
    struct flow *f = with_engines(flow_start(NULL));
    EXPECT_EQ(put(f, NULL, "create", "rule&name=r&dryRun=true", "{\"a\":1}"), 0);
    EXPECT_EQ(put(f, NULL, "create", "rule&name=r", "{\"bad\":1}"), INVALID);
    EXPECT_EQ(put(f, NULL, "update", "rule&name=r", "{}"), NOT_FOUND);
    EXPECT_EQ(put(f, NULL, "create", "rule&name=a.b", "{}"), INVALID);
    EXPECT_EQ(put(f, NULL, "create", "pipe&name=r", "{}"), INVALID);
    EXPECT_EQ(put(f, NULL, "create", "rule&name=r&changeId=\"", "{}"), INVALID);
    EXPECT_TEXT(slice_text(heard), "");

    EXPECT_EQ(put(f, NULL, "create", "rule&name=r", "{\"b\":2, \"a\":1}"), 0);
    EXPECT_EQ(put(f, NULL, "create", "rule&name=r", "{}"), RESPONSE_SYSTEM_ERROR);
    EXPECT_EQ(put(f, NULL, "update", "rule&name=r", "{\"bad\":1}"), INVALID);
    EXPECT_EQ(put(f, NULL, "halt", "rule&name=r", ""), INVALID);
    EXPECT_TEXT(slice_text(heard), "r {\"a\":1,\"b\":2}");
    EXPECT_EQ(put(f, NULL, "pause", "rule&name=r", ""), 0);
    EXPECT_EQ(put(f, NULL, "update", "rule&name=r", "{\"a\":null}"), 0);
    EXPECT_TEXT(slice_text(heard), "r paused {\"b\":2}");
    EXPECT_EQ(put(f, NULL, "resume", "rule&name=r", ""), 0);
    EXPECT_TEXT(slice_text(heard), "r {\"b\":2}");

    EXPECT_EQ(drop(f, NULL, "mirror&name=r"), NOT_FOUND);
    EXPECT_HAS(get(f, NULL, "withStatus=true")->body, "\"status\":{\"state\":\"running\"}");
    EXPECT_EQ(drop(f, NULL, "rule&name=r"), 0);
    EXPECT_TEXT(slice_text(heard), "r removed");
    EXPECT_TEXT(get(f, NULL, "")->body, "{\"bridges\":[]}");
    flow_stop(f);
}

TEST(bridges, an_acknowledged_change_survives_a_power_cut)
{
    struct flow *f = with_engines(flow_start(NULL));
    EXPECT_EQ(put(f, NULL, "create", "webhook&name=w&paused=true", "{\"tokenHash\":\"h\"}"), 0);
    flow_cut_power(f);
    with_engines(f);
    EXPECT_TEXT(slice_text(heard), "w paused {\"tokenHash\":\"h\"}");
    EXPECT_EQ(drop(f, NULL, "webhook&name=w"), 0);
    flow_cut_power(f);
    EXPECT_TEXT(get(f, NULL, "")->body, "{\"bridges\":[]}");
    flow_stop(f);
}

TEST(bridges, a_broker_without_definitions_writes_no_file)
{
    char path[256];
    struct flow *f = flow_start(NULL);
    flow_restart(f);
    snprintf(path, sizeof path, "%s/config/bridges.json", f->config.store.root);
    EXPECT(!flow_is_there(f, path));
    flow_stop(f);
}

TEST(bridges, their_number_and_size_are_limited)
{
    struct flow *f = with_engines(flow_start(NULL));
    struct buf large = BUF_EMPTY;
    char target[64];
    for (int i = 0; i <= MIRRORS_MAX; i++) {
        snprintf(target, sizeof target, "mirror&name=m%d", i);
        EXPECT_EQ(put(f, NULL, "create", target, "{}"), i < MIRRORS_MAX ? 0 : INVALID);
    }
    enum { LARGE_BYTES = BRIDGE_SPEC_MAX_BYTES, FITTING = BRIDGES_MAX_BYTES / LARGE_BYTES - 1 };
    buf_printf(&large, "{\"a\":\"%*s\"}%c", LARGE_BYTES - 8, "", 0);
    for (int i = 0; i <= FITTING; i++) {
        snprintf(target, sizeof target, "mirror&name=m%d", i);
        EXPECT_EQ(put(f, NULL, "update", target, (char *)large.p), i < FITTING ? 0 : INVALID);
    }
    EXPECT_EQ(drop(f, NULL, "mirror&name=m0"), 0);
    EXPECT_EQ(put(f, NULL, "update", target, (char *)large.p), 0);
    buf_done(&large);
    flow_stop(f);
}

TEST(bridges, a_creation_may_be_dated_back_but_not_forward_and_each_change_is_logged)
{
    struct flow *f = with_engines(flow_start(NULL));
    event_log_start();
    EXPECT_EQ(put(f, NULL, "create", "rule&name=old&createdMs=1000", "{}"), 0);
    EXPECT_EQ(put(f, NULL, "create", "rule&name=new&createdMs=9000000000000000", "{}"), 0);
    EXPECT_EQ(bridges_find(f->broker, BRIDGE_RULE, SLICE("old"))->created_ms, 1000);
    const struct bridge_definition *d = bridges_find(f->broker, BRIDGE_RULE, SLICE("new"));
    EXPECT_EQ(d->created_ms, d->updated_ms);
    EXPECT_EQ(drop(f, NULL, "rule&name=old"), 0);
    EXPECT_EQ(event_log_count("action=create"), 2);
    EXPECT_EQ(event_log_count("bridge.deleted kind=rule name=old"), 1);
    event_log_stop();
    flow_stop(f);
}

/* --- rights --- */

TEST(bridges, a_list_of_the_visible_ones_has_only_the_callers_own)
{
    struct flow *f = with_engines(access_start(NULL));
    EXPECT_EQ(put(f, "writer", "create", "webhook&name=own", "{\"topic\":\"mine\"}"), 0);
    EXPECT_EQ(put(f, "root", "create", "webhook&name=foreign", "{\"topic\":\"mine\"}"), 0);
    struct slice list = get(f, "writer", "skylarkVisibleOnly=true")->body;
    EXPECT_HAS(list, "\"name\":\"own\"");
    EXPECT_LACKS(list, "foreign");
    flow_stop(f);
}

TEST(bridges, only_a_super_user_makes_the_broker_connect_elsewhere)
{
    struct flow *f = with_engines(access_start(NULL));
    access_add_entry(f, "writer", "Allow", "*", "All");
    EXPECT_EQ(put(f, "writer", "create", "mirror&name=m", "{}"), REFUSED);
    EXPECT_EQ(put(f, "writer", "create", "rule&name=r", "{\"\\u0075rl\":\"u\"}"), REFUSED);
    EXPECT_EQ(put(f, "writer", "create", "rule&name=r", "{\"topic\":\"SCHEDULE_TOPIC_XXXX\"}"),
              REFUSED);
    EXPECT_EQ(put(f, "writer", "create", "rule&name=r", "{\"topic\":\"mine\"}"), 0);
    EXPECT_EQ(put(f, "writer", "update", "rule&name=r", "{\"url\":\"u\"}"), REFUSED);
    EXPECT_EQ(put(f, "root", "update", "rule&name=r", "{\"url\":\"u\"}"), 0);
    EXPECT_EQ(put(f, "writer", "update", "rule&name=r", "{\"url\":null}"), REFUSED);
    flow_stop(f);
}

TEST(bridges, a_definition_belongs_to_who_last_wrote_its_spec)
{
    struct flow *f = with_engines(access_start(NULL));
    access_add_entry(f, "reader", "Allow", "Topic:mine", "Pub");
    EXPECT_EQ(put(f, "writer", "create", "webhook&name=w", "{\"topic\":\"theirs\"}"), REFUSED);
    EXPECT_EQ(put(f, "writer", "create", "webhook&name=w", "{\"topic\":\"mine\"}"), 0);
    EXPECT_EQ(put(f, "reader", "update", "webhook&name=w", "{}"), REFUSED);
    EXPECT_EQ(put(f, "reader", "pause", "webhook&name=w", ""), REFUSED);
    EXPECT_EQ(drop(f, "reader", "webhook&name=w"), REFUSED);
    EXPECT_EQ(get(f, "reader", "kind=webhook&name=w")->code, REFUSED);
    EXPECT_EQ(get(f, "writer", "kind=webhook")->code, REFUSED);
    EXPECT_EQ(get(f, "writer", "name=w")->code, REFUSED);

    EXPECT_EQ(put(f, "root", "pause", "webhook&name=w", ""), 0);
    EXPECT_HAS(get(f, "writer", "kind=webhook&name=w")->body, "\"owner\":\"writer\"");
    EXPECT_EQ(put(f, "writer", "resume", "webhook&name=w", ""), 0);
    EXPECT_EQ(put(f, "root", "update", "webhook&name=w", "{}"), 0);
    EXPECT_EQ(drop(f, "writer", "webhook&name=w"), REFUSED);
    flow_stop(f);
}

/* `reason` is a part of the error, or NULL if the owner of the webhook w may send to `mine`. */
static void expect_owner(struct flow *f, const char *reason)
{
    const struct bridge_definition *d = bridges_find(f->broker, BRIDGE_WEBHOOK, SLICE("w"));
    err_t e = bridges_check_owner(f->broker, d, (struct slice){0}, SLICE("mine"), ACTION_PUB);
    EXPECT(reason ? e && strstr(err_text(e), reason) : !e);
    err_free(e);
}

static void update_writer(struct flow *f, const char *body)
{
    EXPECT_EQ(access_ask(f, "root", REQUEST_AUTH_UPDATE_USER, body, "username=writer")->code, 0);
}

TEST(bridges, a_definition_has_the_present_rights_of_its_owner)
{
    struct flow *f = with_engines(access_start(NULL));
    EXPECT_EQ(put(f, "writer", "create", "webhook&name=w", "{\"topic\":\"mine\"}"), 0);
    update_writer(f, "{\"password\":\"another\"}");
    expect_owner(f, NULL);
    access_add_entry(f, "writer", "Deny", "Topic:mine", "Pub");
    expect_owner(f, "lacks the right on Topic:mine");
    update_writer(f, "{\"userStatus\":\"disable\"}");
    expect_owner(f, "writer is disabled");
    EXPECT_EQ(access_ask(f, "root", REQUEST_AUTH_DELETE_USER, "", "username=writer")->code, 0);
    expect_owner(f, "writer has been deleted");
    EXPECT_EQ(put(f, "root", "update", "webhook&name=w", ""), 0);
    expect_owner(f, NULL);
    flow_stop(f);
}

TEST(bridges, only_the_file_and_a_super_users_copy_of_it_have_the_secrets)
{
    struct flow *f = with_engines(access_start(NULL));
    const char *spec = "{\"secret\":\"PLANTED\",\"secretHeaders\":{\"A\":\"PLANTED\"},"
                       "\"url\":\"https://host/hook\"}";
    access_add_entry(f, "reader", "Allow", "*", "All");
    EXPECT_EQ(put(f, "reader", "create", "rule&name=r", spec), REFUSED);
    EXPECT_EQ(put(f, "root", "create", "rule&name=r", spec), 0);
    EXPECT_EQ(put(f, "root", "update", "rule&name=r", "{\"url\":\"https://other/\"}"), INVALID);
    EXPECT_HAS(get(f, "reader", "")->body, "https://host/hook");
    EXPECT_LACKS(get(f, "root", "withStatus=true")->body, "PLANTED");
    struct slice audit = access_ask(f, "root", REQUEST_GET_AUDIT_ENTRIES, "", "maxNum=9")->body;
    EXPECT_HAS(audit, "rule:r");
    EXPECT_HAS(audit, "https://host");
    EXPECT_LACKS(audit, "PLANTED");
    EXPECT_EQ(get(f, "reader", "asFile=true")->code, REFUSED);
    EXPECT(slice_eq(get(f, "root", "asFile=true")->body, read_file(f, "bridges.json")));
    EXPECT_HAS(read_file(f, "bridges.json"), "PLANTED");
    flow_stop(f);
}

/* --- in a failover group --- */

TEST(bridges, definitions_found_a_group_and_survive_its_failovers)
{
    struct flow *f = with_engines(flow_start(NULL));
    EXPECT_EQ(put(f, NULL, "create", "webhook&name=old", "{}"), 0);
    struct replicas *replicas = replicas_found(f);
    EXPECT_EQ(put(with_engines(f), NULL, "create", "webhook&name=w", "{\"tokenHash\":\"h\"}"), 0);
    replicas_fail_over(replicas);
    EXPECT_EQ(drop(with_engines(f), NULL, "webhook&name=old"), 0);
    replicas_fail_over(replicas);
    with_engines(f);
    EXPECT_TEXT(slice_text(heard), "w {\"tokenHash\":\"h\"}");
    EXPECT_LACKS(get(f, NULL, "")->body, "old");
    f = replicas_open_follower_alone(replicas);
    EXPECT_HAS(read_file(f, "bridges.json"), "{\"tokenHash\":\"h\"}");
    flow_stop(f);
}

TEST(bridges, a_change_is_answered_only_when_the_follower_has_it)
{
    struct replicas *replicas = replicas_found(flow_start(NULL));
    struct flow *f = with_engines(replicas->flow);
    const char *fields = "action=create&kind=webhook&name=w";
    replicas_cut(replicas);
    int32_t opaque = access_begin(f->caller, NULL, REQUEST_PUT_BRIDGE, fields, SLICE("{}"));
    EXPECT(!access_reply(f, opaque, 500));
    replicas_heal(replicas);
    EXPECT_EQ(access_reply(f, opaque, 500)->code, 0);

    replicas_cut(replicas);
    EXPECT_EQ(drop(f, NULL, "webhook&name=w"), RESPONSE_SERVICE_NOT_AVAILABLE);
    replicas_fail_over(replicas);
    EXPECT_HAS(get(f, NULL, "")->body, "\"name\":\"w\"");
    replicas_stop(replicas);
}
