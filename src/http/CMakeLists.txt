room(http
  SOURCES get.c head.c server.c
  TESTS http_test.c
  USES os net
  TEST_LIBS sim)
