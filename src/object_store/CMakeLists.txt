room(object_store
  SOURCES
    names.c
    object_store.c
    seal.c
  USES os codec http_target
  LIBS OpenSSL::Crypto)
