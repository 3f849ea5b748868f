add_executable(cluster_sim cluster_sim.c cluster.c)
target_include_directories(cluster_sim PRIVATE ${PROJECT_SOURCE_DIR}/tests ${PROJECT_SOURCE_DIR}/src)
target_link_libraries(cluster_sim PRIVATE sim_clients broker_watch namesrv)
target_link_options(cluster_sim PRIVATE -Wl,--wrap=random_seed)

# A few seeds under the sanitizers; tests/run sim runs a thousand without.
foreach(mode sync async)
  add_test(NAME cluster_sim_${mode} COMMAND cluster_sim ${mode} 1 4)
endforeach()
add_test(NAME cluster_sim_repeat COMMAND cluster_sim repeat 1)

# A failover group: for its scenarios, and for skylark_sim.
add_library(failover_world STATIC ledger.c replica_group.c replica_monitor.c group_client.c
  group_producer.c group_consumers.c group_faults.c failover_world.c)
target_link_libraries(failover_world PUBLIC failover namesrv fake_etcd sim broker_watch)
target_link_options(failover_world INTERFACE
  -Wl,--wrap=store_truncate,--wrap=random_seed,--wrap=machine_memory_bytes)

room_test(failover_flow_test SOURCES scenario.c demotion_flow.c hazards_flow.c failures_flow.c
  controller_flow.c fake_controller.c founding_flow.c status_flow.c
  operations_flow.c repair_flow.c restore_flow.c settings_flow.c slow_flow.c spread_flow.c
  trouble_flow.c USES failover_world fake_object_store)

add_library(group_proxy STATIC group_proxy.c)
target_link_libraries(group_proxy PUBLIC failover_world proxy grpc)

room_test(failover_applications_test SOURCES applications.c applications_flow.c compaction_flow.c
  applications_lite_flow.c USES group_proxy client grpc_kit)

add_subdirectory(model)

if(SKYLARK_MIMALLOC AND NOT SKYLARK_SANITIZE AND NOT SKYLARK_THREAD_SANITIZE)
  find_package(mimalloc REQUIRED CONFIG)
  foreach(program skylark_sim)
    target_link_libraries(${program} PRIVATE
      "-Wl,--push-state,--no-as-needed" mimalloc "-Wl,--pop-state")
  endforeach()
endif()
