/* Users, ACLs and bridges in a managed cluster, and the key that protects them in etcd. */
#include "flow/definitions/managed_kit.h"

#include "broker/definitions/cluster_keys.h"
#include "broker/definitions/secrets.h"
#include "flow/scripted_replies.h"

#include <stdio.h>
#include <stdlib.h>

enum { A, B, C, REFUSED = RESPONSE_NO_PERMISSION, RECOVERY_MS = 15000 };

#define INNER_USER                                                                                 \
    "innerClientAuthenticationCredentials={\"accessKey\":\"inner\",\"secretKey\":\"inner-"         \
    "secret\"}"
#define ACL_OF(topic)                                                                              \
    "{'policies':[{'entries':[{'resource':'Topic:" topic "','actions':['Pub'],"                    \
    "'decision':'Allow'}]}]}"
#define CREATE_MIRROR "kind=mirror;name=m;action=create;paused=true"
#define MIRROR_OF(topic)                                                                           \
    "{\"namesrv\":\"" MANAGED_NAMESRV_IP ":9876\",\"topics\":[\"" topic "\"],"                     \
    "\"targetBrokers\":[\"broker-a\"],\"accessKey\":\"reader\",\"secretKey\":\"mirror-secret\"}"

static const char *const locked[] = {"authenticationEnabled=true", ROOT_USER, INNER_USER, NULL};

static struct managed *start_locked(int groups, int size)
{
    struct managed *m = managed_new(groups, size, locked);
    m->user = "inner";
    return m;
}

static void add_user(struct managed *m, int group, const char *name)
{
    char fields[64], body[64];
    snprintf(fields, sizeof fields, "username=%s", name);
    snprintf(body, sizeof body, "{'password':'%s-secret'}", name);
    managed_do(m, group, REQUEST_AUTH_CREATE_USER, fields, body);
}

static bool logs_in(struct managed *m, int group, const char *name)
{
    const char *before = m->user;
    m->user = name;
    int32_t code = managed_call(m, group, REQUEST_GET_ALL_DELAY_OFFSET, "", NULL);
    m->user = before;
    if (code != RESPONSE_SUCCESS && code != REFUSED) fail_msg("%s", m->remark);
    return code == RESPONSE_SUCCESS;
}

static bool reply_has(struct managed *m, int group, int32_t code, const char *text)
{
    managed_do(m, group, code, "", NULL);
    return strstr(m->body, text);
}

static void refuse_plain_secret(void *ctx, struct slice key, struct slice value)
{
    (void)key;
    EXPECT(!memmem(value.p, value.n, "-secret", strlen("-secret")));
    ++*(int *)ctx;
}

static int count_records(struct managed *m, const char *kind)
{
    char prefix[128];
    int count = 0;
    snprintf(prefix, sizeof prefix, MANAGED_ETCD_PREFIX "state/%s/", kind);
    fake_etcd_each(m->etcd, slice_text(prefix), refuse_plain_secret, &count);
    return count;
}

TEST(managed_accounts, a_returning_group_and_a_new_one_have_all_changes_before_they_serve)
{
    struct managed *m = start_locked(2, 1);
    add_user(m, A, "deleted");
    add_user(m, A, "renewed");
    managed_do(m, A, REQUEST_AUTH_CREATE_ACL, "subject=User:renewed", ACL_OF("Revoked"));
    managed_do(m, A, REQUEST_PUT_BRIDGE, CREATE_MIRROR, MIRROR_OF("Before"));
    managed_kill(m, A);
    add_user(m, B, "created");
    managed_do(m, B, REQUEST_AUTH_DELETE_USER, "username=deleted", NULL);
    managed_do(m, B, REQUEST_AUTH_UPDATE_USER, "username=renewed", "{'password':'another'}");
    managed_do(m, B, REQUEST_AUTH_DELETE_ACL, "subject=User:renewed", NULL);
    managed_do(m, B, REQUEST_DELETE_BRIDGE, "kind=mirror;name=m", NULL);
    managed_do(m, B, REQUEST_PUT_BRIDGE, CREATE_MIRROR, MIRROR_OF("After"));
    for (int group = C; group >= A; group--) {
        managed_start(m, group);
        EXPECT(!logs_in(m, group, "deleted") && !logs_in(m, group, "renewed"));
        EXPECT(logs_in(m, group, "created"));
        EXPECT(!reply_has(m, group, REQUEST_AUTH_LIST_ACL, "Revoked"));
        EXPECT(reply_has(m, group, REQUEST_GET_BRIDGES, "After"));
    }
    EXPECT_EQ(count_records(m, "account"), 5);
    EXPECT_EQ(count_records(m, "bridge"), 1);
    EXPECT_EQ(count_records(m, "key"), 1);
    managed_free(m);
}

static void ask_every_replica(struct managed *m, int32_t code, const char *fields, const char *body)
{
    int64_t sequence = managed_report(m, A).sequence;
    for (int group = A; group <= B; group++) {
        for (int i = 0; i < m->size; i++) {
            struct caller *caller = m->replicas[group][i].flow.caller;
            EXPECT_EQ(signed_code(caller, "root", code, fields, body), RESPONSE_SUCCESS);
        }
    }
    EXPECT_EQ(managed_report(m, B).sequence, sequence + 1);
}

TEST(managed_accounts, a_request_that_is_repeated_at_every_replica_is_one_change)
{
    struct managed *m = start_locked(2, 2);
    managed_settle(m);
    ask_every_replica(m, REQUEST_AUTH_CREATE_USER, "username=u", "{'password':'p'}");
    EXPECT_EQ(managed_call(m, B, REQUEST_AUTH_CREATE_USER, "username=u", "{'password':'q'}"),
              REFUSED);
    EXPECT_EQ(managed_call(m, B, REQUEST_AUTH_CREATE_USER, "username=u;scope=cluster",
                           "{'password':'p'}"),
              REFUSED);
    ask_every_replica(m, REQUEST_AUTH_UPDATE_USER, "username=u", "{'password':'q'}");
    ask_every_replica(m, REQUEST_AUTH_CREATE_ACL, "subject=User:u", ACL_OF("T"));
    ask_every_replica(m, REQUEST_AUTH_DELETE_ACL, "subject=User:u;resource=Topic:T", "");
    ask_every_replica(m, REQUEST_AUTH_DELETE_USER, "username=u", "");
    ask_every_replica(m, REQUEST_PUT_BRIDGE, CREATE_MIRROR, MIRROR_OF("T"));
    EXPECT(managed_call(m, B, REQUEST_PUT_BRIDGE, CREATE_MIRROR, MIRROR_OF("Other")));
    ask_every_replica(m, REQUEST_DELETE_BRIDGE, "kind=mirror;name=m", "");
    managed_free(m);
}

TEST(managed_accounts, two_groups_that_change_one_acl_at_once_lose_no_entry)
{
    struct managed *m = start_locked(2, 1);
    add_user(m, A, "u");
    signed_begin(managed_flow(m, A)->caller, "root", REQUEST_AUTH_CREATE_ACL, "subject=User:u",
                 ACL_OF("OfA"));
    signed_begin(managed_flow(m, B)->caller, "root", REQUEST_AUTH_CREATE_ACL, "subject=User:u",
                 ACL_OF("OfB"));
    managed_settle(m);
    EXPECT(reply_has(m, B, REQUEST_AUTH_LIST_ACL, "OfA") && strstr(m->body, "OfB"));
    managed_free(m);
}

TEST(managed_accounts, an_acl_with_the_most_entries_fits_into_etcd)
{
    struct managed *m = start_locked(2, 1);
    struct buf acl = BUF_EMPTY;
    buf_put_text(&acl, "{'policies':[{'entries':[");
    for (int i = 0; i < 4096; i++) {
        buf_printf(&acl, "{'resource':'Topic:orders-%d','actions':['Pub'],'decision':'Allow'},", i);
    }
    buf_put(&acl, "]}]}", sizeof "]}]}");
    managed_do(m, A, REQUEST_AUTH_CREATE_ACL, "subject=User:root", (const char *)acl.p);
    managed_settle(m);
    EXPECT(reply_has(m, B, REQUEST_AUTH_LIST_ACL, "orders-4095"));
    buf_done(&acl);
    managed_free(m);
}

TEST(managed_accounts, changes_of_different_parts_survive_an_unnoticed_restore)
{
    struct managed *m = start_locked(2, 1);
    managed_do(m, A, REQUEST_AUTH_CREATE_USER, "username=u", "{'password':'leaked'}");
    managed_do(m, A, REQUEST_AUTH_CREATE_ACL, "subject=User:u", ACL_OF("Revoked"));
    add_user(m, A, "v");
    managed_settle(m);
    managed_kill(m, B);
    struct fake_etcd_snapshot *snapshot = fake_etcd_snapshot(m->etcd);
    managed_do(m, A, REQUEST_AUTH_UPDATE_USER, "username=u", "{'password':'u-secret'}");
    managed_do(m, A, REQUEST_AUTH_DELETE_ACL, "subject=User:u;resource=Topic:Revoked", NULL);
    managed_do(m, A, REQUEST_AUTH_UPDATE_USER, "username=v", "{'userStatus':'disable'}");
    managed_do(m, A, REQUEST_AUTH_DELETE_USER, "username=root", NULL);
    managed_restore_unnoticed(m, snapshot);
    managed_do(m, B, REQUEST_AUTH_CREATE_ACL, "subject=User:u", ACL_OF("Granted"));
    managed_do(m, B, REQUEST_AUTH_UPDATE_USER, "username=v", "{'userType':'Super'}");
    managed_do(m, B, REQUEST_AUTH_CREATE_ACL, "subject=User:root", ACL_OF("T"));
    managed_repair(m);
    for (int group = A; group <= B; group++) {
        EXPECT(logs_in(m, group, "u") && !logs_in(m, group, "v") && !logs_in(m, group, "root"));
        EXPECT(reply_has(m, group, REQUEST_AUTH_LIST_ACL, "Granted") &&
               !strstr(m->body, "Revoked"));
        managed_do(m, group, REQUEST_AUTH_GET_USER, "username=v", NULL);
        EXPECT(strstr(m->body, "Super"));
    }
    managed_free(m);
}

/* --- the first user --- */

TEST(managed_accounts, a_deleted_first_user_returns_with_no_failover_and_no_new_group)
{
    struct managed *m = start_locked(1, 3);
    EXPECT(logs_in(m, A, "root"));
    managed_do(m, A, REQUEST_AUTH_DELETE_USER, "username=root", NULL);
    managed_fail_over(m, A);
    managed_start(m, B);
    managed_settle(m);
    EXPECT(!logs_in(m, A, "root") && !logs_in(m, B, "root"));
    EXPECT(managed_has_logged(m, "user.not_created user=\"root\""));
    add_user(m, B, "root");
    EXPECT(logs_in(m, B, "root"));
    managed_free(m);
}

TEST(managed_accounts, a_new_group_on_a_wiped_etcd_does_not_bring_the_first_user_back)
{
    struct managed *m = start_locked(1, 1);
    add_user(m, A, "kept");
    managed_do(m, A, REQUEST_AUTH_DELETE_USER, "username=root", NULL);
    managed_kill(m, A);
    fake_etcd_restore(m->etcd, NULL);
    managed_start(m, B);
    managed_start_replica(m->replicas[A]);
    sim_run_for(m->sim, RECOVERY_MS);
    managed_do(m, A, REQUEST_REPLICA_COMMAND, "action=elect;replicaId=-1", NULL);
    managed_leader(m, A);
    managed_do(m, A, REQUEST_REPAIR_DEFINITIONS, "", NULL);
    sim_run_for(m->sim, RECOVERY_MS);
    for (int group = A; group <= B; group++) {
        EXPECT(!logs_in(m, group, "root") && logs_in(m, group, "kept"));
    }
    managed_free(m);
}

static bool has_elected(void *m)
{
    return managed_has_logged(m, "failover.leading");
}

TEST(managed_accounts, a_wipe_just_before_its_entry_leaves_no_group_outside)
{
    struct managed *m = start_locked(1, 1);
    add_user(m, A, "kept");
    managed_do(m, A, REQUEST_AUTH_DELETE_USER, "username=root", NULL);
    sim_partition(m->sim, m->replicas[A]->ip, MANAGED_ETCD_IP, RECOVERY_MS / 2);
    buf_clear(&m->log);
    managed_start_replica(m->replicas[B]);
    EXPECT(sim_run_until(m->sim, has_elected, m, RECOVERY_MS));
    fake_etcd_restore(m->etcd, NULL);
    sim_run_for(m->sim, RECOVERY_MS);
    EXPECT(managed_has_logged(m, "how=founded"));
    managed_do(m, A, REQUEST_REPAIR_DEFINITIONS, "", NULL);
    sim_run_for(m->sim, RECOVERY_MS);
    EXPECT_EQ(managed_report(m, B).mode, DEFINITIONS_MODE_ETCD);
    EXPECT(!logs_in(m, B, "root") && logs_in(m, B, "kept"));
    managed_free(m);
}

TEST(managed_accounts, a_cluster_that_is_locked_later_gets_its_first_user)
{
    struct managed *m = managed_new(2, 1, NULL);
    managed_kill(m, B);
    m->settings = locked;
    managed_start(m, B);
    EXPECT(logs_in(m, B, "root") && !logs_in(m, B, NULL));
    managed_settle(m);
    EXPECT(reply_has(m, A, REQUEST_AUTH_LIST_USER, "root"));
    managed_free(m);
}

/* --- the key --- */

TEST(managed_accounts, a_file_of_keys_has_only_whole_keys)
{
    struct map keys = MAP_EMPTY;
    EXPECT_OK(cluster_keys_decode(
        SLICE("{\"keys\":[\"AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=\"]}"), &keys));
    EXPECT_ERR(cluster_keys_decode(SLICE("{\"keys\":[\"AAAA\"]}"), &keys), ERR_BODY);
    EXPECT_EQ(keys.count, 1);
    map_done_with(&keys, free);
}

TEST(managed_accounts, a_group_keeps_the_key_that_it_has_fetched)
{
    struct managed *m = start_locked(2, 1);
    add_user(m, A, "u");
    managed_kill(m, A);
    managed_settle(m);
    managed_kill(m, B);
    managed_start(m, B);
    managed_do(m, B, REQUEST_AUTH_UPDATE_USER, "username=u", "{'userStatus':'disable'}");
    EXPECT(!logs_in(m, B, "u"));
    EXPECT_EQ(count_records(m, "key"), 1);
    managed_free(m);
}

TEST(managed_accounts, a_new_group_serves_nobody_until_a_member_gives_it_the_key)
{
    struct managed *m = start_locked(1, 1);
    add_user(m, A, "u");
    managed_kill(m, A);
    managed_start_replica(m->replicas[B]);
    sim_run_for(m->sim, RECOVERY_MS);
    EXPECT(managed_call(m, B, REQUEST_AUTH_LIST_USER, "", NULL));
    EXPECT(managed_has_logged(m, "lacks the cluster key"));
    managed_start(m, A);
    managed_leader(m, B);
    add_user(m, B, "v");
    sim_run_for(m->sim, RECOVERY_MS);
    EXPECT(logs_in(m, B, "u") && logs_in(m, A, "v"));
    m->user = "u";
    EXPECT_EQ(managed_call(m, A, REQUEST_GET_CLUSTER_KEYS, "", NULL), REFUSED);
    managed_free(m);
}

TEST(managed_accounts, a_group_that_cannot_replicate_its_own_key_still_gets_its_users)
{
    static const char *const settings[] = {"authenticationEnabled=true", ROOT_USER, (INNER_USER),
                                           "minInSyncReplicas=2", NULL};
    struct managed *m = managed_new(1, 3, settings);
    m->user = "root";
    managed_kill(m, A);
    managed_start_replica(m->replicas[B]); /* Nobody answers, so it makes a key. */
    sim_run_for(m->sim, RECOVERY_MS);
    EXPECT_EQ(managed_call(m, B, REQUEST_GET_DEFINITIONS_STATUS, "", NULL), REFUSED);
    managed_start(m, A);
    sim_run_for(m->sim, RECOVERY_MS);
    managed_do(m, B, REQUEST_GET_DEFINITIONS_STATUS, "", NULL);
    managed_start(m, B);
    add_user(m, B, "u");
    managed_fail_over(m, B);
    EXPECT(logs_in(m, A, "u") && logs_in(m, B, "u"));
    managed_free(m);
}

TEST(managed_accounts, a_returning_group_that_cannot_fetch_a_new_key_reports_it)
{
    struct managed *m = start_locked(2, 1);
    add_user(m, A, "u");
    managed_settle(m);
    managed_kill(m, A);
    managed_kill(m, B);
    managed_start_replica(m->replicas[C]); /* Nobody answers, so it makes a key. */
    sim_run_for(m->sim, RECOVERY_MS);
    managed_start(m, A);
    managed_leader(m, C);
    managed_do(m, C, REQUEST_AUTH_UPDATE_USER, "username=u", "{'password':'another'}");
    managed_kill(m, A);
    managed_kill(m, C);
    managed_start(m, B);
    EXPECT(managed_report(m, B).problem.n && strstr(m->body, "lacks the cluster key"));
    managed_start(m, C);
    sim_run_for(m->sim, RECOVERY_MS);
    EXPECT(!managed_report(m, B).problem.n && !logs_in(m, B, "u"));
    managed_free(m);
}

TEST(managed_accounts, locked_groups_that_start_together_can_read_each_others_changes)
{
    static const char *const users[] = {"a", "b", "c"};
    struct managed *m = start_locked(0, 1);
    for (int group = A; group <= C; group++) {
        managed_start_replica(m->replicas[group]);
    }
    for (int group = A; group <= C; group++) {
        managed_leader(m, group);
        add_user(m, group, users[group]);
    }
    managed_settle(m);
    for (int group = A; group <= C; group++) {
        EXPECT(logs_in(m, group, "a") && logs_in(m, group, "b") && logs_in(m, group, "c"));
    }
    managed_free(m);
}

TEST(managed_accounts, a_group_that_was_down_for_a_whole_rotation_signs_with_the_new_password)
{
    struct managed *m = start_locked(2, 1);
    managed_kill(m, B);
    managed_do(m, A, REQUEST_ROTATE_PASSWORD, "username=inner;keepOldMillis=2000",
               "{'password':'another'}");
    EXPECT(logs_in(m, A, "inner"));
    sim_run_for(m->sim, 2000);
    buf_clear(&m->log);
    managed_start(m, B);
    EXPECT(managed_has_logged(m, "user.inner_rotated"));
    EXPECT(!logs_in(m, A, "inner") && !logs_in(m, B, "inner"));
    managed_free(m);
}

TEST(managed_accounts, a_record_that_was_changed_in_etcd_is_not_applied)
{
    const struct slice key = SLICE(MANAGED_ETCD_PREFIX "state/account/u");
    struct managed *m = start_locked(2, 1);
    managed_kill(m, B);
    add_user(m, A, "u");
    add_user(m, A, "v");
    managed_kill(m, A);
    struct buf of_another_user = BUF_EMPTY;
    buf_put_slice(&of_another_user,
                  fake_etcd_get(m->etcd, SLICE(MANAGED_ETCD_PREFIX "state/account/v")));
    fake_etcd_put(m->etcd, key, buf_slice(&of_another_user));
    managed_start(m, B);
    EXPECT(managed_has_logged(m, "was changed in etcd"));
    EXPECT(!reply_has(m, B, REQUEST_AUTH_LIST_USER, "\"u\"") && logs_in(m, B, "v"));
    managed_do(m, B, REQUEST_AUTH_DELETE_USER, "username=u", NULL);
    EXPECT_EQ(managed_report(m, B).problem.n, 0);
    buf_done(&of_another_user);
    managed_free(m);
}

/* No request of this release deletes a key or the settings, so the record is written directly. A
 * NULL spec gives a tombstone. Both groups list etcd again, because the write has no head. */
static void put_record(struct managed *m, const char *key, const char *spec)
{
    struct buf text = BUF_EMPTY;
    long long stamp = tasks_wall_ms(rpc_tasks(managed_flow(m, A)->loop)) * 1000;
    if (spec)
        buf_printf(&text, "{\"id\":%lld,\"changed\":%lld,\"spec\":%s}", stamp, stamp, spec);
    else
        buf_printf(&text, "{\"deleted\":%lld}", stamp);
    fake_etcd_put(m->etcd, slice_text(key), buf_slice(&text));
    sim_run_for(m->sim, RECOVERY_MS);
    buf_done(&text);
}

static int key_requests;

static const struct frame *count_key_request(const struct rpc_request *request)
{
    key_requests += request->code == REQUEST_GET_CLUSTER_KEYS;
    return NULL;
}

static bool is_fetching_key(struct managed *m)
{
    key_requests = 0;
    scripted_reply = count_key_request;
    sim_run_for(m->sim, RECOVERY_MS);
    scripted_reply = NULL;
    return key_requests;
}

TEST(managed_accounts, tombstones_end_the_search_for_a_key_and_reset_the_settings)
{
    struct managed *m = start_locked(2, 1);
    managed_do(m, B, REQUEST_UPDATE_BROKER_CONFIG, "scope=cluster", "regionId=shared");
    put_record(m, MANAGED_ETCD_PREFIX "state/key/lost", "{}");
    EXPECT(is_fetching_key(m));
    put_record(m, MANAGED_ETCD_PREFIX "state/key/lost", NULL);
    EXPECT(!is_fetching_key(m));
    EXPECT(reply_has(m, B, REQUEST_GET_BROKER_CONFIG, "regionId=shared"));
    put_record(m, MANAGED_ETCD_PREFIX "state/settings/broker", NULL);
    EXPECT(reply_has(m, B, REQUEST_GET_BROKER_CONFIG, "regionId=DefaultRegion"));
    managed_free(m);
}

TEST(managed_accounts, a_record_that_cannot_be_applied_is_still_reported_after_a_restart)
{
    struct managed *m = managed_new(1, 1, NULL);
    put_record(m, MANAGED_ETCD_PREFIX "state/topic/Bad",
               "{\"default\":7,\"brokers\":7,\"attributes\":7}");
    managed_kill(m, A);
    managed_start(m, A);
    managed_settle(m);
    EXPECT(slice_starts(managed_report(m, A).problem, SLICE("topic Bad cannot be applied")));
    managed_free(m);
}

TEST(managed_accounts, an_edit_keeps_the_members_of_a_later_release)
{
    struct managed *m = managed_new(0, 1, NULL);
    struct buf after = BUF_EMPTY, spec = BUF_EMPTY;
    struct spec_edit edit = {.name = SLICE("u"), .spec = &spec};
    managed_start_alone(m->replicas[A]);
    buf_put_text(&after, "{\"a\":2}");
    EXPECT_OK(secrets_end_edit(m->replicas[A]->flow.broker, &account_definitions, &edit,
                               SLICE("{\"quota\":[5],\"a\":1}"), &after));
    EXPECT_TEXT(buf_slice(&spec), "{\"a\":2,\"quota\":[5]}");
    buf_done(&after);
    buf_done(&spec);
    managed_free(m);
}

/* --- adoption --- */

TEST(managed_accounts, adoption_joins_the_users_and_names_only_real_conflicts)
{
    struct managed *m = start_locked(0, 1);
    for (int group = A; group <= B; group++) {
        managed_start_alone(m->replicas[group]);
        add_user(m, group, "same");
        add_user(m, group, "differs");
        add_user(m, group, group == A ? "a" : "b");
        managed_do(m, group, REQUEST_PUT_BRIDGE, CREATE_MIRROR,
                   group == A ? MIRROR_OF("OfA") : MIRROR_OF("OfB"));
        managed_kill(m, group);
        managed_start(m, group);
    }
    managed_do(m, B, REQUEST_AUTH_UPDATE_USER, "username=differs", "{'password':'another'}");
    managed_do(m, A, REQUEST_AUTH_DELETE_USER, "username=root", NULL);
    managed_do(m, A, REQUEST_ADOPT_DEFINITIONS, "", NULL);
    managed_do(m, B, REQUEST_ADOPT_DEFINITIONS, "", NULL);
    managed_settle(m);
    EXPECT(logs_in(m, A, "b") && logs_in(m, B, "a") && logs_in(m, B, "differs"));
    EXPECT(!logs_in(m, B, "root") && reply_has(m, B, REQUEST_GET_BRIDGES, "OfA"));
    EXPECT(managed_has_logged(m, "name=\"differs\" why=\"the password differs\""));
    EXPECT(managed_has_logged(m, "name=\"mirror/m\" why=\"the options or secrets differ\""));
    EXPECT(!managed_has_logged(m, "name=\"same\""));
    EXPECT_EQ(count_records(m, "account"), 6);
    managed_free(m);
}

TEST(managed_accounts, adoption_names_a_bridge_that_is_paused_on_one_group_only)
{
    struct managed *m = managed_new(0, 1, NULL);
    const char *spec = "{\"topic\":\"S\",\"targetTopic\":\"T\"}";
    for (int group = A; group <= B; group++) {
        managed_start_alone(m->replicas[group]);
        managed_do(m, group, REQUEST_PUT_BRIDGE, "kind=rule;name=same;action=create", spec);
        managed_do(m, group, REQUEST_PUT_BRIDGE, "kind=rule;name=differs;action=create", spec);
        if (group == B)
            managed_do(m, B, REQUEST_PUT_BRIDGE, "kind=rule;name=differs;action=pause", NULL);
        managed_kill(m, group);
        managed_start(m, group);
    }
    for (int group = A; group <= B; group++)
        managed_do(m, group, REQUEST_ADOPT_DEFINITIONS, "", NULL);
    EXPECT(managed_has_logged(m, "name=\"rule/differs\" why=\"one copy is paused\""));
    EXPECT(!managed_has_logged(m, "name=\"rule/same\""));
    managed_free(m);
}
