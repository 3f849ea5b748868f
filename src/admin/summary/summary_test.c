/* `top` and the lists over two brokers that answer by a script. */
#include "admin/session_fixture.h"

enum { NAMES, A, B, COLUMNS = 200 };

#define NOT_SUPPORTED(request)                                                                     \
    {                                                                                              \
        request, RESPONSE_REQUEST_CODE_NOT_SUPPORTED, "no"                                         \
    }

static const char two_masters[] =
    "{'brokerAddrTable':{'a':{'brokerAddrs':{0:'10.0.0.2:1'},'brokerName':'a','cluster':'C'},"
    "'b':{'brokerAddrs':{0:'10.0.0.3:1'},'brokerName':'b','cluster':'C'}}}";

static const struct line broker_a[] = {
    {REQUEST_GET_TRAFFIC, 0,
     "{'now':{'inTps':10,'outTps':4,'sendP99Ms':0.5,'diskRatio':0.25},'history':["
     "{'time':1000,'ageMs':25000,'inTps':1,'outTps':1,'lag':1},"
     "{'time':11000,'ageMs':15000,'inTps':2,'outTps':2,'lag':2},"
     "{'time':21000,'ageMs':5000,'inTps':3,'outTps':3,'lag':3}]}"},
    {REQUEST_GET_TOPIC_SUMMARIES, 0, "{'rows':[{'name':'T','messages':5,'inTps':10,'outTps':4}]}"},
    {REQUEST_GET_GROUP_SUMMARIES, 0,
     "{'rows':[{'name':'G','consumers':1,'diff':3,'lag':3,'lagMs':900,'tps':4,'minuteTps':4}]}"},
    {0},
};

/* Its clock is far ahead, and it has started later. */
static const struct line broker_b[] = {
    {REQUEST_GET_TRAFFIC, 0,
     "{'now':{'inTps':20,'outTps':0,'sendP99Ms':2,'diskRatio':0.125},'history':["
     "{'time':900000,'ageMs':3000,'inTps':30,'outTps':30,'lag':30}]}"},
    {REQUEST_GET_TOPIC_SUMMARIES, 0, "{'rows':[{'name':'T','inTps':20,'outTps':0}]}"},
    {REQUEST_GET_GROUP_SUMMARIES, 0,
     "{'rows':[{'name':'G','consumers':1,'diff':4,'lag':4,'lagMs':70,'tps':0,'minuteTps':0}]}"},
    {0},
};

static struct cluster *start(const struct line *a, const struct line *b)
{
    struct cluster *cluster = cluster_start();
    cluster_serve(cluster, NAMES,
                  (struct line[]){{REQUEST_GET_BROKER_CLUSTER_INFO, 0, two_masters}, {0}});
    cluster_serve(cluster, A, a);
    cluster_serve(cluster, B, b);
    return cluster;
}

/* Looks for each part in the output, where ' stands for ". */
static void expect_parts(struct cluster *cluster, const char *line, const char *const *parts)
{
    struct line_run run;
    line_run(&run, cluster, line);
    for (char *quote = run.out_text; (quote = strchr(quote, '"'));) {
        *quote = '\'';
    }
    for (; *parts; parts++) {
        bool found = strstr(run.out_text, *parts);
        if (!found) print_error("no %s in:\n%s%s", *parts, run.out_text, run.err_text);
        EXPECT(found);
    }
    line_done(&run);
}

#define EXPECT_PARTS(cluster, line, ...)                                                           \
    expect_parts(cluster, line, (const char *const[]){__VA_ARGS__, NULL})

TEST(top, adds_rates_and_lags_takes_the_worst_of_the_rest_and_matches_samples_by_age)
{
    struct cluster *cluster = start(broker_a, broker_b);
    EXPECT_PARTS(cluster, "top --rounds 1 --history --json",
                 "'inTps':30.0,'outTps':4.0,'lag':7,'lagMs':900,'sendLatencyP99Ms':2.0,"
                 "'diskRatio':0.25,'topicCount':1,'groupCount':1",
                 "{'time':11000,'inTps':2.0,'outTps':2.0,'lag':2,'sendLatencyP99Ms':null",
                 "{'time':21000,'inTps':33.0,'outTps':33.0,'lag':33,");
    EXPECT_PARTS(cluster, "topic list --json", "'inTps':30.0,'messages':null");
    cluster_stop(cluster);
}

TEST(top, shows_the_other_brokers_when_one_is_silent)
{
    struct cluster *cluster = start(broker_a, (struct line[]){{REQUEST_GET_TRAFFIC, SILENT}, {0}});
    EXPECT_PARTS(cluster, "top --rounds 1 --json", "'inTps':10.0,'outTps':4.0,'lag':3,",
                 "'10.0.0.3:1','inTps':null,'outTps':null,'lag':null,",
                 "'failures':[{'brokerName':'b'");
    cluster_stop(cluster);
}

TEST(top, replaces_the_last_round_only_on_a_terminal)
{
    struct cluster *cluster = start(broker_a, broker_b);
    struct line_run run;
    line_run_on_terminal(&run, cluster, "top --rounds 2 --interval 1", COLUMNS, ADMIN_NO);
    EXPECT(!strncmp(run.out_text, "\033[H\033[J", 6) && strstr(run.out_text + 1, "\033[H\033[J"));
    line_done(&run);
    line_run(&run, cluster, "top --rounds 2 --interval 1");
    const char *first = strstr(run.out_text, "topicCount");
    EXPECT(first && strstr(first + 1, "topicCount") && !strchr(run.out_text, '\033'));
    line_done(&run);
    cluster_stop(cluster);
}

TEST(group_describe, creates_no_group_on_a_java_broker_for_a_user_who_may_not_list)
{
    const struct line java[] = {
        NOT_SUPPORTED(REQUEST_GET_GROUP_QUEUES),
        {REQUEST_GET_ALL_SUBSCRIPTIONGROUP_CONFIG, RESPONSE_NO_PERMISSION,
         "User:al has no permission to access"},
        {REQUEST_GET_CONSUMER_CONNECTION_LIST, RESPONSE_CONSUMER_NOT_ONLINE, "not online"},
        {REQUEST_GET_CONSUME_STATS, 0, "{'offsetTable':{}}"},
        {0},
    };
    struct cluster *cluster = start(java, java);
    EXPECT_PARTS(cluster, "group describe G --json", "the settings are left out", "'lag':null");
    EXPECT(!cluster_asked(cluster, A, REQUEST_GET_SUBSCRIPTIONGROUP_CONFIG));
    cluster_stop(cluster);
}
