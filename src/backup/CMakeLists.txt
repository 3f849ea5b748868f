room(backup
  SOURCES
    audit.c
    audit_walk.c
    bucket.c
    capture.c
    catalog.c
    compacted.c
    corruption.c
    download.c
    earlier.c
    expiry.c
    files.c
    format.c
    health.c
    join.c
    key_check.c
    key_probe.c
    list.c
    log_repair.c
    lookup.c
    object_sizes.c
    restore.c
    survey.c
    tier_visit.c
    topic_reader.c
    verify.c
    writer.c
  TESTS
    audit_walk_test.c
    backup_fixture.c
    health_test.c
    restore_test.c
    writer_test.c
    ../store/store_fixture.c
  USES os codec object_store store
  TEST_KIT fake_tasks.c sim_fs.c
  TEST_LIBS fake_object_store)
