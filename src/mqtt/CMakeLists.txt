room(mqtt
  SOURCES
    engine.c
  TESTS
    engine_test.c
  USES os codec
  TEST_KIT fake_tasks.c)
add_subdirectory(index)
add_subdirectory(model)
