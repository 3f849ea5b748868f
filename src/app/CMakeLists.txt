add_executable(skylark main.c version.c options.c server.c host.c hosted_broker.c banner.c config.c store.c store_convert.c store_restore.c admin.c bench.c inspect.c rocksdb.c
  mqadmin.c screen.c shutdown.c launch/arguments.c launch/data_paths.c launch/findings.c launch/java_environment.c launch/launch.c launch/preflight.c
  launch/mqtt_memory.c launch/security.c launch/settings.c)
target_sources(skylark PRIVATE allocator.c private_files.c host_banner.c hosted_console.c shard.c shard_definitions.c shard_names.c start_file.c start_settings.c launch/shards.c launch/unknown_keys.c)
target_sources(skylark PRIVATE config_attributes.c config_probe.c)
target_sources(skylark PRIVATE empty_store/guard.c empty_store/inquiry.c empty_store/mounts.c
    empty_store/rule.c empty_store/start_empty.c launch/dev.c temporary_data.c)
target_link_libraries(skylark PRIVATE broker failover namesrv proxy server store_tools backup admin console loadgen cluster_init ${CMAKE_DL_LIBS})
if(SKYLARK_MIMALLOC AND NOT SKYLARK_SANITIZE AND NOT SKYLARK_THREAD_SANITIZE)
  find_package(mimalloc REQUIRED CONFIG)
  get_target_property(MIMALLOC_FILE mimalloc LOCATION) # for cmake/debian.cmake
  set_property(SOURCE allocator.c APPEND PROPERTY COMPILE_DEFINITIONS SKYLARK_MIMALLOC)
  target_link_libraries(skylark PRIVATE "-Wl,--push-state,--no-as-needed" mimalloc "-Wl,--pop-state")   # its malloc is asked for after the linker looked
endif()
if(SKYLARK_TESTS)
  room_test(app_test SOURCES empty_store/rule.c empty_store/rule_test.c USES base)
endif()
