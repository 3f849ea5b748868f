room(mirror
  SOURCES
    copy.c
    finder.c
    mirror.c
    signing.c
    source.c
    watch_body.c
  TESTS mirror_test.c
  USES auth rpc
  TEST_LIBS sim)
