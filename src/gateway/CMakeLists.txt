room(gateway
  SOURCES
    gateway.c
  TESTS
    gateway_test.c
  USES os codec net rpc http auth mirror
  TEST_LIBS call_kit)
if(EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/locator/CMakeLists.txt)
  add_subdirectory(locator)
endif()
