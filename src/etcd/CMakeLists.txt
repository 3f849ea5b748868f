room(etcd
  SOURCES etcd.c messages.c
  TESTS etcd_test.c
  USES os net grpc
  TEST_LIBS fake_etcd)
