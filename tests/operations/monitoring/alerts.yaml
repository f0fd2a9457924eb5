# Tests of the alerts: `promtool test rules alerts.yaml`. The series are one minute apart.
rule_files: [../../../deploy/monitoring/rules.yaml]
evaluation_interval: 1m

tests:
  - name: nothing fires in a healthy cluster
    interval: 1m
    input_series:
      - {series: 'up{job="apiserver", instance="a"}', values: 1x30}
      - {series: 'kubernetes_healthcheck{job="apiserver-health", instance="a", name="etcd", type="readyz"}', values: 1x30}
      - {series: 'apiserver_request_total{job="apiserver", instance="a", verb="GET", code="200"}', values: 0+1000x30}
      - {series: 'apiserver_request_total{job="apiserver", instance="a", verb="GET", code="500"}', values: 0+5x30}
      - {series: 'apiserver_request_sli_duration_seconds_bucket{job="apiserver", verb="GET", le="0.1"}', values: 0+60x30}
      - {series: 'apiserver_request_sli_duration_seconds_bucket{job="apiserver", verb="GET", le="+Inf"}', values: 0+60x30}
      # Large lists and old watches take long.
      - {series: 'apiserver_request_sli_duration_seconds_bucket{job="apiserver", verb="LIST", le="1"}', values: 0x30}
      - {series: 'apiserver_request_sli_duration_seconds_bucket{job="apiserver", verb="LIST", le="20"}', values: 0+60x30}
      - {series: 'apiserver_request_sli_duration_seconds_bucket{job="apiserver", verb="LIST", le="+Inf"}', values: 0+60x30}
      - {series: 'apiserver_request_sli_duration_seconds_bucket{job="apiserver", verb="WATCH", le="60"}', values: 0x30}
      - {series: 'apiserver_request_sli_duration_seconds_bucket{job="apiserver", verb="WATCH", le="+Inf"}', values: 0+60x30}
      - {series: 'apiserver_request_duration_seconds_bucket{job="apiserver", instance="a", verb="LIST", le="5"}', values: 0x30}
      - {series: 'apiserver_request_duration_seconds_bucket{job="apiserver", instance="a", verb="LIST", le="10"}', values: 0+60x30}
      - {series: 'apiserver_request_duration_seconds_bucket{job="apiserver", instance="a", verb="LIST", le="+Inf"}', values: 0+60x30}
      - {series: 'apiserver_request_terminations_total{job="apiserver", instance="a", code="504"}', values: 0+1x30}
      - {series: 'pintle_watch_latency_seconds_bucket{job="apiserver", from="commit", le="0.1"}', values: 0+60x30}
      - {series: 'pintle_watch_latency_seconds_bucket{job="apiserver", from="commit", le="+Inf"}', values: 0+60x30}
      - {series: 'apiserver_client_certificate_expiration_seconds_bucket{job="apiserver", le="86400"}', values: 0x30}
      - {series: 'apiserver_client_certificate_expiration_seconds_bucket{job="apiserver", le="604800"}', values: 0+60x30}
      - {series: 'apiserver_client_certificate_expiration_seconds_bucket{job="apiserver", le="+Inf"}', values: 0+60x30}
      - {series: 'pintle_crl_reload_failed{job="etcd", instance="m"}', values: 0x30}
      - {series: 'pintle_crl_number{job="apiserver", instance="a"}', values: 3x30}
      - {series: 'pintle_crl_number{job="apiserver", instance="b"}', values: 3x30}
      - {series: 'pintle_access_setting_info{job="apiserver", instance="a", flag="token-auth-file", digest="unset"}', values: 1x30}
      - {series: 'pintle_access_setting_info{job="apiserver", instance="b", flag="token-auth-file", digest="unset"}', values: 1x30}
      - {series: 'pintle_access_setting_info{job="apiserver", instance="b", flag="client-ca-file", digest="0a1b2c3d"}', values: 1x30}
      - {series: 'apiserver_encryption_config_controller_last_config_info{job="apiserver", instance="a", hash="1"}', values: 1x30}
      - {series: 'apiserver_encryption_config_controller_last_config_info{job="apiserver", instance="b", hash="1"}', values: 1x30}
      - {series: 'pintle_crl_next_update_timestamp_seconds{job="apiserver", instance="a"}', values: 86400x30}
      - {series: 'pintle_certificate_expiration_timestamp_seconds{job="etcd", instance="a"}', values: 2678400x30}
      - {series: 'up{job="etcd", instance="m"}', values: 1x30}
      - {series: 'etcd_server_has_leader{job="etcd", instance="m"}', values: 1x30}
      # An upgrade changes the leader once or twice.
      - {series: 'etcd_server_leader_changes_seen_total{job="etcd", instance="m"}', values: 1x10 3x20}
      - {series: 'pintle_storage_disk_full{job="etcd", instance="m"}', values: 0x30}
      - {series: 'pintle_storage_disk_stalled{job="etcd", instance="m"}', values: 0x30}
      - {series: 'etcd_mvcc_db_total_size_in_use_in_bytes{job="etcd", instance="m"}', values: 70x30}
      - {series: 'etcd_server_quota_backend_bytes{job="etcd", instance="m"}', values: 100x30}
      - {series: 'etcd_disk_wal_fsync_duration_seconds_bucket{job="etcd", instance="m", le="0.01"}', values: 0+60x30}
      - {series: 'etcd_disk_wal_fsync_duration_seconds_bucket{job="etcd", instance="m", le="+Inf"}', values: 0+60x30}
      - {series: 'etcd_server_proposals_failed_total{job="etcd", instance="m"}', values: 1x30}
      - {series: 'pintle_storage_corrupt{job="etcd", instance="m", member="1"}', values: 0x30}
      - {series: 'pintle_storage_disks_set_aside_total{job="etcd", instance="m"}', values: 0x30}
      - {series: 'pintle_storage_last_repair_timestamp_seconds{job="etcd", instance="m"}', values: -90000x30}
      - {series: 'pintle_storage_in_doubt{job="etcd", instance="m"}', values: 0x20 1x3 0x5}
      # A single burst is over, and clients may give up.
      - {series: 'apiserver_flowcontrol_rejected_requests_total{job="apiserver", flow_schema="service-accounts", reason="queue-full"}', values: 0x20 500x10}
      - {series: 'apiserver_flowcontrol_rejected_requests_total{job="apiserver", flow_schema="service-accounts", reason="cancelled"}', values: 0+60x30}
      - {series: 'apiserver_flowcontrol_request_wait_duration_seconds_bucket{job="apiserver", priority_level="workload-low", le="0.1"}', values: 0+60x30}
      - {series: 'apiserver_flowcontrol_request_wait_duration_seconds_bucket{job="apiserver", priority_level="workload-low", le="+Inf"}', values: 0+60x30}
      - {series: 'apiserver_admission_webhook_admission_duration_seconds_bucket{job="apiserver", name="w", le="0.5"}', values: 0+60x30}
      - {series: 'apiserver_admission_webhook_admission_duration_seconds_bucket{job="apiserver", name="w", le="+Inf"}', values: 0+60x30}
      - {series: 'pintle_memory_rejected_requests_total{job="apiserver", instance="a"}', values: 0x20 500x10}
      - {series: 'pintle_memory_closed_connections_total{job="apiserver", instance="a"}', values: 0x30}
      - {series: 'pintle_memory_limit_bytes{job="apiserver", instance="a"}', values: 100x30}
      - {series: 'process_resident_memory_bytes{job="apiserver", instance="a"}', values: 80x30}
      # A key is being rotated: a decryption may try several providers.
      - {series: 'pintle_encryption_stored_values{job="apiserver", instance="a", resource="secrets", state="stale"}', values: 5x30}
      - {series: 'apiserver_storage_transformation_operations_total{job="apiserver", transformation_type="to_storage", status="OK"}', values: 0+60x30}
      - {series: 'apiserver_storage_transformation_operations_total{job="apiserver", transformation_type="from_storage", status="unknown-non-grpc"}', values: 0+60x30}
      - {series: 'apiserver_encryption_config_controller_automatic_reloads_total{job="apiserver", instance="a", status="failure"}', values: 3x30}
      - {series: 'pintle_memory_rejected_requests_total{job="etcd", instance="m"}', values: 0x30}
      - {series: 'pintle_memory_closed_connections_total{job="etcd", instance="m"}', values: 0x30}
      - {series: 'pintle_memory_limit_bytes{job="etcd", instance="m"}', values: 100x30}
      - {series: 'process_resident_memory_bytes{job="etcd", instance="m"}', values: 80x30}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 30m, exp_samples: []}

  - name: each alert fires when its fault lasts
    interval: 1m
    input_series:
      - {series: 'up{job="apiserver", instance="a"}', values: 0x30}
      - {series: 'kubernetes_healthcheck{job="apiserver-health", instance="a", name="etcd", type="readyz"}', values: 0x30}
      - {series: 'apiserver_request_total{job="apiserver", instance="a", verb="GET", code="200"}', values: 0+1000x30}
      - {series: 'apiserver_request_total{job="apiserver", instance="a", verb="GET", code="500"}', values: 0+20x30}
      - {series: 'apiserver_request_sli_duration_seconds_bucket{job="apiserver", verb="GET", le="1"}', values: 0x30}
      - {series: 'apiserver_request_sli_duration_seconds_bucket{job="apiserver", verb="GET", le="2"}', values: 0+60x30}
      - {series: 'apiserver_request_sli_duration_seconds_bucket{job="apiserver", verb="GET", le="+Inf"}', values: 0+60x30}
      - {series: 'apiserver_request_duration_seconds_bucket{job="apiserver", instance="a", verb="PUT", le="5"}', values: 0x30}
      - {series: 'apiserver_request_duration_seconds_bucket{job="apiserver", instance="a", verb="PUT", le="10"}', values: 0+60x30}
      - {series: 'apiserver_request_duration_seconds_bucket{job="apiserver", instance="a", verb="PUT", le="+Inf"}', values: 0+60x30}
      - {series: 'apiserver_request_terminations_total{job="apiserver", instance="a", code="504"}', values: 0+60x30}
      - {series: 'pintle_watch_latency_seconds_bucket{job="apiserver", from="commit", le="1"}', values: 0x30}
      - {series: 'pintle_watch_latency_seconds_bucket{job="apiserver", from="commit", le="5"}', values: 0+60x30}
      - {series: 'pintle_watch_latency_seconds_bucket{job="apiserver", from="commit", le="+Inf"}', values: 0+60x30}
      - {series: 'apiserver_client_certificate_expiration_seconds_bucket{job="apiserver", le="3600"}', values: 0+60x30}
      - {series: 'apiserver_client_certificate_expiration_seconds_bucket{job="apiserver", le="+Inf"}', values: 0+600x30}
      - {series: 'pintle_crl_reload_failed{job="etcd", instance="m"}', values: 1x30}
      - {series: 'pintle_crl_number{job="apiserver", instance="a"}', values: 3x30}
      - {series: 'pintle_crl_number{job="apiserver", instance="b"}', values: 2x30}
      - {series: 'pintle_access_setting_info{job="apiserver", instance="a", flag="token-auth-file", digest="unset"}', values: 1x30}
      - {series: 'pintle_access_setting_info{job="apiserver", instance="b", flag="token-auth-file", digest="5e6f7a8b"}', values: 1x30}
      - {series: 'pintle_access_setting_info{job="apiserver", instance="b", flag="client-ca-file", digest="0a1b2c3d"}', values: 1x30}
      - {series: 'apiserver_encryption_config_controller_last_config_info{job="apiserver", instance="a", hash="1"}', values: 1x30}
      - {series: 'apiserver_encryption_config_controller_last_config_info{job="apiserver", instance="b", hash="2"}', values: 1x30}
      - {series: 'pintle_crl_next_update_timestamp_seconds{job="apiserver", instance="a"}', values: 60x30}
      - {series: 'pintle_certificate_expiration_timestamp_seconds{job="etcd", instance="a"}', values: 2505600x30}
      - {series: 'up{job="etcd", instance="m"}', values: 0x30}
      - {series: 'etcd_server_has_leader{job="etcd", instance="m"}', values: 0x30}
      - {series: 'etcd_server_leader_changes_seen_total{job="etcd", instance="m"}', values: 0+1x30}
      - {series: 'pintle_storage_disk_full{job="etcd", instance="m"}', values: 1x30}
      - {series: 'pintle_storage_disk_stalled{job="etcd", instance="m"}', values: 1x30}
      - {series: 'etcd_mvcc_db_total_size_in_use_in_bytes{job="etcd", instance="m"}', values: 90x30}
      - {series: 'etcd_server_quota_backend_bytes{job="etcd", instance="m"}', values: 100x30}
      - {series: 'etcd_disk_wal_fsync_duration_seconds_bucket{job="etcd", instance="m", le="0.1"}', values: 0x30}
      - {series: 'etcd_disk_wal_fsync_duration_seconds_bucket{job="etcd", instance="m", le="1"}', values: 0+60x30}
      - {series: 'etcd_disk_wal_fsync_duration_seconds_bucket{job="etcd", instance="m", le="+Inf"}', values: 0+60x30}
      - {series: 'etcd_network_peer_round_trip_time_seconds_bucket{job="etcd", instance="m", To="2", le="0.1"}', values: 0x30}
      - {series: 'etcd_network_peer_round_trip_time_seconds_bucket{job="etcd", instance="m", To="2", le="1"}', values: 0+60x30}
      - {series: 'etcd_network_peer_round_trip_time_seconds_bucket{job="etcd", instance="m", To="2", le="+Inf"}', values: 0+60x30}
      - {series: 'etcd_server_proposals_failed_total{job="etcd", instance="m"}', values: 0+60x30}
      - {series: 'pintle_storage_corrupt{job="etcd", instance="m", member="1"}', values: 1x30}
      - {series: 'pintle_storage_disks_set_aside_total{job="etcd", instance="m"}', values: 0+1x30}
      - {series: 'pintle_storage_last_repair_timestamp_seconds{job="etcd", instance="m"}', values: 0+60x30}
      - {series: 'pintle_storage_in_doubt{job="etcd", instance="m"}', values: 1x30}
      - {series: 'apiserver_flowcontrol_rejected_requests_total{job="apiserver", flow_schema="service-accounts", reason="queue-full"}', values: 0+60x30}
      - {series: 'apiserver_flowcontrol_request_wait_duration_seconds_bucket{job="apiserver", priority_level="workload-low", le="1"}', values: 0x30}
      - {series: 'apiserver_flowcontrol_request_wait_duration_seconds_bucket{job="apiserver", priority_level="workload-low", le="5"}', values: 0+60x30}
      - {series: 'apiserver_flowcontrol_request_wait_duration_seconds_bucket{job="apiserver", priority_level="workload-low", le="+Inf"}', values: 0+60x30}
      - {series: 'apiserver_admission_webhook_admission_duration_seconds_bucket{job="apiserver", name="w", le="1"}', values: 0x30}
      - {series: 'apiserver_admission_webhook_admission_duration_seconds_bucket{job="apiserver", name="w", le="2.5"}', values: 0+60x30}
      - {series: 'apiserver_admission_webhook_admission_duration_seconds_bucket{job="apiserver", name="w", le="+Inf"}', values: 0+60x30}
      - {series: 'pintle_admission_compilation_errors{job="apiserver", resource="validatingadmissionpolicies"}', values: 1x30}
      - {series: 'pintle_memory_rejected_requests_total{job="apiserver", instance="a"}', values: 0+60x30}
      - {series: 'pintle_memory_closed_connections_total{job="apiserver", instance="a"}', values: 0x30}
      - {series: 'pintle_memory_limit_bytes{job="apiserver", instance="a"}', values: 100x30}
      - {series: 'process_resident_memory_bytes{job="apiserver", instance="a"}', values: 95x30}
      - {series: 'pintle_encryption_stored_values{job="apiserver", instance="a", resource="secrets", state="unreadable"}', values: 1x30}
      - {series: 'pintle_encryption_unmatched_resources{job="apiserver", instance="a", resource="secret"}', values: 1x30}
      - {series: 'apiserver_storage_transformation_operations_total{job="apiserver", transformation_type="to_storage", status="Unavailable"}', values: 0+60x30}
      - {series: 'apiserver_encryption_config_controller_automatic_reloads_total{job="apiserver", instance="a", status="failure"}', values: 0+15x30}
      - {series: 'pintle_memory_rejected_requests_total{job="etcd", instance="m"}', values: 0x30}
      - {series: 'pintle_memory_closed_connections_total{job="etcd", instance="m"}', values: 0+1x30}
      - {series: 'pintle_memory_limit_bytes{job="etcd", instance="m"}', values: 100x30}
      - {series: 'process_resident_memory_bytes{job="etcd", instance="m"}', values: 95x30}
      - {series: 'pintle_storage_tenant_size_bytes{job="etcd", instance="m", tenant="blue"}', values: 90x30}
      - {series: 'pintle_storage_tenant_limit_bytes{job="etcd", instance="m", tenant="blue"}', values: 100x30}
      - {series: 'pintle_storage_tenant_closed{job="etcd", instance="m", tenant="blue"}', values: 1x30}
      - {series: 'pintle_storage_tenant_limited_calls_total{job="etcd", instance="m", tenant="blue", limit="size"}', values: 0+1x30}
    promql_expr_test:
      # Short faults are no reason to wake anybody, except these.
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 0m
        exp_samples:
          - {labels: '{alertname="PintleCertificateExpiring"}', value: 1}
          - {labels: '{alertname="PintleStorageDiskFull"}', value: 1}
          - {labels: '{alertname="PintleStorageCorrupt"}', value: 1}
          - {labels: '{alertname="PintleStorageRepaired"}', value: 1}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - {labels: '{alertname="PintleApiserverDown"}', value: 1}
          - {labels: '{alertname="PintleNoApiserver"}', value: 1}
          - {labels: '{alertname="PintleApiserverUnhealthy"}', value: 1}
          - {labels: '{alertname="PintleApiserverErrors"}', value: 1}
          - {labels: '{alertname="PintleApiserverSlow"}', value: 1}
          - {labels: '{alertname="PintleApiserverOverloaded"}', value: 1}
          - {labels: '{alertname="PintleRequestsRejected"}', value: 1}
          - {labels: '{alertname="PintleRequestsQueued"}', value: 1}
          - {labels: '{alertname="PintleRequestsDelayed"}', value: 1}
          - {labels: '{alertname="PintleWebhookSlow"}', value: 1}
          - {labels: '{alertname="PintleAdmissionDoesNotCompile"}', value: 1}
          - {labels: '{alertname="PintleApiserverMemoryBudgetExhausted"}', value: 1}
          - {labels: '{alertname="PintleApiserverMemoryNearLimit"}', value: 1}
          - {labels: '{alertname="PintleWatchLatency"}', value: 1}
          - {labels: '{alertname="PintleClientCertificateExpiring"}', value: 1}
          - {labels: '{alertname="PintleCertificateExpiring"}', value: 1}
          - {labels: '{alertname="PintleRevocationListNotLoaded"}', value: 1}
          - {labels: '{alertname="PintleRevocationListsDiffer"}', value: 1}
          - {labels: '{alertname="PintleAccessSettingsDiffer"}', value: 1}
          - {labels: '{alertname="PintleEncryptionKeysDiffer"}', value: 1}
          - {labels: '{alertname="PintleRevocationListExpired"}', value: 1}
          - {labels: '{alertname="PintleEncryptedValuesUnreadable"}', value: 1}
          - {labels: '{alertname="PintleEncryptionFails"}', value: 1}
          - {labels: '{alertname="PintleEncryptionUnverified"}', value: 1}
          - {labels: '{alertname="PintleEncryptionReloadFails"}', value: 1}
          - {labels: '{alertname="PintleStorageMemberDown"}', value: 1}
          - {labels: '{alertname="PintleNoStorage"}', value: 1}
          - {labels: '{alertname="PintleStorageNoLeader"}', value: 1}
          - {labels: '{alertname="PintleStorageLeaderUnstable"}', value: 1}
          - {labels: '{alertname="PintleStorageDiskFull"}', value: 1}
          - {labels: '{alertname="PintleStorageDiskNearlyFull"}', value: 1}
          - {labels: '{alertname="PintleTenantNearlyFull"}', value: 1}
          - {labels: '{alertname="PintleTenantAtLimit"}', value: 1}
          - {labels: '{alertname="PintleTenantClosed"}', value: 1}
          - {labels: '{alertname="PintleStorageDiskStalled"}', value: 1}
          - {labels: '{alertname="PintleStorageDiskSlow"}', value: 1}
          - {labels: '{alertname="PintleStorageNetworkSlow"}', value: 1}
          - {labels: '{alertname="PintleStorageWritesFail"}', value: 1}
          - {labels: '{alertname="PintleStorageCorrupt"}', value: 1}
          - {labels: '{alertname="PintleStorageStateRebuilt"}', value: 1}
          - {labels: '{alertname="PintleStorageRepaired"}', value: 1}
          - {labels: '{alertname="PintleStorageInDoubt"}', value: 1}
          - {labels: '{alertname="PintleStorageMemoryBudgetExhausted"}', value: 1}
          - {labels: '{alertname="PintleStorageMemoryNearLimit"}', value: 1}

  - name: a webhook fails with either failure policy
    interval: 1m
    input_series:
      - {series: 'apiserver_admission_webhook_rejection_count{job="apiserver", name="fail", error_type="calling_webhook_error"}', values: 0+1x30}
      - {series: 'apiserver_admission_webhook_fail_open_count{job="apiserver", name="ignore"}', values: 0+1x30}
      - {series: 'apiserver_admission_webhook_rejection_count{job="apiserver", name="denies", error_type="no_error"}', values: 0+60x30}
      - {series: 'apiserver_admission_webhook_fail_open_count{job="apiserver", name="restarted"}', values: 0x26 50x3}
    promql_expr_test:
      - expr: count by (alertname, name) (ALERTS{alertstate="firing", name!=""})
        eval_time: 30m
        exp_samples:
          - {labels: '{alertname="PintleWebhookFails", name="fail"}', value: 1}
          - {labels: '{alertname="PintleWebhookFails", name="ignore"}', value: 1}

  - name: a disk or a quota is nearly full
    interval: 1m
    input_series:
      # The quota is larger than the disk allows.
      - {series: 'pintle_storage_disk_needed_bytes{job="etcd", instance="disk"}', values: 81x30}
      - {series: 'pintle_storage_disk_available_bytes{job="etcd", instance="disk"}', values: 100x30}
      - {series: 'etcd_mvcc_db_total_size_in_use_in_bytes{job="etcd", instance="disk"}', values: 10x30}
      - {series: 'etcd_server_quota_backend_bytes{job="etcd", instance="disk"}', values: 100x30}
      - {series: 'pintle_storage_disk_needed_bytes{job="etcd", instance="quota"}', values: 10x30}
      - {series: 'pintle_storage_disk_available_bytes{job="etcd", instance="quota"}', values: 100x30}
      - {series: 'etcd_mvcc_db_total_size_in_use_in_bytes{job="etcd", instance="quota"}', values: 81x30}
      - {series: 'etcd_server_quota_backend_bytes{job="etcd", instance="quota"}', values: 100x30}
      - {series: 'pintle_storage_disk_needed_bytes{job="etcd", instance="unmeasured"}', values: 10x30}
      - {series: 'pintle_storage_disk_available_bytes{job="etcd", instance="unmeasured"}', values: 0x30}
      # A copy of the data takes space for a short time.
      - {series: 'pintle_storage_disk_needed_bytes{job="etcd", instance="copying"}', values: 70x30}
      - {series: 'pintle_storage_disk_available_bytes{job="etcd", instance="copying"}', values: 100x27 80x2}
    promql_expr_test:
      - expr: count by (instance) (ALERTS{alertname="PintleStorageDiskNearlyFull", alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - {labels: '{instance="disk"}', value: 1}
          - {labels: '{instance="quota"}', value: 1}
          - {labels: '{instance="unmeasured"}', value: 1}

  - name: no series at all are no sign of health
    interval: 1m
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - {labels: '{alertname="PintleNoApiserver"}', value: 1}
          - {labels: '{alertname="PintleNoStorage"}', value: 1}

  - name: missing and outdated series are no sign of health
    interval: 1m
    input_series:
      - {series: 'up{job="apiserver", cluster="gone", instance="a"}', values: 1x5}
      - {series: 'up{job="etcd", cluster="gone", instance="m"}', values: 1x5}
      - {series: 'up{job="apiserver", cluster="c", instance="unscraped"}', values: 1x30}
      - {series: 'up{job="apiserver", cluster="c", instance="unprobed"}', values: 1x30}
      - {series: 'kubernetes_healthcheck{job="apiserver-health", cluster="c", instance="unprobed"}', values: 1x30}
      - {series: 'kubernetes_healthchecks_total{job="apiserver-health", cluster="c", instance="unprobed"}', values: 1x30}
      - {series: 'up{job="apiserver", cluster="c", instance="probed"}', values: 1x30}
      - {series: 'kubernetes_healthcheck{job="apiserver-health", cluster="c", instance="probed"}', values: 1x30}
      - {series: 'kubernetes_healthchecks_total{job="apiserver-health", cluster="c", instance="probed"}', values: 0+6x30}
      - {series: 'up{job="etcd", cluster="c", instance="m"}', values: 1x30}
      - {series: 'pintle_storage_corrupt{job="etcd", cluster="c", instance="m", member="1"}', values: 0x30}
      - {series: 'pintle_storage_corrupt{job="etcd", cluster="c", instance="m", member="2"}', values: 0x30}
      - {series: 'pintle_storage_disks_set_aside_total{job="etcd", cluster="c", instance="m"}', values: 1x30}
      - {series: 'process_start_time_seconds{job="etcd", cluster="c", instance="m"}', values: 0x30}
      - {series: 'pintle_storage_disks_set_aside_total{job="etcd", cluster="c", instance="old"}', values: 1x30}
      - {series: 'process_start_time_seconds{job="etcd", cluster="c", instance="old"}', values: -90000x30}
    promql_expr_test:
      - expr: count by (alertname, cluster, instance) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - {labels: '{alertname="PintleNoApiserver", cluster="gone"}', value: 1}
          - {labels: '{alertname="PintleNoStorage", cluster="gone"}', value: 1}
          - {labels: '{alertname="PintleApiserverHealthUnknown", cluster="c", instance="unscraped"}', value: 1}
          - {labels: '{alertname="PintleApiserverHealthUnknown", cluster="c", instance="unprobed"}', value: 1}
          - {labels: '{alertname="PintleStorageMemberMissing", cluster="c"}', value: 1}
          - {labels: '{alertname="PintleStorageStateRebuilt", cluster="c", instance="m"}', value: 1}

  - name: the archive lags, has a gap or fails
    interval: 1m
    input_series:
      - {series: 'up{job="archive", instance="down"}', values: 0x40}
      - {series: 'up{job="archive", instance="good"}', values: 1x40}
      - {series: 'pintle_archive_complete_timestamp_seconds{job="archive", instance="good"}', values: 0+60x40}
      - {series: 'pintle_archive_complete_timestamp_seconds{job="archive", instance="late"}', values: 0x40}
      - {series: 'pintle_archive_last_gap_timestamp_seconds{job="archive", instance="good"}', values: -90000x40}
      - {series: 'pintle_archive_last_gap_timestamp_seconds{job="archive", instance="gap"}', values: 1x40}
      - {series: 'pintle_archive_failures_total{job="archive", instance="good"}', values: 3x40}
      - {series: 'pintle_archive_failures_total{job="archive", instance="failing"}', values: 0+1x40}
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing", job="archive"})
        eval_time: 40m
        exp_samples:
          - {labels: '{alertname="PintleArchiverDown", instance="down"}', value: 1}
          - {labels: '{alertname="PintleArchiveLagging", instance="late"}', value: 1}
          - {labels: '{alertname="PintleArchiveGap", instance="gap"}', value: 1}
          - {labels: '{alertname="PintleArchiverFails", instance="failing"}', value: 1}
