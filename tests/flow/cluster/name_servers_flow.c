/* What a broker learns from a real name server and tells it: other masters and name servers. */
#include "flow/replication/pair_kit.h"

#include "broker/topic_peers.h"
#include "flow/scripted_replies.h"

/* --- a second master --- */

static int32_t scripted_code;
static struct frame scripted_frame;

static const struct frame *replace_reply(const struct rpc_request *request)
{
    return request->code == scripted_code ? &scripted_frame : NULL;
}

/* Starts two masters of one name. Requests with that code get this reply. */
static struct pair_world *start_two_masters(int32_t code, int32_t reply)
{
    struct pair_world *w = pair_new();
    scripted_code = code;
    scripted_frame.code = reply;
    scripted_reply = replace_reply;
    pair_listen(w);
    for (int node = 0; node < 2; node++) {
        pair_start(w, node, "");
        sim_run_for(w->sim, 1000);
    }
    scripted_reply = NULL;
    return w;
}

TEST(second_master, is_found_with_older_name_servers_and_holders)
{
    static const struct {
        int32_t code, reply;
        bool is_found;
    } rows[] = {
        {-1, 0, true},
        {REQUEST_GET_BROKER_MEMBER_GROUP, RESPONSE_REQUEST_CODE_NOT_SUPPORTED, true},
        {REQUEST_REPORT_SECOND_MASTER, RESPONSE_REQUEST_CODE_NOT_SUPPORTED, true},
        {REQUEST_REPORT_SECOND_MASTER, RESPONSE_QUERY_NOT_FOUND, false},
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct pair_world *w = start_two_masters(rows[i].code, rows[i].reply);
        EXPECT_TEXT(pair_status(&w->nodes[1]).second_master,
                    rows[i].is_found ? "10.0.0.1:10911" : "");
        EXPECT_EQ(pair_count_logged(w, "the name server routes clients to it"), rows[i].is_found);
        pair_free(w);
    }
}

TEST(second_master, does_not_take_the_routes_of_a_holder_that_pauses)
{
    struct pair_world *w = start_two_masters(-1, 0);
    sim_partition(w->sim, w->nodes[0].advertised, w->nodes[1].advertised, 40000);
    sim_run_for(w->sim, 35000);
    EXPECT(!pair_is_ready(&w->nodes[1]));
    EXPECT_EQ(pair_count_logged(w, "broker.routes_taken"), 0);
    pair_free(w);
}

/* --- other name servers and brokers --- */

TEST(name_server_watch, a_master_reports_a_name_server_that_is_down_to_the_others)
{
    struct pair_world *w = pair_new();
    pair_start(w, 0, "namesrvAddr=" PAIR_NAMES_IP ":9876;" PAIR_NAMES_IP ":9877");
    sim_run_for(w->sim, 2000);
    struct caller *c = caller_open(w->sim, w->client_loop, PAIR_NAMES_IP, 9876);
    struct answer *a = caller_call(c, REQUEST_GET_MEMBERS, NULL, NULL, SLICE(""));
    EXPECT(a->frame.body.n && memmem(a->frame.body.p, a->frame.body.n, ":9877", 5));
    answer_free(a);
    caller_close(c);
    pair_free(w);
}

static int32_t known_masters;

static const struct frame *note_known_masters(const struct rpc_request *request)
{
    const struct register_broker_header *header = request->header;
    if (request->code == REQUEST_REGISTER_BROKER) known_masters = header->known_masters;
    return NULL;
}

TEST(name_server_watch, a_registration_repeats_how_many_masters_the_name_server_had)
{
    struct pair_world *w = pair_new();
    pair_start(w, 0, "");
    pair_start(w, 1, "brokerName=broker-b");
    scripted_reply = note_known_masters;
    sim_run_for(w->sim, 95000);
    scripted_reply = NULL;
    EXPECT_EQ(known_masters, 2);
    pair_free(w);
}

struct visit {
    struct broker *broker;
    int peers, ends;
    bool is_complete;
};

static void count_peer(void *ctx, struct slice name)
{
    (void)name;
    ((struct visit *)ctx)->peers++;
}

static void end_visit(void *ctx, bool is_complete)
{
    struct visit *visit = ctx;
    visit->ends++;
    visit->is_complete = is_complete;
}

static void begin_visit(void *ctx)
{
    topic_peers_visit(((struct visit *)ctx)->broker, SLICE("None"),
                      (struct topic_peers_visitor){count_peer, end_visit, ctx});
}

TEST(topic_peers, a_topic_without_a_route_has_none_unless_the_name_server_is_silent)
{
    struct pair_world *w = pair_new();
    struct flow *f = pair_start(w, 0, "");
    sim_run_for(w->sim, PAIR_SETTLE_MS);
    for (int is_silent = 0; is_silent < 2; is_silent++) {
        struct visit visit = {f->broker};
        if (is_silent) sim_isolate(w->sim, PAIR_NAMES_IP, 60000);
        sim_call(f->loop, begin_visit, &visit);
        sim_run_for(w->sim, PAIR_SETTLE_MS);
        EXPECT(visit.ends == 1 && visit.peers == 0);
        EXPECT_EQ(visit.is_complete, !is_silent);
    }
    pair_free(w);
}
