room(auth
  SOURCES
    acl_index.c
    decide.c
    grant.c
    guard.c
    guard_audit.c
    guard_config.c
    guard_login.c
    password.c
    login_limit.c
    lost_rights.c
    mqtt_filter.c
    permissions.c
    precheck.c
    rotation.c
    rules/describe.c
    rules/names.c
    rules/readers.c
    rules/rules.c
    rules/send.c
    sign.c
    signature.c
    signer.c call_signature.c
    source.c
    stamps.c
    table.c
    users.c
  TESTS
    auth_test.c
    rules/rules_test.c
    decide_test.c
    guard_test.c
    login_limit_test.c
    lost_rights_test.c
    mqtt_filter_test.c
    precheck_test.c
    rotation_test.c
    signer_test.c
    table_test.c
  USES os codec
  LIBS OpenSSL::Crypto
  TEST_KIT fake_tasks.c sim_fs.c)
if(SKYLARK_TESTS)
  add_executable(auth_bench auth_bench.c ${PROJECT_SOURCE_DIR}/tests/kit/fake_tasks.c)
  target_include_directories(auth_bench PRIVATE ${PROJECT_SOURCE_DIR}/tests)
  target_link_libraries(auth_bench PRIVATE auth)
endif()
