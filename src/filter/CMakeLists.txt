room(filter
  SOURCES
    bloom.c
    java_number.c
    sql_compile.c
    sql_evaluate.c
    sql_explain.c
    sql_lexer.c
    sql_unread.c
  TESTS
    bloom_test.c
    java_number_test.c
    sql_test.c
  USES codec
  LIBS m
  TEST_LIBS PkgConfig::JANSSON)
if(SKYLARK_TESTS)
  add_executable(filter_bench filter_bench.c)
  target_link_libraries(filter_bench PRIVATE filter)
endif()
