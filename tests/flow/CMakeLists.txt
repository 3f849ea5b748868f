# As room_test(), with a second run NAME_evicted on a machine that is short of memory (README.md).
function(flow_program name)
  room_test(${name} ${ARGN})
  room_test_run(${name}_evicted ${name} FLOW_EVICTS=1)
endfunction()

add_library(flow_kit STATIC security/access_kit.c flow.c consuming/pop_kit.c)
target_link_libraries(flow_kit PUBLIC broker_watch call_kit sim_disk PRIVATE PkgConfig::CMOCKA)

flow_program(flow_test
  SOURCES
    sending/send_flow.c
    sending/intake_flow.c
    security/accounts_flow.c
    consuming/assign_flow.c
    sending/batch_flow.c
    store/catch_up_flow.c
    operations/memory_flow.c
    consuming/pull_flow.c
    consuming/filter_flow.c
    consuming/reconnect_flow.c
    store/cold_flow.c
    consuming/group_flow.c
    consuming/offset_flow.c
    consuming/queue_progress_flow.c
    sending/frame_flow.c
    store/trouble_flow.c
    operations/extreme_flow.c
    operations/clock_flow.c
    cluster/registration_flow.c
    consuming/start_flow.c
    store/shortened_log_flow.c
    store/query_flow.c
    store/cleaning_flow.c
    sending/delay_flow.c
    sending/delay_progress_flow.c
    operations/change_preview_flow.c
    operations/drain_flow.c
    sending/came_flow.c
    sending/delivery_kit.c replication/failover_kit.c
    consuming/retry_flow.c
    consuming/replay_flow.c
    operations/quota_flow.c
    operations/rates_flow.c
    operations/operator_kit.c
    operations/quota_admin_flow.c
    operations/holdings_flow.c
    operations/user_shares_flow.c
    operations/diagnosis_flow.c
    operations/undelivered_flow.c
    operations/why_flow.c
    operations/why_kit.c
    store/compaction_flow.c
    sending/transaction_flow.c
    consuming/classes_flow.c
    consuming/classes_kit.c
    consuming/classes_pop_flow.c
    consuming/consistency_flow.c
    consuming/sharing_flow.c
    operations/stats_flow.c
    operations/outcome_windows_flow.c
    operations/broker_queries_flow.c
    operations/connections_flow.c
    operations/account_queries_flow.c
    operations/summary_flow.c
    operations/large_tables_flow.c
    sending/timer_flow.c
    sending/timer_progress_flow.c
    replication/replica_admin_flow.c
    sending/reply_flow.c
    consuming/relay_flow.c
    store/cold_control_flow.c
    consuming/lite_flow.c
    consuming/lmq_flow.c
    operations/metrics_flow.c
    consuming/pop_flow.c
    consuming/pop_order_flow.c
    consuming/pop_progress_flow.c
    consuming/pop_revive_flow.c
    consuming/pop_scan_flow.c
    consuming/pop_snapshot_flow.c
    consuming/order_state_flow.c
    consuming/pop_wait_flow.c
    consuming/long_poll_flow.c
    sending/wire_flow.c
  USES flow_kit)

# Name server, brokers and proxy, and gRPC clients.
add_library(grpc_world STATIC grpc/grpc_world.c)
target_link_libraries(grpc_world PUBLIC proxy grpc broker_watch namesrv call_kit grpc_kit sim_disk PRIVATE PkgConfig::CMOCKA)

flow_program(grpc_flow_test
  SOURCES
    grpc/grpc_case_flow.c
    grpc/grpc_clock_flow.c
    grpc/grpc_classes_flow.c
    grpc/grpc_lite_flow.c
    grpc/grpc_offset_flow.c
    grpc/grpc_order_flow.c
    grpc/grpc_push_flow.c
    grpc/grpc_receive_flow.c
    grpc/grpc_relay_flow.c
    grpc/grpc_route_flow.c
    grpc/grpc_send_flow.c
    grpc/grpc_settings_flow.c
    grpc/grpc_topics_flow.c
    grpc/grpc_transaction_flow.c
    grpc/grpc_why_flow.c
    operations/why_kit.c
    cluster/static_flow.c
  USES grpc_world admin)

# The proxy with authentication and authorization.
flow_program(proxy_access_flow_test
  SOURCES security/grpc_access_flow.c security/grpc_access_kit.c security/grpc_identity_flow.c security/proxy_remoting_access_flow.c
  USES grpc_world auth)

# The record of refusals, as `why` and `doctor` show it.
flow_program(refusals_flow_test
  SOURCES consuming/group_kit.c operations/advice_kit.c operations/refusals_flow.c operations/remedies_flow.c security/grpc_access_kit.c security/signed_caller.c
  USES grpc_world admin)

# What clients see of a failover: the ports of replicas, and the search for the new master.
flow_program(front_flow_test
  SOURCES replication/front_flow.c replication/rerouting_flow.c security/signed_caller.c
  USES grpc_world flow_kit failover client)

# Consumer groups on several brokers, and the admin commands for them.
flow_program(group_flow_test
  SOURCES
    consuming/class_admin_flow.c
    consuming/classes_kit.c
    consuming/group_kit.c
    consuming/exclusion_flow.c
    consuming/scale_flow.c
    consuming/stranded_flow.c
    consuming/silence_flow.c
    consuming/sticky_flow.c
    operations/why_kit.c
    security/signed_caller.c
  USES grpc_world flow_kit admin)

# Queues and brokers that are added later, on a machine with little memory.
flow_program(later_queues_test
  SOURCES consuming/group_kit.c cluster/later_queues_flow.c cluster/routes_flow.c
  USES grpc_world admin)
target_link_options(later_queues_test PRIVATE -Wl,--wrap=machine_memory_bytes,--wrap=rpc_peer_request)

# Static topics with pops, gRPC and libskylark.
flow_program(static_flow_test
  SOURCES consuming/group_kit.c cluster/static_client_flow.c cluster/static_kit.c cluster/static_pop_flow.c
  USES grpc_world admin client)

# The admin commands that show messages, on several brokers.
flow_program(inspect_flow_test
  SOURCES operations/browse_flow.c consuming/group_kit.c operations/inspect_kit.c operations/story_flow.c operations/waiting_flow.c
    operations/group_advice_flow.c operations/outcome_kit.c operations/outcome_limits_flow.c operations/outcomes_flow.c
    operations/advice_kit.c operations/doctor_advice_flow.c operations/findings_flow.c operations/missing_flow.c security/signed_caller.c
    operations/twins_flow.c
  USES grpc_world admin)

# A broker with authentication and authorization on.
flow_program(access_flow_test
  SOURCES security/access_flow.c security/access_indirect_flow.c security/access_record_flow.c bridges/bridges_flow.c replication/failover_kit.c
    bridges/event_log.c
  USES flow_kit)

# A master and its slaves.
flow_program(pair_flow_test
  SOURCES consuming/classes_kit.c operations/live_keys_flow.c store/cleaning_hold_flow.c replication/failover_kit.c
    replication/pair_flow.c replication/pair_kit.c security/secure_cluster_flow.c security/signed_caller.c replication/takeover_flow.c
    store/retention_flow.c
    cluster/name_servers_flow.c operations/ports_flow.c operations/walk_flow.c store/table_journal_flow.c
    operations/dispatch_flow.c operations/table_growth_flow.c replication/old_slaves_flow.c storage/tier_kit.c store/write_gate_flow.c
    consuming/slave_classes_flow.c
  USES flow_kit namesrv fake_object_store)

flow_program(transaction_model
  SOURCES sending/transaction_model.c
  USES flow_kit)

flow_program(pop_model
  SOURCES
    consuming/pop_model.c
    consuming/pop_order_model.c
  USES flow_kit)

room_test(kept_matrix_test
  SOURCES store/kept_matrix_test.c
  USES broker namesrv auth sim_disk fake_tasks)

room_test(flood_test
  SOURCES operations/flood_test.c
  USES broker)

flow_program(retry_model
  SOURCES consuming/retry_model.c
  USES flow_kit)

flow_program(waiting_model
  SOURCES sending/waiting_model.c
  USES flow_kit)

flow_program(lock_model
  SOURCES consuming/lock_model.c
  USES flow_kit)

flow_program(class_model
  SOURCES consuming/class_model.c consuming/class_ledger.c consuming/class_member.c
  USES flow_kit)

flow_program(class_heir_flow_test
  SOURCES consuming/class_heir_flow.c consuming/classes_kit.c security/signed_caller.c
  USES flow_kit)

# Rules, with a simulated HTTP target.
flow_program(rule_flow_test
  SOURCES bridges/rule_flow.c bridges/rule_http_flow.c bridges/rule_kit.c
    bridges/event_log.c bridges/webhook_flow.c
  USES flow_kit)

flow_program(dead_letter_flow_test
  SOURCES consuming/classes_kit.c consuming/dead_letter_flow.c replication/failover_kit.c bridges/rule_kit.c
  USES flow_kit)

flow_program(rule_model
  SOURCES replication/failover_kit.c bridges/rule_kit.c bridges/rule_model.c
  USES flow_kit)

# The state of a failover group, without elections.
flow_program(failover_state_test
  SOURCES consuming/classes_kit.c replication/failover_delivery_flow.c replication/failover_features_flow.c replication/failover_kit.c
    replication/failover_state_flow.c consuming/syncs_flow.c
  USES flow_kit)

# Mirrors between clusters.
flow_program(mirror_flow_test
  SOURCES replication/failover_kit.c bridges/mirror_flow.c bridges/mirror_holes_flow.c bridges/mirror_kit.c bridges/mirror_model.c bridges/mirror_offsets_flow.c
    bridges/event_log.c bridges/mirror_groups_flow.c bridges/mirror_source_flow.c bridges/mirror_status_flow.c
    replication/pair_kit.c storage/tier_kit.c
  USES flow_kit namesrv fake_object_store)

# Several failover groups that share their definitions through etcd.
add_library(managed_kit STATIC definitions/managed_kit.c security/signed_caller.c)
target_link_libraries(managed_kit PUBLIC flow_kit failover namesrv fake_etcd PRIVATE PkgConfig::CMOCKA)

flow_program(kinds_flow_test
  SOURCES consuming/classes_kit.c definitions/groups_flow.c definitions/kinds_kit.c
    definitions/local_entries_flow.c
    bridges/rule_kit.c bridges/rule_remote_flow.c
    definitions/list_requests_flow.c definitions/adopted_accounts_flow.c
    definitions/returning_flow.c definitions/settings_flow.c definitions/topics_flow.c
  USES managed_kit)

flow_program(moves_flow_test
  SOURCES consuming/classes_kit.c definitions/kinds_kit.c definitions/moves_flow.c
  USES managed_kit)

flow_program(senders_flow_test
  SOURCES cluster/senders_flow.c definitions/kinds_kit.c
  USES managed_kit proxy grpc client)

flow_program(layout_flow_test
  SOURCES definitions/kinds_kit.c layout/cluster_flow.c layout/layout_kit.c layout/single_flow.c
    layout/merge_flow.c
  USES managed_kit)

# Deduplication.
flow_program(dedup_flow_test
  SOURCES sending/dedup_flow.c sending/dedup_reuse_flow.c sending/dedup_kit.c
    definitions/kinds_kit.c drain/drain_kit.c
    layout/layout_kit.c replication/failover_kit.c replication/pair_kit.c
  USES managed_kit)
flow_program(dedup_model
  SOURCES sending/dedup_model.c sending/dedup_kit.c replication/failover_kit.c
  USES flow_kit)

# Recreated topics and lost log ends.
flow_program(breaks_flow_test
  SOURCES consuming/breaks_flow.c definitions/kinds_kit.c replication/failover_kit.c replication/pair_kit.c
  USES managed_kit)
target_link_options(breaks_flow_test PRIVATE -Wl,--wrap=machine_memory_bytes)

flow_program(barrier_flow_test
  SOURCES consuming/barrier_flow.c consuming/classes_kit.c definitions/kinds_kit.c
  USES managed_kit)

# Clients, replicas and drains over the tier.
flow_program(tier_flow_test
  SOURCES consuming/classes_kit.c definitions/kinds_kit.c drain/drain_kit.c operations/why_kit.c
    replication/pair_kit.c storage/tier_clients_flow.c storage/tier_kit.c storage/tier_replicas_flow.c
    storage/tier_reads_flow.c
    consuming/group_kit.c storage/tier_fitness_flow.c storage/tier_query_flow.c storage/tier_waiting_flow.c
    sending/delivery_kit.c
  USES managed_kit fake_object_store grpc_world admin)

flow_program(admission_flow_test
  SOURCES consuming/group_kit.c definitions/kinds_kit.c drain/drain_kit.c layout/layout_kit.c
    operations/advice_kit.c replication/pair_kit.c sending/accepted_flow.c sending/admission_flow.c
    sending/advice_flow.c
  USES managed_kit grpc_world admin)

flow_program(drain_flow_test
  SOURCES consuming/classes_kit.c definitions/kinds_kit.c drain/blockers_flow.c drain/drain_kit.c
    drain/progress_flow.c drain/states_flow.c operations/why_kit.c
    drain/receivers_flow.c
  USES managed_kit fake_object_store)

flow_program(definitions_flow_test
  SOURCES
    cluster/role_change_flow.c
    definitions/accounts_flow.c
    definitions/clock_lag_flow.c
    definitions/membership_flow.c
    definitions/shard_flow.c
  USES managed_kit)

add_subdirectory(mqtt)

flow_program(topic_restore_flow_test
  SOURCES storage/topic_restore_flow.c consuming/group_kit.c
  USES grpc_world admin fake_object_store)

# A broker that is restored from its backup.
flow_program(backup_flow_test
  SOURCES storage/backup_flow.c
  USES flow_kit fake_object_store)

foreach(program definitions_flow_test mirror_flow_test pair_flow_test)
  target_sources(${program} PRIVATE scripted_replies.c)
  target_link_options(${program} PRIVATE -Wl,--wrap=rpc_peer_request)
endforeach()
