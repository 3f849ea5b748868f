room(store
  SOURCES
    dispatch.c
    store.c
    cleaning/clean.c
    cleaning/retention.c
    compaction/compaction.c
    compaction/compaction_feed.c
    compaction/compaction_file.c
    compaction/compaction_log.c
    compaction/compaction_positions.c
    compaction/compaction_read.c
    compaction/compaction_round.c
    compaction/compaction_swap.c
    compaction/compaction_writer.c
    compaction/offset_map.c
    index/find.c
    index/index.c
    index/index_file.c
    log/burst.c
    log/commit_log.c
    log/damage.c
    log/flush.c
    log/log_folders.c
    log/log_walk.c
    log/mapped_file.c
    log/resync.c
    log/scrub.c
    log/segment.c
    log/spare_file.c
    log/tail.c
    queue/consume_queue.c
    queue/deleted_topics.c
    queue/gap.c
    queue/lmq.c
    queue/mend.c
    queue/queue_ends.c
    queue/queues.c
    read/cold.c
    read/past_share.c
    read/read.c
    recovery/claims.c
    recovery/recovery.c
    recovery/redispatch.c
  TESTS
    fault_test.c
    golden_test.c
    store_fixture.c
    store_test.c
    cleaning/clean_test.c
    cleaning/retention_test.c
    compaction/compaction_test.c
    index/find_test.c
    index/index_test.c
    log/burst_test.c
    log/log_folders_test.c
    log/scrub_test.c
    log/tail_test.c
    queue/batch_queue_test.c
    queue/lmq_test.c
    queue/mend_test.c
    queue/queue_ends_test.c
    read/cold_test.c
    read/past_share_test.c
    recovery/recovery_test.c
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
