# A project that builds libskylark alone needs neither the console nor its tools.
if(NOT PROJECT_IS_TOP_LEVEL)
  return()
endif()

include(api/sources.cmake)
include(assets.cmake)

room(console
  SOURCES
    assets.c
    console.c
    gate.c
    login.c
    same_site.c
    sessions.c
    survey.c
    user_check.c
    visit.c
    ${CMAKE_CURRENT_BINARY_DIR}/embedded_assets.c
    ${API_SOURCES}
  TESTS
    console_test.c
    login_test.c
    same_site_test.c
    sessions_test.c
    ${API_TESTS}
  USES os codec net rpc http auth admin
  LIBS PkgConfig::DEFLATE OpenSSL::Crypto
  TEST_KIT http_client.c
  TEST_LIBS sim)
