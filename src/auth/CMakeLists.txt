room(auth
  SOURCES
    decide.c
    permissions.c
    rules/describe.c
    rules/names.c
    rules/readers.c
    rules/rules.c
    rules/send.c
    sign.c
    signature.c
    source.c
    users.c
  TESTS
    auth_test.c
  USES os codec
  LIBS OpenSSL::Crypto
  TEST_KIT fake_tasks.c sim_fs.c)
