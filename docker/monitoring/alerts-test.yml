# promtool test rules alerts-test.yml: each alert fires for the first series, and not for the healthy ones beside them.
rule_files: [alerts.yml]
tests:
  - interval: 1m
    input_series:
      - { series: 'up{job="ottla", instance="b1"}', values: 0+0x30 }
      - { series: 'up{job="ottla", instance="b2"}', values: 1+0x30 }
    alert_rule_test:
      - { eval_time: 0m, alertname: OttlaBrokerDown }
      - eval_time: 25m
        alertname: OttlaBrokerDown
        exp_alerts:
          - exp_labels: { severity: critical, job: ottla, instance: b1 }
            exp_annotations:
              summary: "b1 is down or cannot be scraped."
              runbook: docs/operate/alerts.md#ottlabrokerdown
  - interval: 1m
    input_series:
      - { series: 'ottla_controller_active{job="ottla", instance="b1"}', values: 0+0x30 }
      - { series: 'ottla_controller_active{job="other", instance="b2"}', values: 1+0x30 }
    alert_rule_test:
      - { eval_time: 0m, alertname: OttlaNoController }
      - eval_time: 25m
        alertname: OttlaNoController
        exp_alerts:
          - exp_labels: { severity: critical, job: ottla }
            exp_annotations:
              summary: "The cluster has no active controller."
              runbook: docs/operate/alerts.md#ottlanocontroller
  - interval: 1m
    input_series:
      - { series: 'ottla_controller_offline_partitions{instance="b1"}', values: 2+0x30 }
      - { series: 'ottla_controller_offline_partitions{instance="b2"}', values: 0+0x30 }
    alert_rule_test:
      - { eval_time: 0m, alertname: OttlaOfflinePartitions }
      - eval_time: 25m
        alertname: OttlaOfflinePartitions
        exp_alerts:
          - exp_labels: { severity: critical, instance: b1 }
            exp_annotations:
              summary: "2 partitions have no leader."
              runbook: docs/operate/alerts.md#ottlaofflinepartitions
  - interval: 1m
    input_series:
      - { series: 'ottla_under_min_isr_partitions{instance="b1"}', values: 2+0x30 }
      - { series: 'ottla_under_min_isr_partitions{instance="b2"}', values: 0+0x30 }
    alert_rule_test:
      - { eval_time: 0m, alertname: OttlaUnderMinIsr }
      - eval_time: 25m
        alertname: OttlaUnderMinIsr
        exp_alerts:
          - exp_labels: { severity: critical, instance: b1 }
            exp_annotations:
              summary: "2 partitions led by b1 are below min.insync.replicas and reject writes with acks=all."
              runbook: docs/operate/alerts.md#ottlaunderminisr
  - interval: 1m
    input_series:
      - { series: 'ottla_under_replicated_partitions{instance="b1"}', values: 2+0x30 }
      - { series: 'ottla_under_replicated_partitions{instance="b2"}', values: 0+0x30 }
    alert_rule_test:
      - { eval_time: 0m, alertname: OttlaUnderReplicated }
      - eval_time: 25m
        alertname: OttlaUnderReplicated
        exp_alerts:
          - exp_labels: { severity: warning, instance: b1 }
            exp_annotations:
              summary: "2 partitions led by b1 have replicas that are not in sync."
              runbook: docs/operate/alerts.md#ottlaunderreplicated
  - interval: 1m
    input_series:
      - { series: 'ottla_offline_replicas{instance="b1"}', values: 2+0x30 }
      - { series: 'ottla_offline_witnesses{instance="b1"}', values: 0+0x30 }
      - { series: 'ottla_offline_replicas{instance="b2"}', values: 0+0x30 }
      - { series: 'ottla_offline_witnesses{instance="b2"}', values: 0+0x30 }
    alert_rule_test:
      - { eval_time: 0m, alertname: OttlaOfflineReplicas }
      - eval_time: 25m
        alertname: OttlaOfflineReplicas
        exp_alerts:
          - exp_labels: { severity: warning, instance: b1 }
            exp_annotations:
              summary: "2 replicas or witnesses on b1 are offline."
              runbook: docs/operate/alerts.md#ottlaofflinereplicas
  - interval: 1m
    input_series:
      - { series: 'ottla_log_directory_offline{instance="b1", directory="/d"}', values: 1+0x30 }
      - { series: 'ottla_log_directory_offline{instance="b1", directory="/e"}', values: 0+0x30 }
    alert_rule_test:
      - { eval_time: 0m, alertname: OttlaDiskFailed }
      - eval_time: 25m
        alertname: OttlaDiskFailed
        exp_alerts:
          - exp_labels: { severity: critical, instance: b1, directory: /d }
            exp_annotations:
              summary: "/d on b1 has failed, and its replicas are offline."
              runbook: docs/operate/alerts.md#ottladiskfailed
  - interval: 1m
    input_series:
      - { series: 'ottla_log_directory_stalled_seconds{instance="b1", directory="/d"}', values: 5+60x30 }
      - { series: 'ottla_log_directory_stalled_seconds{instance="b1", directory="/e"}', values: 0+0x30 }
    alert_rule_test:
      - { eval_time: 0m, alertname: OttlaDiskStalled }
      - eval_time: 25m
        alertname: OttlaDiskStalled
        exp_alerts:
          - exp_labels: { severity: critical, instance: b1, directory: /d }
            exp_annotations:
              summary: "Writes to /d on b1 do not return."
              runbook: docs/operate/alerts.md#ottladiskstalled
  - interval: 1m
    input_series:
      - { series: 'ottla_saved_logs{instance="b1"}', values: 2+0x30 }
      - { series: 'ottla_saved_logs{instance="b2"}', values: 0+0x30 }
    alert_rule_test:
      - { eval_time: 0m, alertname: OttlaRecordsTruncated }
      - eval_time: 25m
        alertname: OttlaRecordsTruncated
        exp_alerts:
          - exp_labels: { severity: warning, instance: b1 }
            exp_annotations:
              summary: "b1 has truncated committed records, and has saved a copy of them."
              runbook: docs/operate/alerts.md#ottlarecordstruncated
  - interval: 1m
    input_series:
      - { series: 'ottla_log_directory_full{instance="b1"}', values: 2+0x30 }
      - { series: 'ottla_log_directory_full{instance="b2"}', values: 0+0x30 }
    alert_rule_test:
      - { eval_time: 0m, alertname: OttlaDiskFull }
      - eval_time: 25m
        alertname: OttlaDiskFull
        exp_alerts:
          - exp_labels: { severity: critical, instance: b1 }
            exp_annotations:
              summary: "b1 has a full log directory and is rejecting writes."
              runbook: docs/operate/alerts.md#ottladiskfull
  - interval: 1m
    input_series:
      - { series: 'ottla_log_directory_usable_bytes{instance="b1", directory="/d"}', values: 290-1x30 }
      - { series: 'ottla_log_directory_size_bytes{instance="b1", directory="/d"}', values: 1000+0x30 }
      - { series: 'ottla_log_directory_usable_bytes{instance="b2", directory="/d"}', values: 200+0x30 }
      - { series: 'ottla_log_directory_size_bytes{instance="b2", directory="/d"}', values: 1000+0x30 }
    alert_rule_test:
      - { eval_time: 0m, alertname: OttlaDiskFilling }
      - eval_time: 25m
        alertname: OttlaDiskFilling
        exp_alerts:
          - exp_labels: { severity: warning, instance: b1, directory: /d }
            exp_annotations:
              summary: "/d on b1 will be full within six hours."
              runbook: docs/operate/alerts.md#ottladiskfilling
  - interval: 1m
    input_series:
      - { series: 'ottla_log_flush_seconds_bucket{instance="b1", le="0.1"}', values: 0+0x30 }
      - { series: 'ottla_log_flush_seconds_bucket{instance="b1", le="1"}', values: 0+60x30 }
      - { series: 'ottla_log_flush_seconds_bucket{instance="b1", le="+Inf"}', values: 0+60x30 }
      - { series: 'ottla_log_flush_seconds_bucket{instance="b2", le="0.1"}', values: 0+60x30 }
      - { series: 'ottla_log_flush_seconds_bucket{instance="b2", le="+Inf"}', values: 0+60x30 }
    alert_rule_test:
      - { eval_time: 0m, alertname: OttlaSlowDisk }
      - eval_time: 25m
        alertname: OttlaSlowDisk
        exp_alerts:
          - exp_labels: { severity: warning, instance: b1 }
            exp_annotations:
              summary: "Disk syncs (fsync) on b1 are slow."
              runbook: docs/operate/alerts.md#ottlaslowdisk
  - interval: 1m
    input_series:
      - { series: 'ottla_log_repaired_batches_total{instance="b1"}', values: 0+0x10 1x20 }
      - { series: 'ottla_log_repaired_batches_total{instance="b2"}', values: 5+0x30 }
    alert_rule_test:
      - eval_time: 25m
        alertname: OttlaCorruptionRepaired
        exp_alerts:
          - exp_labels: { severity: warning, instance: b1 }
            exp_annotations:
              summary: "The disk of b1 has returned corrupt data."
              runbook: docs/operate/alerts.md#ottlacorruptionrepaired
  - interval: 1m
    input_series:
      - { series: 'ottla_log_cleaner_failures_total{instance="b1"}', values: 0+0x10 1x20 }
      - { series: 'ottla_log_cleaner_failures_total{instance="b2"}', values: 5+0x30 }
    alert_rule_test:
      - eval_time: 25m
        alertname: OttlaCompactionFailing
        exp_alerts:
          - exp_labels: { severity: warning, instance: b1 }
            exp_annotations:
              summary: "Log compaction is failing on b1."
              runbook: docs/operate/alerts.md#ottlacompactionfailing
  - interval: 1m
    input_series:
      - { series: 'ottla_remote_copy_lag_bytes{instance="b1"}', values: 9+9x30 }
      - { series: 'ottla_remote_errors_total{instance="b1"}', values: 0+1x30 }
      - { series: 'ottla_remote_copied_bytes_total{instance="b1"}', values: 5+0x30 }
      - { series: 'ottla_remote_copy_lag_bytes{instance="b2"}', values: 9+0x30 }
      - { series: 'ottla_remote_errors_total{instance="b2"}', values: 0+1x30 }
      - { series: 'ottla_remote_copied_bytes_total{instance="b2"}', values: 5+9x30 }
      - { series: 'ottla_remote_overdue_partitions{instance="b3"}', values: 1+0x30 }
    alert_rule_test:
      - eval_time: 25m
        alertname: OttlaTieringStalled
        exp_alerts:
          - exp_labels: { severity: warning, instance: b1 }
            exp_annotations:
              summary: "b1 cannot copy segments to the object store."
              runbook: docs/operate/alerts.md#ottlatieringstalled
          - exp_labels: { severity: warning, instance: b3 }
            exp_annotations:
              summary: "b3 cannot copy segments to the object store."
              runbook: docs/operate/alerts.md#ottlatieringstalled
  - interval: 1m
    input_series:
      - { series: 'ottla_remote_backup_overdue{job="ottla", instance="b1"}', values: 1+0x30 }
      - { series: 'ottla_remote_backup_overdue{job="ottla", instance="b2"}', values: 1+0x30 }
      - { series: 'ottla_remote_backup_overdue{job="other", instance="b3"}', values: 0+0x30 }
    alert_rule_test:
      - { eval_time: 0m, alertname: OttlaBackupOverdue }
      - eval_time: 25m
        alertname: OttlaBackupOverdue
        exp_alerts:
          - exp_labels: { severity: warning, job: ottla }
            exp_annotations:
              summary: "The backups in the object store are overdue."
              runbook: docs/operate/alerts.md#ottlabackupoverdue
  - interval: 1m
    input_series:
      - { series: 'ottla_remote_backup_kept_partitions{job="ottla", instance="b1"}', values: 1+0x30 }
      - { series: 'ottla_remote_backup_kept_partitions{job="ottla", instance="b2"}', values: 0+0x30 }
      - { series: 'ottla_remote_backup_kept_partitions{job="other", instance="b3"}', values: 0+0x30 }
    alert_rule_test:
      - { eval_time: 0m, alertname: OttlaBackupKept }
      - eval_time: 25m
        alertname: OttlaBackupKept
        exp_alerts:
          - exp_labels: { severity: warning, job: ottla }
            exp_annotations:
              summary: "Some partitions may have lost records that an earlier backup in the object store contains."
              runbook: docs/operate/alerts.md#ottlabackupkept
  - interval: 1m
    input_series:
      - { series: 'ottla_remote_restoring_partitions{job="ottla", instance="b1"}', values: 2+0x19 0+0x20 }
      - { series: 'ottla_remote_restoring_partitions{job="ottla", instance="b2"}', values: 0+0x19 1+0x20 }
      - { series: 'ottla_remote_restoring_partitions{job="other", instance="b3"}', values: 4+0x19 0+0x20 }
    alert_rule_test:
      - { eval_time: 25m, alertname: OttlaRestoreUnfinished }
      - eval_time: 35m
        alertname: OttlaRestoreUnfinished
        exp_alerts:
          - exp_labels: { severity: warning, job: ottla }
            exp_annotations:
              summary: "Some partitions have been waiting for their restore from the object store for 30 minutes."
              runbook: docs/operate/alerts.md#ottlarestoreunfinished
  - interval: 1m
    input_series:
      - { series: 'ottla_group_lag_seconds{group="g", topic="t", partition="0"}', values: 900+0x19 stale 900+0x9 }
      - { series: 'ottla_group_lag_seconds{group="h", topic="t", partition="0"}', values: 5+0x30 }
    alert_rule_test:
      - { eval_time: 0m, alertname: OttlaGroupLagging }
      - eval_time: 25m
        alertname: OttlaGroupLagging
        exp_alerts:
          - exp_labels: { severity: warning, group: g, topic: t }
            exp_annotations:
              summary: "Group g is more than ten minutes behind on topic t."
              runbook: docs/operate/alerts.md#ottlagrouplagging
  - interval: 1m
    input_series:
      - { series: 'ottla_group_expired_records{group="g", topic="t"}', values: _x5 100+0x5 }
      - { series: 'ottla_move_stalled_partitions{instance="a"}', values: 1+0x30 }
      - { series: 'ottla_move_stalled_partitions{instance="b"}', values: 1+0x5 0+0x24 }
    alert_rule_test:
      - { eval_time: 0m, alertname: OttlaGroupRecordsExpired }
      - eval_time: 6m
        alertname: OttlaGroupRecordsExpired
        exp_alerts:
          - exp_labels: { severity: critical, group: g, topic: t }
            exp_annotations:
              summary: "Records of topic t were deleted before group g had committed them."
              runbook: docs/operate/alerts.md#ottlagrouprecordsexpired
      - eval_time: 25m
        alertname: OttlaMoveStalled
        exp_alerts:
          - exp_labels: { severity: warning, instance: a }
            exp_annotations:
              summary: "New replicas are not gaining on their leaders on a."
              runbook: docs/operate/alerts.md#ottlamovestalled
  - interval: 1m
    input_series:
      - { series: 'ottla_job_partitions{job_name="a", state="waiting"}', values: 1+0x30 }
      - { series: 'ottla_job_partitions{job_name="c", state="running"}', values: 1+0x30 }
      - { series: 'ottla_job_late_seconds{job_name="b"}', values: 0+60x30 }
      - { series: 'ottla_job_late_seconds{job_name="c"}', values: 1+0x30 }
    alert_rule_test:
      - { eval_time: 0m, alertname: OttlaJobStalled }
      - eval_time: 25m
        alertname: OttlaJobStalled
        exp_alerts:
          - exp_labels: { severity: warning, job_name: a }
            exp_annotations:
              summary: "Job a is not delivering its records."
              runbook: docs/operate/alerts.md#ottlajobstalled
          - exp_labels: { severity: warning, job_name: b }
            exp_annotations:
              summary: "Job b is not delivering its records."
              runbook: docs/operate/alerts.md#ottlajobstalled
  - interval: 1m
    input_series:
      - { series: 'ottla_job_missed{job_name="a"}', values: 0 1 }
      - { series: 'ottla_job_missed{job_name="b"}', values: 0 0 }
      - { series: 'ottla_hold_rejecting{topic="dlq.a"}', values: _ 1 }
    alert_rule_test:
      - { eval_time: 0m, alertname: OttlaJobMissedRecords }
      - { eval_time: 0m, alertname: OttlaHoldRejectsRecords }
      - eval_time: 1m
        alertname: OttlaJobMissedRecords
        exp_alerts:
          - exp_labels: { severity: critical, job_name: a }
            exp_annotations:
              summary: "Job a has stopped, because retention or compaction could not wait for it any longer."
              runbook: docs/operate/alerts.md#ottlajobmissedrecords
      - eval_time: 1m
        alertname: OttlaHoldRejectsRecords
        exp_alerts:
          - exp_labels: { severity: critical, topic: dlq.a }
            exp_annotations:
              summary: "Topic dlq.a rejects records, because its delayed records or dead letters take too much space."
              runbook: docs/operate/alerts.md#ottlaholdrejectsrecords
  - interval: 1m
    input_series:
      - { series: 'ottla_function_records_total{instance="a", outcome="expired"}', values: 0+0x10 5+0x20 }
      - { series: 'ottla_push_records_total{instance="a", outcome="dead_letter"}', values: 0+0x10 1+0x20 }
      - { series: 'ottla_push_records_total{instance="a", outcome="expired"}', values: 0+0x10 1+0x20 }
      - { series: 'ottla_capture_missed_offsets_total{instance="a"}', values: 0+0x10 1+0x20 }
    alert_rule_test:
      - { eval_time: 5m, alertname: OttlaFunctionMissedRecords }
      - { eval_time: 5m, alertname: OttlaCaptureMissedRecords }
      - eval_time: 15m
        alertname: OttlaCaptureMissedRecords
        exp_alerts:
          - exp_labels: { severity: warning, instance: a }
            exp_annotations:
              summary: "Records were deleted before a capture on a had read them."
              runbook: docs/operate/alerts.md#ottlacapturemissedrecords
      - { eval_time: 5m, alertname: OttlaPushMissedRecords }
      - eval_time: 15m
        alertname: OttlaPushMissedRecords
        exp_alerts:
          - exp_labels: { severity: warning, instance: a, outcome: expired }
            exp_annotations:
              summary: "Records on a were deleted before a push subscription had delivered them."
              runbook: docs/operate/alerts.md#ottlapushmissedrecords
      - { eval_time: 5m, alertname: OttlaJobDeadLetters }
      - eval_time: 15m
        alertname: OttlaFunctionMissedRecords
        exp_alerts:
          - exp_labels: { severity: warning, instance: a, outcome: expired }
            exp_annotations:
              summary: "Records on a were deleted before a function had read them."
              runbook: docs/operate/alerts.md#ottlafunctionmissedrecords
      - eval_time: 15m
        alertname: OttlaJobDeadLetters
        exp_alerts:
          - exp_labels: { severity: warning }
            exp_annotations:
              summary: "A job has written dead letters."
              runbook: docs/operate/alerts.md#ottlajobdeadletters
  - interval: 1m
    input_series:
      - { series: 'ottla_link_partitions{link="a", state="waiting"}', values: 1+0x30 }
      - { series: 'ottla_link_partitions{link="b", state="following"}', values: 1+0x30 }
      - { series: 'ottla_link_lag_seconds{link="b"}', values: 1+0x30 }
    alert_rule_test:
      - { eval_time: 0m, alertname: OttlaLinkBehind }
      - eval_time: 25m
        alertname: OttlaLinkBehind
        exp_alerts:
          - exp_labels: { severity: warning, link: a }
            exp_annotations:
              summary: "Link a is not keeping up with its source."
              runbook: docs/operate/alerts.md#ottlalinkbehind
  - interval: 1m
    input_series:
      - { series: 'ottla_link_partitions{link="a", state="paused"}', values: 1+0x40 }
      - { series: 'ottla_link_partitions{link="b", state="paused"}', values: 0+0x40 }
    alert_rule_test:
      - { eval_time: 25m, alertname: OttlaLinkPaused }
      - eval_time: 35m
        alertname: OttlaLinkPaused
        exp_alerts:
          - exp_labels: { severity: warning, link: a }
            exp_annotations:
              summary: "Link a has been paused for 30 minutes."
              runbook: docs/operate/alerts.md#ottlalinkpaused
  - interval: 1m
    input_series:
      - { series: 'ottla_link_offsets_age_seconds{link="a"}', values: 0+60x30 }
      - { series: 'ottla_link_offsets_age_seconds{link="b"}', values: 4+0x30 }
    alert_rule_test:
      - { eval_time: 5m, alertname: OttlaLinkOffsetsOld }
      - eval_time: 10m
        alertname: OttlaLinkOffsetsOld
        exp_alerts:
          - exp_labels: { severity: warning, link: a }
            exp_annotations:
              summary: "Link a has not copied the offsets of groups for five minutes."
              runbook: docs/operate/alerts.md#ottlalinkoffsetsold
  - interval: 1m
    input_series:
      - { series: 'ottla_tenant_used{instance="b1", tenant="acme", limit="storage"}', values: 70+1x30 }
      - { series: 'ottla_tenant_limit{instance="b1", tenant="acme", limit="storage"}', values: 100+0x30 }
      - { series: 'ottla_tenant_used{instance="b1", tenant="globex", limit="storage"}', values: 70+1x30 }
    alert_rule_test:
      - { eval_time: 9m, alertname: OttlaTenantStorageFilling }
      - eval_time: 25m
        alertname: OttlaTenantStorageFilling
        exp_alerts:
          - exp_labels: { severity: warning, tenant: acme }
            exp_annotations:
              summary: "Tenant acme uses at least 80% of its storage limit."
              runbook: docs/operate/alerts.md#ottlatenantstoragefilling
  - interval: 1m
    input_series:
      - { series: 'ottla_tls_certificate_expiry_timestamp_seconds{instance="b1", listener="SSL"}', values: 86400+0x30 }
      - { series: 'ottla_tls_certificate_expiry_timestamp_seconds{instance="b2", listener="SSL"}', values: 8640000+0x30 }
    alert_rule_test:
      - eval_time: 25m
        alertname: OttlaCertificateExpiring
        exp_alerts:
          - exp_labels: { severity: warning, instance: b1, listener: SSL }
            exp_annotations:
              summary: "The TLS certificate of listener SSL on b1 expires within two weeks."
              runbook: docs/operate/alerts.md#ottlacertificateexpiring
  - interval: 1m
    input_series:
      - { series: 'ottla_oauth_signing_keys{instance="b1", listener="OAUTH"}', values: 0+0x30 }
      - { series: 'ottla_oauth_signing_keys{instance="b2", listener="OAUTH"}', values: 0 2+0x30 }
    alert_rule_test:
      - { eval_time: 0m, alertname: OttlaNoSigningKeys }
      - eval_time: 25m
        alertname: OttlaNoSigningKeys
        exp_alerts:
          - exp_labels: { severity: critical, instance: b1, listener: OAUTH }
            exp_annotations:
              summary: "Listener OAUTH on b1 has no OAuth signing keys, so it accepts no access token."
              runbook: docs/operate/alerts.md#ottlanosigningkeys
  - interval: 1m
    input_series:
      - { series: 'process_open_fds{job="ottla", instance="b1"}', values: 900+0x30 }
      - { series: 'process_max_fds{job="ottla", instance="b1"}', values: 1000+0x30 }
      - { series: 'process_open_fds{job="ottla", instance="b2"}', values: 100+0x30 }
      - { series: 'process_max_fds{job="ottla", instance="b2"}', values: 1000+0x30 }
    alert_rule_test:
      - { eval_time: 0m, alertname: OttlaFileDescriptors }
      - eval_time: 25m
        alertname: OttlaFileDescriptors
        exp_alerts:
          - exp_labels: { severity: warning, job: ottla, instance: b1 }
            exp_annotations:
              summary: "b1 is running out of file descriptors."
              runbook: docs/operate/alerts.md#ottlafiledescriptors
