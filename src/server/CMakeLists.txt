room(server
  SOURCES
    certificate.c
    client_port.c
    connection_loops.c
    edge.c
    front.c
    loop_pool.c
    ops.c
    recovery_status.c
    server_tls.c
    teller.c
    tls_settings.c
  TESTS loop_pool_test.c ops_test.c
  USES os codec net rpc grpc http telemetry proxy mqtt_gateway)
