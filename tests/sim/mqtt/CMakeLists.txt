add_library(mqtt_devices STATIC device.c device_flows.c oracle.c oracle_records.c wire.c)
target_link_libraries(mqtt_devices PUBLIC failover_world mqtt_gateway)

# A killed process leaves behind what its workers were busy with, so leaks do not count.
room_test(mqtt_model
  SOURCES engine_hooks.c mqtt_model.c run.c schedule.c site.c
  USES mqtt_devices flow_kit)
target_link_options(mqtt_model PRIVATE
  -Wl,--wrap=mqtt_engine_new,--wrap=mqtt_engine_start,--wrap=mqtt_engine_begin_checkpoint
  -Wl,--wrap=mqtt_engine_confirm,--wrap=mqtt_engine_replay_message,--wrap=quota_try_mqtt
  -Wl,--wrap=mqtt_engine_route,--wrap=mqtt_engine_route_owned,--wrap=mqtt_engine_free)
set_tests_properties(mqtt_model PROPERTIES ENVIRONMENT "ASAN_OPTIONS=detect_leaks=0")
