room(auth
  SOURCES
    decide.c
    permissions.c
    sign.c
    signature.c
    source.c
    users.c
  TESTS
    auth_test.c
  USES os codec
  LIBS OpenSSL::Crypto
  TEST_KIT fake_tasks.c sim_fs.c)
