/* Clients that see nothing but the remoting port of a real proxy, with both brokers of the simulated cluster behind it. */
#include "client/world.h"

#include "proxy/proxy.h"

#include <stdlib.h>

struct scene {
    struct world *w;
    struct loop *loop;
    struct proxy_remoting *remoting;
    struct listener *listener;
    int checks;
};

static void accepted(void *ctx, struct stream *stream, const struct addr *remote)
{
    proxy_remoting_take(((struct scene *)ctx)->remoting, stream, remote);
}

static void open_port(void *ctx)
{
    struct scene *s = ctx;
    struct proxy_remoting_options o = {.loop = s->loop, .namesrv_addr = CLUSTER_NAMESRV, .access = s->w->name_servers};
    EXPECT_OK(proxy_remoting_new(&o, &s->remoting));
    EXPECT_OK(loop_listen(s->loop, &(struct addr){.port = 8080}, &(struct listener_events){accepted, s}, &s->listener));
}

static void close_port(void *ctx)
{
    struct scene *s = ctx;
    listener_close(s->listener);
    proxy_remoting_free(s->remoting);
}

static struct scene *start(uint64_t seed)
{
    struct scene *s = must_zero(sizeof *s);
    s->w = world_start(seed);
    s->w->name_servers = "10.0.5.1:8080";
    s->loop = sim_loop_new(sim_process_new(s->w->sim, "10.0.5.1"));
    sim_call(s->loop, open_port, s);
    sim_run_for(s->w->sim, 1000);
    return s;
}

static void stop(struct scene *s)
{
    sim_call(s->loop, close_port, s);
    world_stop(s->w);
    free(s);
}

TEST(relayed, consumers_get_their_queues_and_give_back_to_the_broker_of_the_message)
{
    struct scene *s = start(1);
    SKY_OKAY(sky_push_consumer_options_set_max_reconsume_times(s->w->options, 0));
    world_join(s->w, 0, NULL)->fails = true;
    world_send(s->w, 0, 8, NULL);
    sim_run_for(s->w->sim, 4000);
    world_each(s->w, 0, 8, 1);
    EXPECT_EQ(world_dead_letters(s->w), 8);
    stop(s);
}

static enum sky_transaction commit(void *user, const struct sky_message *m)
{
    (void)m;
    ((struct scene *)user)->checks++;
    return SKY_TRANSACTION_COMMIT;
}

TEST(relayed, the_answer_about_a_transaction_reaches_the_broker_that_asked)
{
    struct scene *s = start(2);
    struct sky_client *c = world_client(s->w, "10.0.7.1", 7);
    struct sky_producer_options *o = sky_producer_options_new("dealers");
    struct sky_message *m = sky_message_new("Orders", "1", 1);
    struct sky_producer *p;
    sky_producer_options_set_transaction_check(o, commit, s);
    SKY_OKAY(sky_producer_open(c, o, &p));
    SKY_OKAY(sky_producer_send_half_async(p, m, NULL, NULL, NULL));
    sim_run_for(s->w->sim, 200000);
    EXPECT_EQ(s->checks, 1);
    world_join(s->w, 0, NULL);
    world_await(s->w, 1);
    world_end_client(s->w, c);
    sky_message_free(m);
    sky_producer_free(p);
    sky_producer_options_free(o);
    sky_client_free(c);
    stop(s);
}
