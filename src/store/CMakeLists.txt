room(store
  SOURCES
    burst.c
    claims.c
    clean.c
    cold.c
    commit_log.c
    compaction.c
    compaction_feed.c
    compaction_file.c
    compaction_log.c
    compaction_positions.c
    compaction_read.c
    compaction_round.c
    compaction_swap.c
    compaction_writer.c
    consume_queue.c
    damage.c
    deleted_topics.c
    dispatch.c
    find.c
    flush.c
    gap.c
    index.c
    index_file.c
    lmq.c
    log_folders.c
    log_walk.c
    mapped_file.c
    mend.c
    offset_map.c
    past_share.c
    queue_ends.c
    queues.c
    read.c
    recovery.c
    resync.c
    retention.c
    redispatch.c
    scrub.c
    segment.c
    spare_file.c
    store.c
    tail.c
  TESTS
    batch_queue_test.c
    burst_test.c
    clean_test.c
    cold_test.c
    compaction_test.c
    fault_test.c
    find_test.c
    golden_test.c
    index_test.c
    lmq_test.c
    log_folders_test.c
    mend_test.c
    past_share_test.c
    queue_ends_test.c
    recovery_test.c
    retention_test.c
    scrub_test.c
    store_fixture.c
    store_test.c
    tail_test.c
  USES os codec
  TEST_KIT fake_tasks.c sim_fs.c
  TEST_LIBS PkgConfig::JANSSON)
if(SKYLARK_TESTS)
  foreach(bench store_bench queues_bench scan_bench)
    add_executable(${bench} ${bench}.c ${PROJECT_SOURCE_DIR}/tests/kit/fake_tasks.c)
    target_include_directories(${bench} PRIVATE ${PROJECT_SOURCE_DIR}/tests)
    target_link_libraries(${bench} PRIVATE store)
  endforeach()
endif()
