room(net
  SOURCES uv_loop.c uv_stream.c conn.c local.c proxy_header.c replay.c sniff.c tls.c tls_stream.c tls_client.c tls_expiry.c tls_certificate.c
          client_limits.c input_budget.c tls_accept.c uv_socket.c uv_names.c uv_sync.c tls_client_name.c
          tls_algorithms.c tls_bio.c tls_key.c proxy_trust.c output_claim.c loop_meter.c activity.c io_loops.c
  TESTS conn_test.c uv_test.c uv_ends_test.c local_test.c sniff_test.c spin_test.c tls_test.c
        client_limits_test.c input_budget_test.c proxy_trust_test.c tls_handshake_test.c send_file_test.c
        output_claim_test.c loop_meter_test.c uv_trim_test.c uv_sync_test.c io_loops_test.c
  USES os
  LIBS PkgConfig::SKYLARK_UV OpenSSL::SSL
  TEST_LIBS sim)
