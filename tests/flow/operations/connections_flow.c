/* GET_CONNECTIONS: whose each connection is, and the requests that a broker passes to a proxy. */
#include "codec/body/body_open_connections.h"
#include "flow/operations/operator_kit.h"
#include "flow/operations/why_kit.h"

#define SEND SEND_FIELDS "b=mine"

struct signed_request {
    const char *user; /* NULL ends a list. */
    int32_t code;
    const char *fields;
};

/* Returns the row of a second connection that has sent these requests. */
static struct open_connection list_after(struct flow *f, const struct signed_request *requests)
{
    struct caller *own = f->caller, *other = flow_caller(f);
    struct open_connections list;
    f->caller = other;
    for (; requests->user; requests++)
        operator_do(f, requests->user, requests->code, requests->fields, "x");
    f->caller = own;
    operator_read(f, "root", REQUEST_GET_CONNECTIONS, "", &open_connections_bean, &list);
    caller_close(other);
    sim_run_for(f->sim, 100);
    EXPECT_EQ(list.rows.count, 1);
    return list.rows.items[0];
}

TEST(connections, a_connection_belongs_to_its_first_user_and_is_shared_if_it_serves_another)
{
    enum { SENDS = REQUEST_SEND_MESSAGE_V2 };
    static const struct {
        struct signed_request requests[3];
        const char *user;
        bool is_shared;
    } cases[] = {
        {{{"writer", SENDS, SEND}, {"writer", SENDS, SEND}}, "writer", false},
        {{{"writer", SENDS, SEND}, {"root", SENDS, SEND}}, "writer", true},
        {{{"root", SENDS, SEND "&skylarkUser=writer"}, {"root", SENDS, SEND}}, "root", true},
        {{{"root", REQUEST_DECLARE_ORIGIN, "source=10.0.0.3:1"}, {"writer", SENDS, SEND}},
         "writer",
         false},
    };
    struct flow *f = access_start(NULL);
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct open_connection row = list_after(f, cases[i].requests);
        EXPECT_TEXT(row.user, cases[i].user);
        EXPECT_EQ(row.is_shared, cases[i].is_shared);
    }
    flow_stop(f);
}

TEST(connections, at_most_16_requests_wait_for_a_proxy_and_half_of_them_for_ordinary_users)
{
    struct flow *f = access_start(NULL);
    struct caller *proxy = flow_caller(f);
    access_begin(proxy, "root", REQUEST_ATTACH_PROXY, "name=p", SLICE(""));
    sim_run_for(f->sim, 100);
    for (int is_root = 0; is_root < 2; is_root++) {
        const char *user = is_root ? "root" : "reader";
        for (int i = 0; i < 8; i++) {
            int32_t opaque =
                access_begin(f->caller, user, REQUEST_GET_CONNECTIONS, "proxy=p", SLICE(""));
            EXPECT(!access_reply(f, opaque, 20));
        }
        why_expect_text(access_ask(f, user, REQUEST_GET_CONNECTIONS, NULL, "proxy=p")->remark,
                        "too many requests wait for the proxy");
    }
    caller_close(proxy);
    flow_stop(f);
}
