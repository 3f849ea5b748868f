add_executable(storage_sim bucket.c clients.c faults.c history.c hooks.c model.c)
target_link_libraries(storage_sim PRIVATE failover_world fake_object_store backup)
target_link_options(storage_sim PRIVATE -Wl,--wrap=store_tier_position
  -Wl,--wrap=tier_is_blind,--wrap=backup_writer_status,--wrap=backup_is_garbage)
add_test(NAME storage_sim COMMAND storage_sim 1 1)
