room(timer
  SOURCES
    files.c
    load.c
    peek.c
    timers.c
    wheel.c
  TESTS
    timers_test.c
  USES os codec
  TEST_KIT fake_tasks.c sim_fs.c
  TEST_LIBS PkgConfig::JANSSON)
