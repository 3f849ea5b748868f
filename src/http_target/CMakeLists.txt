room(http_target
  SOURCES
    allow_list.c
    curl_client.c
    easy.c
    engine.c
    libcurl.c
    network_range.c
    request.c
    resolver.c
    retry_after.c
    signature.c
    transfer.c
    url.c
  TESTS allow_list_test.c curl_client_test.c request_test.c
  USES os codec
  LIBS OpenSSL::Crypto ${CMAKE_DL_LIBS})

# Only the headers are used here. A project that builds only libskylark never compiles this module.
if(PROJECT_IS_TOP_LEVEL)
  pkg_check_modules(CURL REQUIRED libcurl>=7.87)
  target_include_directories(http_target SYSTEM PUBLIC ${CURL_INCLUDE_DIRS})
endif()
