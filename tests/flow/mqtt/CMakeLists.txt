flow_program(mqtt_flow_test
  SOURCES admission_flow.c move_flow.c mqtt_kit.c placement_flow.c ../definitions/kinds_kit.c ../../sim/mqtt/wire.c
    inspect_flow.c lost_site_flow.c ../drain/drain_kit.c
    access_flow.c delivery_flow.c feed_flow.c journal_flow.c link_flow.c outbox_flow.c
    clock_flow.c tier_flow.c will_flow.c ../replication/pair_kit.c ../storage/tier_kit.c
  USES managed_kit mqtt_gateway fake_object_store)
target_link_options(mqtt_flow_test PRIVATE -Wl,--wrap=broker_ask_sibling)
