add_executable(skylark_sim catalog.c commands.c course.c coverage.c fault_schedule.c faults.c
  history.c library.c main.c model.c seed_runner.c selection.c)
set_target_properties(skylark_sim PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/tests/sim)
target_link_libraries(skylark_sim PRIVATE group_proxy client admin)
target_link_options(skylark_sim PRIVATE -Wl,--wrap=process_id,--wrap=process_mono_us)
add_test(NAME skylark_sim COMMAND skylark_sim smoke)
add_test(NAME skylark_sim_without_faults COMMAND skylark_sim resizing 8)
add_test(NAME skylark_sim_arguments
  COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/arguments_test.sh $<TARGET_FILE:skylark_sim>)

# sim_workload(FILE... [USES library...] [WRAPS function...])
function(sim_workload)
  cmake_parse_arguments(ARG "" "" "USES;WRAPS" ${ARGN})
  list(TRANSFORM ARG_WRAPS PREPEND -Wl,--wrap=)
  target_sources(skylark_sim PRIVATE ${ARG_UNPARSED_ARGUMENTS})
  target_link_libraries(skylark_sim PRIVATE ${ARG_USES})
  target_link_options(skylark_sim PRIVATE ${ARG_WRAPS})
endfunction()

# Presets with a course of their own
sim_workload(failover.c failover_bugs.c WRAPS sender_next etcd_swap group_record_decode)
sim_workload(../mqtt/engine_hooks.c ../mqtt/run.c ../mqtt/schedule.c ../mqtt/site.c
  ../mqtt/grace_watch.c
  WRAPS mqtt_engine_new mqtt_engine_start mqtt_engine_begin_checkpoint mqtt_engine_confirm
  mqtt_engine_replay_message mqtt_engine_route mqtt_engine_route_owned mqtt_engine_free
  mqtt_client_interrupted mqtt_lifetime_is_in_grace quota_try_mqtt)
sim_workload(../recovery/bugs.c ../recovery/faults.c ../recovery/relay_host.c ../recovery/run.c
  ../recovery/stock_clients.c USES server
  WRAPS relay_pending_put_retry pace_is_slower pace_has_slower_requests isolation_is_cut_off)

# Servers
sim_workload(cluster.c)
sim_workload(side_producer.c users.c quotas.c)
sim_workload(eviction.c WRAPS store_fetch store_close)
sim_workload(bucket.c bucket_audit.c tier.c backup.c USES fake_object_store backup
  WRAPS store_tier_position)
sim_workload(../storage/archive.c ../storage/clients.c ../storage/faults.c ../storage/history.c
  ../storage/hooks.c WRAPS tier_is_blind backup_writer_status backup_is_garbage)
sim_workload(../definitions/clients.c ../definitions/editor.c ../definitions/faults.c
  ../definitions/history.c ../definitions/hooks.c ../definitions/requests.c ../definitions/things.c
  WRAPS definitions_new definitions_free definition_new record_set_find_lost)

# Clients
sim_workload(producers.c consumers.c stock_producer.c stock_broadcaster.c stock_grpc.c)
sim_workload(devices.c ../mqtt/device.c ../mqtt/device_flows.c ../mqtt/oracle.c
  ../mqtt/oracle_records.c ../mqtt/wire.c USES mqtt_gateway)
sim_workload(lite.c mirrors.c raw_client.c rules.c)
sim_workload(canary.c members.c WRAPS heir_continue stranded_begin_round)
sim_workload(deployments.c WRAPS share_begin_read catch_up_continue)
sim_workload(dedup.c WRAPS dedup_table_add dedup_table_find dedup_is_retry dedup_mark_is_copied)

# Operators
sim_workload(replicas.c)
sim_workload(damage.c WRAPS audit_start seal_find_key tier_inventory_next)
sim_workload(announcements.c careless.c careless_bugs.c
  WRAPS file_keep_values stale_offsets_redirect loss_add_change)
sim_workload(resizing.c WRAPS cut_backlog_ask layout_check_send backlog_measure
  layout_choose_queue layout_cut_topic merge_suits
  handle_move_messages handle_mqtt_copy handle_mqtt_hand_over handle_broadcast_consumers)
sim_workload(../troubles/application.c ../troubles/doctor_bugs.c ../troubles/kinds.c
  ../troubles/run.c ../troubles/verdicts.c ../troubles/why_bugs.c
  WRAPS admission_probe doctor_refusals failures_check_group doctor_sends)
