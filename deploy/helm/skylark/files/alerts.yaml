# Prometheus alert rules for Skylark. `runbook` is the place of the remedy in the manual.
#
# increase() misses a counter's first event if no scrape saw the counter at 0. Some rules therefore
# also fire for a series that a recent successful scrape lacked (count_over_time against `up`), and
# for any count of a broker that has just started or become the leader (skylark_uptime_seconds).
groups:
  - name: skylark-servers
    rules:
      - alert: SkylarkProcessDown
        expr: |
          up == 0
          and on (job, instance) last_over_time(skylark_event_loop_delay_seconds_count[1d])
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not answer scrapes."
          runbook: docs/operate/alerts.md#skylarkprocessdown
      - alert: SkylarkStoreNotWritable
        expr: skylark_writable == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The store of {{ $labels.node_id }} refuses messages."
          runbook: docs/operate/alerts.md#skylarkstorenotwritable
      - alert: SkylarkDiskFilling
        expr: skylark_disk_used_percent > 80
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The disk of {{ $labels.instance }} is over 80 % full."
          runbook: docs/operate/alerts.md#skylarkdiskfilling
      - alert: SkylarkCorruptRecords
        expr: |
          increase(skylark_records_damaged_total[10m]) > 0
          or skylark_records_damaged_total > 0
            and on (job, instance, node_id) skylark_uptime_seconds < 600
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.node_id }} has found corrupt records."
          runbook: docs/operate/alerts.md#skylarkcorruptrecords
      - alert: SkylarkMemoryShort
        expr: increase(skylark_memory_refusals_total[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} lacks memory for {{ $labels.use }}."
          runbook: docs/operate/alerts.md#skylarkmemoryshort
      - alert: SkylarkLoopSaturated
        expr: skylark_event_loop_busy_percent >= 80
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The event loop {{ $labels.loop }} of {{ $labels.instance }} is near its limit."
          runbook: docs/operate/alerts.md#skylarkloopsaturated

  - name: skylark-cluster
    rules:
      - alert: SkylarkBrokerGroupDown
        expr: max by (namespace, member) (skylark_member_up{kind="broker"}) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The broker group {{ $labels.member }} is down."
          runbook: docs/operate/alerts.md#skylarkbrokergroupdown
      - alert: SkylarkMemberDown
        expr: max by (namespace, kind, member) (skylark_member_up{kind!="broker"}) == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The {{ $labels.kind }} {{ $labels.member }} is down."
          runbook: docs/operate/alerts.md#skylarkmemberdown
      - alert: SkylarkBrokerGroupMissing
        expr: |
          count by (namespace, cluster) (skylark_definitions_sequence)
          < max by (namespace, cluster) (skylark_definitions_broker_groups)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A broker group of {{ $labels.cluster }} has no leader that is scraped."
          runbook: docs/operate/alerts.md#skylarkbrokergroupmissing
      - alert: SkylarkProxyCutOff
        expr: skylark_proxy_cut_off == 1
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "The proxy {{ $labels.instance }} is cut off from its cluster, and sends its clients away."
          runbook: docs/operate/alerts.md#skylarkproxycutoff
      - alert: SkylarkProxyUsersStale
        expr: max by (namespace, member) (skylark_member_behind) == 1
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "The proxy {{ $labels.member }} may still admit revoked users."
          runbook: docs/operate/alerts.md#skylarkproxyusersstale
      - alert: SkylarkDefinitionsStale
        expr: skylark_definitions_age_seconds > 120
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.node_id }} may still admit revoked users."
          runbook: docs/operate/alerts.md#skylarkdefinitionsstale
      - alert: SkylarkDefinitionsReadOnly
        expr: skylark_definitions_writable == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.node_id }} refuses changes of topics, groups and users."
          runbook: docs/operate/alerts.md#skylarkdefinitionsreadonly
      - alert: SkylarkCertificateExpires
        expr: |
          min by (namespace, instance, use) (skylark_certificate_expiry_timestamp_seconds)
          < time() + 30 * 86400
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A certificate ({{ $labels.use }}) of {{ $labels.instance }} expires within 30 days."
          runbook: docs/operate/alerts.md#skylarkcertificateexpires
      - alert: SkylarkVersionsDiffer
        expr: count by (namespace) (count by (namespace, version) (skylark_member_up == 1)) > 1
        for: 1d
        labels: {severity: info}
        annotations:
          summary: "Members have run different versions for a day."
          runbook: docs/operate/alerts.md#skylarkversionsdiffer

  - name: skylark-replication
    rules:
      - alert: SkylarkNoLeader
        expr: max by (namespace, cluster, node_id) (skylark_replication_has_leader) == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "The group {{ $labels.node_id }} has no leader."
          runbook: docs/operate/alerts.md#skylarknoleader
      - alert: SkylarkTooFewInSync
        expr: skylark_replication_in_sync_replicas < skylark_replication_min_in_sync_replicas
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.node_id }} has too few in-sync replicas to acknowledge sends."
          runbook: docs/operate/alerts.md#skylarktoofewinsync
      - alert: SkylarkReplicaDisconnected
        expr: min by (namespace, cluster, node_id, replica) (skylark_replication_connected) == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Replica {{ $labels.replica }} of {{ $labels.node_id }} is disconnected."
          runbook: docs/operate/alerts.md#skylarkreplicadisconnected
      - alert: SkylarkReplicaBehind
        expr: |
          skylark_replication_in_sync_replicas
          <= sum without (replica) (skylark_replication_connected)
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "A connected replica of {{ $labels.node_id }} is not in sync."
          runbook: docs/operate/alerts.md#skylarkreplicabehind
      - alert: SkylarkEtcdUnavailable
        expr: skylark_replication_etcd_up == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} cannot write to etcd, which a failover needs."
          runbook: docs/operate/alerts.md#skylarketcdunavailable
      - alert: SkylarkEtcdMemberDown
        expr: max by (namespace, cluster, member) (skylark_etcd_member_up) == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "No replica can use the member {{ $labels.member }} of etcd."
          runbook: docs/operate/alerts.md#skylarketcdmemberdown
      - alert: SkylarkEtcdRecordStale
        expr: skylark_replication_etcd_stale == 1
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "The record of {{ $labels.node_id }} in etcd needs repair."
          runbook: docs/operate/alerts.md#skylarketcdrecordstale
      - alert: SkylarkSendsUnconfirmed
        expr: |
          increase(skylark_sends_unconfirmed_total[10m]) > 0
          or skylark_sends_unconfirmed_total > 0
            and on (job, instance, node_id) skylark_uptime_seconds < 600
        labels: {severity: warning}
        annotations:
          summary: "The replicas of {{ $labels.node_id }} have not confirmed sends in time."
          runbook: docs/operate/alerts.md#skylarksendsunconfirmed
      - alert: SkylarkLeaderUnstable
        expr: max by (namespace, cluster, node_id) (changes(skylark_replication_epoch[1h])) > 5
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.node_id }} has had more than five elections in an hour."
          runbook: docs/operate/alerts.md#skylarkleaderunstable
      - alert: SkylarkReplicaSlow
        expr: skylark_replication_slow == 1
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "Replica {{ $labels.replica }} of {{ $labels.node_id }} is much slower than another one."
          runbook: docs/operate/alerts.md#skylarkreplicaslow
      - alert: SkylarkReplicationFaults
        expr: increase(skylark_replication_faults_total[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has seen the replication fault {{ $labels.kind }}."
          runbook: docs/operate/alerts.md#skylarkreplicationfaults

  - name: skylark-backup-and-tier
    rules:
      - alert: SkylarkBackupBehind
        expr: skylark_backup_lag_seconds > 60
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "The backup of {{ $labels.node_id }} is over a minute behind."
          runbook: docs/operate/alerts.md#skylarkbackupbehind
      # The second part covers a leader of 0.4.0, which then has no metric of the backup.
      - alert: SkylarkBackupStopped
        expr: |
          skylark_backup_stopped == 1
          or (
            skylark_replication_role{role="leader"}
            unless on (job, instance, node_id) (skylark_backup_stopped or skylark_backup_lag_seconds)
          ) and on (namespace, cluster, node_id) last_over_time(skylark_backup_lag_seconds[1d])
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "The backup of {{ $labels.node_id }} has stopped."
          runbook: docs/operate/alerts.md#skylarkbackupstopped
      - alert: SkylarkBackupDamaged
        expr: skylark_backup_damaged_objects > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "The backup of {{ $labels.node_id }} lacks objects or a key."
          runbook: docs/operate/alerts.md#skylarkbackupdamaged
      - alert: SkylarkTierUploadLate
        expr: skylark_tier_upload_age_seconds > 900
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "A log file of {{ $labels.node_id }} has awaited its upload for 15 minutes."
          runbook: docs/operate/alerts.md#skylarktieruploadlate
      - alert: SkylarkTierReadsFail
        expr: increase(skylark_tier_read_errors_total[5m]) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.node_id }} cannot read from its tier."
          runbook: docs/operate/alerts.md#skylarktierreadsfail
      - alert: SkylarkTierCorrupt
        expr: increase(skylark_tier_corrupt_reads_total[10m]) > 0
        labels: {severity: critical}
        annotations:
          summary: "An object in the tier of {{ $labels.node_id }} is missing or corrupt."
          runbook: docs/operate/alerts.md#skylarktiercorrupt
      - alert: SkylarkTierNotVisible
        expr: skylark_tier_visible == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not see the tier of its group."
          runbook: docs/operate/alerts.md#skylarktiernotvisible
      - alert: SkylarkTierDroppedMessages
        expr: increase(skylark_tier_dropped_bytes_total[10m]) > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has deleted messages before their upload."
          runbook: docs/operate/alerts.md#skylarktierdroppedmessages

  - name: skylark-messages
    rules:
      - alert: SkylarkConsumerLag
        expr: rocketmq_consumer_lag_latency_milliseconds{is_system="false"} > 15 * 60 * 1000
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.consumer_group }} is over 15 minutes behind in {{ $labels.topic }}."
          runbook: docs/operate/alerts.md#skylarkconsumerlag
      - alert: SkylarkConsumerFails
        expr: skylark_consumer_group_causes{cause="consumers_failing"} > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.consumer_group }} fails its messages of {{ $labels.topic }}."
          runbook: docs/operate/alerts.md#skylarkconsumerfails
      - alert: SkylarkConsumerTimesOut
        expr: skylark_consumer_group_causes{cause=~"acknowledged_too_late|deliveries_timing_out"} > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.consumer_group }} misses the invisible time: {{ $labels.cause }}."
          runbook: docs/operate/alerts.md#skylarkconsumertimesout
      - alert: SkylarkQueueBlocked
        expr: skylark_consumer_group_causes{cause="blocking_message"} > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.consumer_group }} is blocked by a message of {{ $labels.topic }}."
          runbook: docs/operate/alerts.md#skylarkqueueblocked
      - alert: SkylarkConsumerGroupNeedsAttention
        expr: |
          skylark_consumer_group_causes{
            cause!~"consumers_failing|acknowledged_too_late|deliveries_timing_out|blocking_message"
          } > 0
        for: 10m
        labels: {severity: info}
        annotations:
          summary: "{{ $labels.consumer_group }} has the finding {{ $labels.cause }}."
          runbook: docs/operate/alerts.md#skylarkconsumergroupneedsattention
      - alert: SkylarkDeadLetters
        expr: |
          increase(rocketmq_send_to_dlq_messages_total[10m]) > 0
          or rocketmq_send_to_dlq_messages_total > 0
            and count_over_time(rocketmq_send_to_dlq_messages_total[10m])
              < on (job, instance) group_left sum_over_time(up[10m])
          or rocketmq_send_to_dlq_messages_total > 0
            and on (job, instance, node_id) skylark_uptime_seconds < 600
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.consumer_group }} has new dead letters."
          runbook: docs/operate/alerts.md#skylarkdeadletters
      - alert: SkylarkUnconsumedMessagesDeleted
        expr: |
          increase(skylark_unconsumed_deleted_messages_total[10m]) > 0
          or skylark_unconsumed_deleted_messages_total > 0
            and count_over_time(skylark_unconsumed_deleted_messages_total[10m])
              < on (job, instance) group_left sum_over_time(up[10m])
          or skylark_unconsumed_deleted_messages_total > 0
            and on (job, instance, node_id) skylark_uptime_seconds < 600
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.consumer_group }} has lost messages of {{ $labels.topic }}."
          runbook: docs/operate/alerts.md#skylarkunconsumedmessagesdeleted
      - alert: SkylarkSubscribedMessagesSkipped
        expr: |
          increase(skylark_subscription_skipped_messages_total[10m]) > 0
          or skylark_subscription_skipped_messages_total > 0
            and count_over_time(skylark_subscription_skipped_messages_total[10m])
              < on (job, instance) group_left sum_over_time(up[10m])
          or skylark_subscription_skipped_messages_total > 0
            and on (job, instance, node_id) skylark_uptime_seconds < 600
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.consumer_group }} has skipped messages: its subscriptions differed."
          runbook: docs/operate/alerts.md#skylarksubscribedmessagesskipped
      - alert: SkylarkTransactionsGivenUp
        expr: |
          increase(skylark_transactions_given_up_total[10m]) > 0
          or skylark_transactions_given_up_total > 0
            and on (job, instance, node_id) skylark_uptime_seconds < 600
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.node_id }} has given up transactions without an outcome."
          runbook: docs/operate/alerts.md#skylarktransactionsgivenup
      - alert: SkylarkDedupWindowShortened
        expr: |
          increase(skylark_dedup_evictions_total[10m]) > 0
          or skylark_dedup_evictions_total > 0
            and on (job, instance, node_id) skylark_uptime_seconds < 600
        labels: {severity: warning}
        annotations:
          summary: "Deduplication of {{ $labels.topic }} forgets messages early."
          runbook: docs/operate/alerts.md#skylarkdedupwindowshortened
      - alert: SkylarkMirrorStalled
        expr: skylark_mirror_stalled == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The mirror {{ $labels.mirror }} is waiting or blocked."
          runbook: docs/operate/alerts.md#skylarkmirrorstalled
      - alert: SkylarkMirrorGap
        expr: |
          increase(skylark_mirror_gap_messages_total[10m]) > 0
          or skylark_mirror_gap_messages_total > 0
            and count_over_time(skylark_mirror_gap_messages_total[10m])
              < on (job, instance) group_left sum_over_time(up[10m])
          or skylark_mirror_gap_messages_total > 0
            and on (job, instance, node_id) skylark_uptime_seconds < 600
        labels: {severity: critical}
        annotations:
          summary: "The mirror {{ $labels.mirror }} has missed messages."
          runbook: docs/operate/alerts.md#skylarkmirrorgap
      - alert: SkylarkRuleBlocked
        expr: skylark_rules{state="blocked"} > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A rule on {{ $labels.node_id }} is blocked."
          runbook: docs/operate/alerts.md#skylarkruleblocked

  - name: skylark-users-and-quotas
    rules:
      - alert: SkylarkAccessRefused
        expr: |
          increase(skylark_auth_refusals_total[10m]) > 0
          or skylark_auth_refusals_total > 0
            and count_over_time(skylark_auth_refusals_total[10m])
              < on (job, instance) group_left sum_over_time(up[10m])
        labels: {severity: info}
        annotations:
          summary: "Requests to {{ $labels.instance }} have failed a security check."
          runbook: docs/operate/alerts.md#skylarkaccessrefused
      - alert: SkylarkAuditEntriesDropped
        expr: increase(skylark_audit_dropped_total[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot write its audit log."
          runbook: docs/operate/alerts.md#skylarkauditentriesdropped
      - alert: SkylarkQuotaRefusals
        expr: increase(skylark_quota_refusals_total[5m]) > 0
        for: 15m
        labels: {severity: info}
        annotations:
          summary: "The {{ $labels.kind }} {{ $labels.name }} stays over its quota {{ $labels.limit }}."
          runbook: docs/operate/alerts.md#skylarkquotarefusals
      - alert: SkylarkQuotaDroppedMessages
        expr: |
          increase(skylark_quota_dropped_messages_total[10m]) > 0
          or skylark_quota_dropped_messages_total > 0
            and count_over_time(skylark_quota_dropped_messages_total[10m])
              < on (job, instance) group_left sum_over_time(up[10m])
          or skylark_quota_dropped_messages_total > 0
            and on (job, instance, node_id) skylark_uptime_seconds < 600
        labels: {severity: warning}
        annotations:
          summary: "The quota of the {{ $labels.kind }} {{ $labels.name }} has dropped messages."
          runbook: docs/operate/alerts.md#skylarkquotadroppedmessages

  - name: skylark-mqtt
    rules:
      - alert: SkylarkMqttGatewayUnlinked
        expr: skylark_proxy_mqtt_link_up == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} refuses MQTT clients."
          runbook: docs/operate/alerts.md#skylarkmqttgatewayunlinked
      - alert: SkylarkMqttLimitReached
        expr: |
          increase(skylark_mqtt_limit_reached_total[10m]) > 0
          or skylark_mqtt_limit_reached_total > 0
            and on (job, instance, node_id) skylark_uptime_seconds < 600
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.node_id }} has reached the MQTT limit {{ $labels.limit }}."
          runbook: docs/operate/alerts.md#skylarkmqttlimitreached
      - alert: SkylarkMqttMessagesDropped
        expr: |
          increase(skylark_mqtt_dropped_messages_total{reason!="expired"}[10m]) > 0
          or skylark_mqtt_dropped_messages_total{reason!="expired"} > 0
            and on (job, instance, node_id) skylark_uptime_seconds < 600
        labels: {severity: warning}
        annotations:
          summary: "MQTT subscribers have lost messages ({{ $labels.reason }})."
          runbook: docs/operate/alerts.md#skylarkmqttmessagesdropped
      - alert: SkylarkMqttTransferLate
        expr: skylark_mqtt_feed_backlog_bytes > 256e6 or skylark_mqtt_outbox_messages > 10000
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "MQTT messages on {{ $labels.node_id }} wait for another broker."
          runbook: docs/operate/alerts.md#skylarkmqtttransferlate
      - alert: SkylarkMqttTransferDropped
        expr: |
          increase(skylark_mqtt_transfer_dropped_messages_total[10m]) > 0
          or skylark_mqtt_transfer_dropped_messages_total > 0
            and on (job, instance, node_id) skylark_uptime_seconds < 600
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.node_id }} has given up MQTT messages for another broker."
          runbook: docs/operate/alerts.md#skylarkmqtttransferdropped
