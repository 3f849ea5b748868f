/* A broker's ports, and the addresses that it advertises. */
#include "flow/replication/pair_kit.h"

#include "broker/advertised.h"

TEST(ports, the_vip_channel_takes_sends_and_no_pulls)
{
    struct flow *f = flow_start(NULL);
    struct caller *main_port = f->caller;
    f->caller = caller_open(f->sim, f->client_loop, flow_host, FLOW_PORT - 2);
    EXPECT_EQ(flow_send(f, "T", 0, "", "x").code, RESPONSE_SUCCESS);
    EXPECT_EQ(flow_pull(f, "T", 0, 0, "*").code, RESPONSE_REQUEST_CODE_NOT_SUPPORTED);
    caller_close(f->caller);
    f->caller = main_port;
    EXPECT_EQ(flow_pull(f, "T", 0, 0, "*").count, 1);
    flow_stop(f);
}

TEST(ports, an_advertised_port_that_is_not_the_bound_one_is_logged)
{
    static const char *const changes[] = {"listenPort=32001", "listenPort=10911"};
    struct pair_world *w = pair_new();
    struct flow *f = pair_start(w, 0, "");
    for (int i = 0; i < 2; i++) {
        pair_listen(w);
        EXPECT_EQ(flow_code(f, REQUEST_UPDATE_BROKER_CONFIG, NULL, NULL, changes[i], NULL), 0);
        EXPECT_EQ(pair_count_logged(w, "broker.port_changed"), !i);
    }
    pair_free(w);
}

TEST(ports, an_ipv6_address_is_advertised_in_one_pair_of_brackets)
{
    static const char *const hosts[] = {"fd00::2", "[fd00::2]"};
    struct config config;
    config_init(&config, CONFIG_BROKER);
    for (int i = 0; i < 2; i++) {
        char address[BROKER_ADDRESS_MAX], ha_address[BROKER_ADDRESS_MAX];
        struct broker_options options = {.config = &config, .advertised_host = hosts[i]};
        broker_format_addresses(&options, (struct addr){.port = FLOW_PORT}, address, ha_address);
        assert_string_equal(address, "[fd00::2]:10911");
        assert_string_equal(ha_address, "[fd00::2]:10912");
    }
    config_done(&config);
}

TEST(ports, an_address_with_a_port_is_refused_with_the_reason)
{
    err_t e = advertiser_check_value(SLICE("brokerIP1"), SLICE("mq:10911"));
    EXPECT(e && strstr(err_text(e), "without a port"));
    EXPECT_ERR(e, ERR_CONFIG);
}
