#include "kit/test.h"

#include "base/config/config_rules.h"
#include "base/log.h"

TEST(config_rules, name_servers_are_separated_by_semicolons)
{
    struct slice key = SLICE("namesrvAddr");
    EXPECT_OK(config_check_text(key, SLICE("a_b-1.c:9876; [fd00::1]:1;fe80::1%eth0:2;")));
    EXPECT_ERR(config_check_text(key, SLICE("a:9876,b:9876")), ERR_CONFIG);
    EXPECT_ERR(config_check_text(key, SLICE("a:9876 b:9876")), ERR_CONFIG);
    EXPECT_ERR(config_check_text(key, SLICE("a")), ERR_CONFIG);
    EXPECT_ERR(config_check_text(key, SLICE("http://a:9876")), ERR_CONFIG);
    EXPECT_ERR(config_check_text(key, SLICE("\"a:9876\"")), ERR_CONFIG);
}

TEST(config_rules, an_empty_value_is_not_given_unless_the_key_needs_one)
{
    struct config c;
    config_init(&c, CONFIG_BROKER);
    EXPECT_OK(config_load(&c, SLICE("storePathCommitLog=\nbrokerIP1= \n"), "f"));
    EXPECT(!c.store.log_folder && !c.broker.ip1);
    EXPECT_ERR(config_load(&c, SLICE("brokerClusterName=\n"), "f"), ERR_CONFIG);
    EXPECT_ERR(config_load(&c, SLICE("storePathRootDir=\n"), "f"), ERR_CONFIG);
    config_done(&c);
}

TEST(config_rules, every_restricted_key_is_a_key_without_effect_and_refuses_other_values)
{
    static const char *const keys[] = {
#define RESTRICTED(roles, key, accepted, reason) key,
#include "catalog/config_restricted.def"
#undef RESTRICTED
    };
    for (size_t i = 0; i < sizeof keys / sizeof *keys; i++) {
        struct slice key = slice_text(keys[i]);
        EXPECT(config_owners(key));
        EXPECT_ERR(config_check_restricted(config_owners(key), key, SLICE("7")), ERR_CONFIG);
        EXPECT_OK(config_check_restricted(config_owners(key), key, SLICE("")));
    }
    EXPECT_OK(config_check_restricted(CONFIG_BROKER, SLICE("aclEnable"), SLICE("FALSE # off")));
}

TEST(config_rules, a_request_is_judged_like_a_file)
{
    struct config c;
    config_init(&c, CONFIG_SERVER);
    EXPECT_ERR(config_update(&c, SLICE("aclEnable=true"), CONFIG_BROKER), ERR_CONFIG);
    EXPECT_ERR(config_update(&c, SLICE("namesrvAddr=a:1,b:2"), CONFIG_BROKER), ERR_CONFIG);
    EXPECT_EQ(c.changed.count, 0);
    config_done(&c);
}

TEST(config_rules, a_request_whose_key_would_go_nowhere_is_refused)
{
    struct config c;
    config_init(&c, CONFIG_SERVER);
    err_t e = config_update(&c, SLICE("traceOn=false\npopGroupOrder=false"), CONFIG_BROKER);
    EXPECT(e && strstr(err_text(e), "send the change to the proxy"));
    EXPECT_ERR(e, ERR_CONFIG);
    EXPECT(c.broker.trace_on);
    EXPECT_ERR(config_update(&c, SLICE("fileReservedTime=1"), CONFIG_NAMESRV), ERR_CONFIG);
    EXPECT_ERR(config_update(&c, SLICE("fileReservedTim=1"), CONFIG_BROKER), ERR_CONFIG);
    config_done(&c);
}

TEST(config_rules, changes_never_grow_past_what_a_start_reads)
{
    struct config c;
    struct config_key key;
    struct buf request = BUF_EMPTY, kept = BUF_EMPTY;
    int refused = 0, sent = 0;
    config_init(&c, CONFIG_BROKER);
    for (size_t at = 0; sent < 30 && config_next_key(&at, &key);) {
        if (!key.ignored || !strstr(key.name, "Thread") || key.owner != CONFIG_BROKER) continue;
        buf_clear(&request);
        buf_printf(&request, "%s=%050000d", key.name, 1);
        err_t e = config_update(&c, buf_slice(&request), CONFIG_BROKER);
        refused += e != NULL;
        sent++;
        err_free(e);
    }
    config_write_changes(&c, &kept);
    EXPECT_EQ(refused, 28);
    EXPECT(kept.n < 1 << 20);
    buf_done(&request);
    buf_done(&kept);
    config_done(&c);
}

TEST(config_rules, a_stored_change_applies_even_if_its_key_is_now_read_at_the_start)
{
    struct config c;
    config_init(&c, CONFIG_BROKER);
    EXPECT_OK(config_restore(&c, SLICE("useTLS=true"), CONFIG_BROKER));
    assert_string_equal(c.netty.use_tls, "true");
    config_done(&c);
}

TEST(config_rules, passwords_of_keys_are_not_written)
{
    struct config c;
    struct buf text = BUF_EMPTY;
    config_init(&c, CONFIG_BROKER);
    EXPECT_OK(config_load(&c, SLICE("tlsKeyPassword=hush\ntls.server.keyPassword=hush"), "f"));
    EXPECT_OK(config_set(&c, SLICE("etcdPassword"), SLICE("hush")));
    config_write(&c, CONFIG_BROKER, &text);
    EXPECT(!memmem(text.p, text.n, "hush", 4));
    buf_done(&text);
    config_done(&c);
}

/* `word` is a part of the refusal, or NULL if the keys fit together. */
static void expect_replication_verdict(const char *keys, const char *word)
{
    struct config c;
    config_init(&c, CONFIG_SERVER);
    EXPECT_OK(config_load(&c, slice_text(keys), "f"));
    err_t e = config_check_replication(&c);
    EXPECT_EQ(err_code(e), word ? ERR_CONFIG : ERR_NONE);
    EXPECT(!word || strstr(err_text(e), word));
    err_free(e);
    config_done(&c);
}

TEST(config_rules, replication_keys_that_contradict_each_other_are_refused)
{
    static const char *const cases[][2] = {
        {"", NULL},
        {"brokerRole=SLAVE\nbrokerId=1\ninSyncReplicas=2\nhaMasterAddress=m:1", NULL},
        {"brokerRole=SYNC_MASTER\ninSyncReplicas=3\nminInSyncReplicas=2", NULL},
        {"etcdEndpoints=e:1\nbrokerRole=SYNC_MASTER\ninSyncReplicas=2", NULL},
        {"brokerRole=SLAVE", "brokerId above 0"},
        {"brokerRole=SLAVE\nbrokerId=-1", "brokerId above 0"},
        {"brokerRole=SLAVE\nbrokerId=1\nonePort=1", "onePort"},
        {"haMasterAddress=m:1", "on a master"},
        {"inSyncReplicas=2", "inSyncReplicas=2 is not supported"},
        {"minInSyncReplicas=2", "minInSyncReplicas=2 is not supported"},
        {"etcdCaFile=ca.pem", "need etcdEndpoints"},
        {"etcdEndpoints=e:1\nbrokerRole=SLAVE\nbrokerId=1", "brokerRole=SLAVE"},
        {"etcdEndpoints=e:1\nhaMasterAddress=m:1", "haMasterAddress"},
        {"etcdEndpoints=e:1\nonePort=1", "onePort"},
        {"etcdEndpoints=e:1\ninSyncReplicas=3", "raise minInSyncReplicas"},
        {"etcdEndpoints=e:1\netcdUser=u", "etcdPassword"},
        {"etcdEndpoints=e:1\netcdCaFile=a\netcdKeyFile=k", "etcdCertFile"},
        {"etcdEndpoints=e:1\netcdCertFile=c\netcdKeyFile=k", "etcdCaFile"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        expect_replication_verdict(cases[i][0], cases[i][1]);
    }
    EXPECT_ERR(config_check_text(SLICE("haMasterAddress"), SLICE("master")), ERR_CONFIG);
}

TEST(config_rules, only_a_sync_master_accepts_more_copies_at_run_time)
{
    struct config c;
    config_init(&c, CONFIG_BROKER);
    EXPECT_ERR(config_update(&c, SLICE("inSyncReplicas=2"), CONFIG_BROKER), ERR_CONFIG);
    EXPECT_EQ(c.store.in_sync_replicas, 1);
    c.store.role = SYNC_MASTER;
    EXPECT_OK(config_update(&c, SLICE("inSyncReplicas=2"), CONFIG_BROKER));
    EXPECT_EQ(c.store.in_sync_replicas, 2);
    config_done(&c);
}

static void keep_line(void *lines, enum log_level level, const char *text)
{
    (void)level;
    buf_printf(lines, "%s\n", text);
}

static void expect_update_logged(const char *request, enum err_code code, const char *expected)
{
    struct config c;
    struct buf lines = BUF_EMPTY;
    struct log_sink sink = {LOG_INFO, keep_line, &lines};
    config_init(&c, CONFIG_BROKER);
    log_set_sink(&sink);
    err_t e = config_update(&c, slice_text(request), CONFIG_BROKER);
    log_set_sink(NULL);
    EXPECT_EQ(err_code(e), code);
    EXPECT_TEXT(buf_slice(&lines), expected);
    err_free(e);
    buf_done(&lines);
    config_done(&c);
}

TEST(config_rules, a_change_is_logged_without_line_ends_or_secrets)
{
    expect_update_logged("traceOn=false\n", ERR_NONE, "config.changed keys=\"traceOn=false\"\n");
    expect_update_logged("# note\r\ntraceOn=false\r\n\r\nfileReservedTime\t48\r\n", ERR_NONE,
                         "config.changed keys=\"traceOn=false, fileReservedTime=48\"\n");
    expect_update_logged("objectStoreSecretKey=abc\n", ERR_CONFIG, "");
    expect_update_logged("traceOn=maybe\n", ERR_CONFIG, "");
}
