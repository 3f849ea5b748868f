room(object_store
  SOURCES
    directory/directory.c
    directory/files.c
    names.c
    object_store.c
    retry.c
    s3/bucket.c
    s3/credentials.c
    s3/credentials/fetch.c
    s3/credentials/profile.c
    s3/credentials/provider.c
    s3/credentials/source.c
    s3/exchange.c
    s3/probe.c
    s3/refusal.c
    s3/reply.c
    s3/s3.c
    s3/signature.c
    seal.c
    self_test.c
  TESTS directory/files_test.c s3/credentials_test.c s3/s3_test.c seal_test.c
  TEST_LIBS sim_disk
  USES os codec http_target
  LIBS OpenSSL::Crypto)
