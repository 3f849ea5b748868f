room(server
  SOURCES
    certificate.c
    client_port.c
    connection_loops.c
    edge.c
    front.c
    ops.c
    server_tls.c
    teller.c
    tls_settings.c
  USES os codec net rpc grpc http telemetry proxy mqtt_gateway)
