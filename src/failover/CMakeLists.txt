room(failover
  SOURCES
    commands.c
    failover.c
    follower.c
    front.c
    front_forward.c
    front_heartbeats.c
    front_hold.c
    identity.c
    in_sync.c
    leader.c
    local_store.c
    membership.c
    record.c
    record_view.c
    repair.c
    slow_replicas.c
    status.c
    transfer.c
  TESTS record_test.c
  USES broker replication etcd
  TEST_LIBS sim_disk)
