room(mqtt
  SOURCES
    delivery/addresses.c
    delivery/cache.c
    delivery/deliver.c
    delivery/paging.c
    delivery/route.c
    delivery/send.c
    delivery/shared.c
    engine.c
    journal/checkpoint.c
    journal/entries.c
    journal/journal.c
    journal/replay.c
    operator.c
    protocol/client.c
    protocol/connect.c
    protocol/lifetime.c
    protocol/publish.c
    protocol/replies.c
    protocol/subscribe.c
    run.c
    state/backlog.c
    state/deadlines.c
    state/flights.c
    state/limits.c
    state/queue.c
    state/references.c
    state/retain.c
    state/session.c
    state/subscription.c
    sweep.c
  TESTS
    test/delivery_test.c
    test/fairness_test.c
    test/journal_test.c
    test/paging_test.c
    test/session_test.c
    test/users_test.c
  USES os codec
  TEST_LIBS mqtt_rig)
add_subdirectory(index)

# A host in memory, for the tests here and the fuzz targets.
if(SKYLARK_TESTS)
  add_library(mqtt_rig STATIC test/peer_kit.c test/rig_kit.c test/script_kit.c)
  target_link_libraries(mqtt_rig PUBLIC mqtt fake_tasks)
endif()
