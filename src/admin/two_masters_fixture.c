#include "admin/two_masters_fixture.h"

#include "admin/commands_fixture.h"

static const char two_masters[] =
    "{'brokerAddrTable':{'a':{'brokerAddrs':{0:'10.0.0.2:1'},'brokerName':'a','cluster':'C'},"
    "'b':{'brokerAddrs':{0:'10.0.0.3:1'},'brokerName':'b','cluster':'C'}},"
    "'clusterAddrTable':{'C':['a','b']}}";

static void serve(struct cluster *c, int server, const struct line *own)
{
    struct line lines[LINES_MAX] = {{0}};
    size_t count = 0;
    while (own[count].request) {
        lines[count] = own[count];
        count++;
    }
    for (const struct line *usual = world_broker; usual->request; usual++) {
        const struct line *same = own;
        while (same->request && same->request != usual->request) {
            same++;
        }
        EXPECT(count + 1 < LINES_MAX);
        if (!same->request) lines[count++] = *usual;
    }
    cluster_serve(c, server, lines);
}

struct cluster *two_masters_start(const struct line *a, const struct line *b)
{
    static const char route[] =
        "{'queueDatas':[{'brokerName':'a','readQueueNums':4,'writeQueueNums':4},"
        "{'brokerName':'b','readQueueNums':4,'writeQueueNums':4}]}";
    struct cluster *c = cluster_start();
    cluster_serve(c, NAMES,
                  (struct line[]){{REQUEST_GET_BROKER_CLUSTER_INFO, 0, two_masters},
                                  {REQUEST_GET_ALL_TOPIC_LIST_FROM_NAMESERVER, 0, "{}"},
                                  {REQUEST_GET_ROUTEINFO_BY_TOPIC, 0, route},
                                  {REQUEST_GET_MEMBERS, 0, "{}"},
                                  {REQUEST_GET_NAMESRV_CONFIG, 0, "authenticationEnabled=false\n"},
                                  {0}});
    serve(c, A, a);
    serve(c, B, b);
    return c;
}

void expect_parts(struct cluster *c, const char *line, enum admin_status status,
                  const char *const *parts)
{
    struct line_run run;
    struct buf text = BUF_EMPTY;
    cluster_forget(c);
    line_run(&run, c, line);
    for (const char *p = run.out_text; *p; p++) {
        if (*p != ' ' || p[1] != ' ') buf_put_u8(&text, *p);
    }
    buf_printf(&text, "%s%c", run.err_text, 0);
    for (; *parts; parts++) {
        if (!strstr((char *)text.p, *parts)) print_error("no \"%s\" in:\n%s", *parts, text.p);
        EXPECT(strstr((char *)text.p, *parts));
    }
    EXPECT(!strstr((char *)text.p, "hunter2"));
    EXPECT_EQ(run.status, status);
    buf_done(&text);
    line_done(&run);
}
