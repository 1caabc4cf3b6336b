# Alerts for Prometheus; the scrape job has to be named ottla. Each runbook says what to do.
groups:
  - name: ottla
    rules:
      - alert: OttlaBrokerDown
        expr: up{job="ottla"} == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} is down or cannot be scraped."
          runbook: docs/operate/alerts.md#ottlabrokerdown
      - alert: OttlaNoController
        expr: sum by (job) (ottla_controller_active) == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "The cluster has no active controller."
          runbook: docs/operate/alerts.md#ottlanocontroller
      - alert: OttlaOfflinePartitions
        expr: ottla_controller_offline_partitions > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $value }} partitions have no leader."
          runbook: docs/operate/alerts.md#ottlaofflinepartitions
      - alert: OttlaUnderMinIsr
        expr: ottla_under_min_isr_partitions > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $value }} partitions led by {{ $labels.instance }} are below min.insync.replicas and reject writes with acks=all."
          runbook: docs/operate/alerts.md#ottlaunderminisr
      - alert: OttlaUnderReplicated
        expr: ottla_under_replicated_partitions > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} partitions led by {{ $labels.instance }} have replicas that are not in sync."
          runbook: docs/operate/alerts.md#ottlaunderreplicated
      - alert: OttlaOfflineReplicas
        expr: ottla_offline_replicas + ottla_offline_witnesses > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} replicas or witnesses on {{ $labels.instance }} are offline."
          runbook: docs/operate/alerts.md#ottlaofflinereplicas
      - alert: OttlaDiskFailed
        expr: ottla_log_directory_offline > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.directory }} on {{ $labels.instance }} has failed, and its replicas are offline."
          runbook: docs/operate/alerts.md#ottladiskfailed
      - alert: OttlaDiskStalled
        expr: ottla_log_directory_stalled_seconds > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "Writes to {{ $labels.directory }} on {{ $labels.instance }} do not return."
          runbook: docs/operate/alerts.md#ottladiskstalled
      - alert: OttlaRecordsTruncated
        expr: ottla_saved_logs > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has truncated committed records, and has saved a copy of them."
          runbook: docs/operate/alerts.md#ottlarecordstruncated
      - alert: OttlaDiskFull
        expr: ottla_log_directory_full > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} has a full log directory and is rejecting writes."
          runbook: docs/operate/alerts.md#ottladiskfull
      - alert: OttlaDiskFilling
        expr: predict_linear(ottla_log_directory_usable_bytes[1h], 6 * 3600) < 0 and ottla_log_directory_usable_bytes / ottla_log_directory_size_bytes < 0.3
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.directory }} on {{ $labels.instance }} will be full within six hours."
          runbook: docs/operate/alerts.md#ottladiskfilling
      - alert: OttlaSlowDisk
        expr: histogram_quantile(0.99, rate(ottla_log_flush_seconds_bucket[5m])) > 0.25
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "Disk syncs (fsync) on {{ $labels.instance }} are slow."
          runbook: docs/operate/alerts.md#ottlaslowdisk
      - alert: OttlaCorruptionRepaired
        expr: increase(ottla_log_repaired_batches_total[1h]) > 0
        labels: { severity: warning }
        annotations:
          summary: "The disk of {{ $labels.instance }} has returned corrupt data."
          runbook: docs/operate/alerts.md#ottlacorruptionrepaired
      - alert: OttlaCompactionFailing
        expr: increase(ottla_log_cleaner_failures_total[1h]) > 0
        labels: { severity: warning }
        annotations:
          summary: "Log compaction is failing on {{ $labels.instance }}."
          runbook: docs/operate/alerts.md#ottlacompactionfailing
      - alert: OttlaTieringStalled
        expr: ottla_remote_store_unusable > 0 or ottla_remote_overdue_partitions > 0 or (ottla_remote_copy_lag_bytes > 0 and increase(ottla_remote_errors_total[5m]) > 0 and increase(ottla_remote_copied_bytes_total[5m]) == 0)
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} cannot copy segments to the object store."
          runbook: docs/operate/alerts.md#ottlatieringstalled
      - alert: OttlaBackupOverdue
        expr: max by (job) (ottla_remote_backup_overdue) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The backups in the object store are overdue."
          runbook: docs/operate/alerts.md#ottlabackupoverdue
      - alert: OttlaBackupKept
        expr: sum by (job) (ottla_remote_backup_kept_partitions) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Some partitions may have lost records that an earlier backup in the object store contains."
          runbook: docs/operate/alerts.md#ottlabackupkept
      - alert: OttlaRestoreUnfinished
        expr: sum by (job) (ottla_remote_restoring_partitions) > 0
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: "Some partitions have been waiting for their restore from the object store for 30 minutes."
          runbook: docs/operate/alerts.md#ottlarestoreunfinished
      - alert: OttlaGroupLagging
        expr: max by (job, group, topic) (max_over_time(ottla_group_lag_seconds[2m])) > 600
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "Group {{ $labels.group }} is more than ten minutes behind on topic {{ $labels.topic }}."
          runbook: docs/operate/alerts.md#ottlagrouplagging
      - alert: OttlaGroupRecordsExpired
        expr: max by (job, group, topic) (max_over_time(ottla_group_expired_records[2m])) > 0
        labels: { severity: critical }
        annotations:
          summary: "Records of topic {{ $labels.topic }} were deleted before group {{ $labels.group }} had committed them."
          runbook: docs/operate/alerts.md#ottlagrouprecordsexpired
      - alert: OttlaMoveStalled
        expr: ottla_move_stalled_partitions > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "New replicas are not gaining on their leaders on {{ $labels.instance }}."
          runbook: docs/operate/alerts.md#ottlamovestalled
      - alert: OttlaJobStalled
        expr: max by (job, job_name) (ottla_job_partitions{state="waiting"}) > 0 or max by (job, job_name) (ottla_job_late_seconds) > 60
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "Job {{ $labels.job_name }} is not delivering its records."
          runbook: docs/operate/alerts.md#ottlajobstalled
      - alert: OttlaJobMissedRecords
        expr: max by (job, job_name) (ottla_job_missed) > 0
        labels: { severity: critical }
        annotations:
          summary: "Job {{ $labels.job_name }} has stopped, because retention or compaction could not wait for it any longer."
          runbook: docs/operate/alerts.md#ottlajobmissedrecords
      - alert: OttlaHoldRejectsRecords
        expr: max by (job, topic) (ottla_hold_rejecting) > 0
        labels: { severity: critical }
        annotations:
          summary: "Topic {{ $labels.topic }} rejects records, because its delayed records or dead letters take too much space."
          runbook: docs/operate/alerts.md#ottlaholdrejectsrecords
      - alert: OttlaFunctionMissedRecords
        expr: increase(ottla_function_records_total{outcome="expired"}[15m]) > 0
        labels: { severity: warning }
        annotations:
          summary: "Records on {{ $labels.instance }} were deleted before a function had read them."
          runbook: docs/operate/alerts.md#ottlafunctionmissedrecords
      - alert: OttlaPushMissedRecords
        expr: increase(ottla_push_records_total{outcome="expired"}[15m]) > 0
        labels: { severity: warning }
        annotations:
          summary: "Records on {{ $labels.instance }} were deleted before a push subscription had delivered them."
          runbook: docs/operate/alerts.md#ottlapushmissedrecords
      - alert: OttlaCaptureMissedRecords
        expr: increase(ottla_capture_missed_offsets_total[15m]) > 0
        labels: { severity: warning }
        annotations:
          summary: "Records were deleted before a capture on {{ $labels.instance }} had read them."
          runbook: docs/operate/alerts.md#ottlacapturemissedrecords
      - alert: OttlaJobDeadLetters
        expr: >-
          sum by (job) (increase(ottla_function_records_total{outcome="dead_letter"}[15m])) > 0
          or sum by (job) (increase(ottla_push_records_total{outcome="dead_letter"}[15m])) > 0
          or sum by (job) (increase(ottla_push_requests_total{outcome="rejected"}[15m])) > 0
          or sum by (job) (increase(ottla_job_records_total{outcome="dead_letter"}[15m])) > 0
        labels: { severity: warning }
        annotations:
          summary: "A job has written dead letters."
          runbook: docs/operate/alerts.md#ottlajobdeadletters
      - alert: OttlaLinkBehind
        expr: >-
          max by (job, link) (ottla_link_partitions{state=~"waiting|stopped"}) > 0
          or max by (job, link) (ottla_link_lag_seconds) > 60 or max by (job, link) (ottla_link_problems) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Link {{ $labels.link }} is not keeping up with its source."
          runbook: docs/operate/alerts.md#ottlalinkbehind
      - alert: OttlaLinkPaused
        expr: max by (job, link) (ottla_link_partitions{state="paused"}) > 0
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: "Link {{ $labels.link }} has been paused for 30 minutes."
          runbook: docs/operate/alerts.md#ottlalinkpaused
      - alert: OttlaLinkOffsetsOld
        expr: max by (job, link) (ottla_link_offsets_age_seconds) > 300
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "Link {{ $labels.link }} has not copied the offsets of groups for five minutes."
          runbook: docs/operate/alerts.md#ottlalinkoffsetsold
      - alert: OttlaTenantStorageFilling
        expr: >-
          max by (job, tenant) (ottla_tenant_used{limit="storage"})
          >= 0.8 * max by (job, tenant) (ottla_tenant_limit{limit="storage"})
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Tenant {{ $labels.tenant }} uses at least 80% of its storage limit."
          runbook: docs/operate/alerts.md#ottlatenantstoragefilling
      - alert: OttlaCertificateExpiring
        expr: ottla_tls_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        labels: { severity: warning }
        annotations:
          summary: "The TLS certificate of listener {{ $labels.listener }} on {{ $labels.instance }} expires within two weeks."
          runbook: docs/operate/alerts.md#ottlacertificateexpiring
      - alert: OttlaNoSigningKeys
        expr: ottla_oauth_signing_keys == 0
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "Listener {{ $labels.listener }} on {{ $labels.instance }} has no OAuth signing keys, so it accepts no access token."
          runbook: docs/operate/alerts.md#ottlanosigningkeys
      - alert: OttlaFileDescriptors
        expr: process_open_fds{job="ottla"} / process_max_fds > 0.8
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} is running out of file descriptors."
          runbook: docs/operate/alerts.md#ottlafiledescriptors
