room(auth
  SOURCES
    acl_index.c
    decide.c
    guard.c
    guard_audit.c
    guard_config.c
    guard_login.c
    login_limit.c
    permissions.c
    rules/describe.c
    rules/names.c
    rules/readers.c
    rules/rules.c
    rules/send.c
    sign.c
    signature.c
    signer.c
    source.c
    table.c
    users.c
  TESTS
    auth_test.c
    rules/rules_test.c
  USES os codec
  LIBS OpenSSL::Crypto
  TEST_KIT fake_tasks.c sim_fs.c)
