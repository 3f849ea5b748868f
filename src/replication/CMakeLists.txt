room(replication
  SOURCES
    autoswitch_frame.c
    backfill.c
    challenge.c
    classic_frame.c
    epoch_frame.c
    epochs.c
    faults.c
    overlap.c
    receiver.c
    receiver_autoswitch.c
    receiver_handshake.c
    receiver_stream.c
    reconcile.c
    refetch.c
    sender.c
    sender_input.c
    sender_output.c
    throttle.c
  TESTS
    autoswitch_stream_test.c
    classic_stream_test.c
    epoch_stream_test.c
    epochs_test.c
    frames_test.c
    stream_fixture.c
    stream_test.c
    tls_stream_test.c
  USES os codec net store
  LIBS OpenSSL::Crypto
  TEST_LIBS sim sim_disk)
