# Recording and alerting rules for Prometheus. The `runbook_url` of an alert says what to do about it.
#
# They expect the jobs of prometheus.yml: `apiserver`, `apiserver-health`, `etcd` and `archive`. If Prometheus has the metrics of
# several clusters, the label `cluster` must distinguish them.
groups:
  - name: pintle-apiserver-recordings
    rules:
      - record: verb:apiserver_request_total:rate5m
        expr: sum by (cluster, verb) (rate(apiserver_request_total{job="apiserver"}[5m]))

      # Without watches and connections to pods, which last as long as their clients want.
      - record: verb:apiserver_request_sli_duration_seconds:p99_5m
        expr: |
          histogram_quantile(0.99, sum by (cluster, verb, le) (
            rate(apiserver_request_sli_duration_seconds_bucket{job="apiserver", verb!~"WATCH|CONNECT"}[5m])
          ))

      # Ratio of requests that failed because of a server.
      - record: cluster:apiserver_request_errors:ratio_rate5m
        expr: |
          sum by (cluster) (rate(apiserver_request_total{job="apiserver", code=~"5.."}[5m]))
          / sum by (cluster) (rate(apiserver_request_total{job="apiserver"}[5m]))

      - record: from:pintle_watch_latency_seconds:p99_5m
        expr: |
          histogram_quantile(0.99, sum by (cluster, from, le) (
            rate(pintle_watch_latency_seconds_bucket{job="apiserver"}[5m])
          ))

  - name: pintle-storage-recordings
    rules:
      - record: instance:etcd_disk_wal_fsync_duration_seconds:p99_5m
        expr: |
          histogram_quantile(0.99, sum by (cluster, instance, le) (
            rate(etcd_disk_wal_fsync_duration_seconds_bucket{job="etcd"}[5m])
          ))

      - record: instance_To:etcd_network_peer_round_trip_time_seconds:p99_5m
        expr: |
          histogram_quantile(0.99, sum by (cluster, instance, To, le) (
            rate(etcd_network_peer_round_trip_time_seconds_bucket{job="etcd"}[5m])
          ))

  - name: pintle-apiserver-alerts
    rules:
      - alert: PintleApiserverDown
        expr: up{job="apiserver"} == 0
        for: 3m
        labels: {severity: warning}
        annotations:
          summary: An API server does not respond.
          runbook_url: docs/operations/troubleshooting.md#an-api-server-is-down-or-unhealthy
          description: Prometheus gets no metrics from {{ $labels.instance }}.

      # `absent` alone is silent while another cluster has a server. Service discovery may also drop the targets.
      - alert: PintleNoApiserver
        expr: |
          (group by (cluster) (max_over_time(up{job="apiserver"}[1h])) unless on (cluster) up{job="apiserver"} == 1)
          or on () absent(up{job="apiserver"} == 1)
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: No API server responds.
          runbook_url: docs/operations/troubleshooting.md#an-api-server-is-down-or-unhealthy
          description: >-
            Prometheus gets no metrics from any API server. If clients can't reach one either, nothing in
            the cluster can be changed.

      - alert: PintleApiserverUnhealthy
        expr: min by (cluster, instance, name) (kubernetes_healthcheck{job="apiserver-health"}) == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A health check of an API server fails.
          runbook_url: docs/operations/troubleshooting.md#an-api-server-is-down-or-unhealthy
          description: >-
            The check `{{ $labels.name }}` of {{ $labels.instance }} fails. If it is `etcd`, the storage
            does not respond.

      # The checks only run when a probe asks for them.
      - alert: PintleApiserverHealthUnknown
        expr: |
          up{job="apiserver"} == 1 unless on (cluster, instance) (
            kubernetes_healthcheck{job="apiserver-health"} unless on (cluster, instance)
            sum by (cluster, instance) (rate(kubernetes_healthchecks_total{job="apiserver-health"}[10m])) == 0
          )
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The health of an API server is not known.
          runbook_url: docs/operations/troubleshooting.md#an-api-server-is-down-or-unhealthy
          description: Prometheus has no current results of the health checks of {{ $labels.instance }}.

      - alert: PintleApiserverErrors
        expr: cluster:apiserver_request_errors:ratio_rate5m > 0.01
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: Requests to the API servers fail.
          runbook_url: docs/operations/troubleshooting.md#requests-fail-with-5xx
          description: "{{ $value | humanizePercentage }} of all requests end with a status of 500 or above."

      - alert: PintleApiserverSlow
        expr: verb:apiserver_request_sli_duration_seconds:p99_5m{verb!="LIST"} > 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Requests to the API servers are slow.
          runbook_url: docs/operations/troubleshooting.md#requests-are-slow
          description: 1% of {{ $labels.verb }} requests take longer than {{ $value | humanizeDuration }}.

      - alert: PintleApiserverOverloaded
        expr: |
          sum by (cluster, instance) (rate(apiserver_request_terminations_total{job="apiserver"}[5m]))
          / sum by (cluster, instance) (rate(apiserver_request_total{job="apiserver"}[5m])) > 0.05
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: An API server rejects or aborts requests.
          runbook_url: docs/operations/troubleshooting.md#a-client-floods-the-server
          description: >-
            {{ $labels.instance }} rejects or aborts {{ $value | humanizePercentage }} of its requests,
            because there are too many or they take too long.

      - alert: PintleRequestsRejected
        expr: |
          sum by (cluster, priority_level, flow_schema, reason) (
            rate(apiserver_flowcontrol_rejected_requests_total{job="apiserver", reason!~"cancelled|memory"}[5m])
          ) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Flow control rejects requests.
          runbook_url: docs/operations/troubleshooting.md#a-client-floods-the-server
          description: >-
            {{ $value | humanize }} requests per second of the FlowSchema {{ $labels.flow_schema }} get the
            status 429, for the reason {{ $labels.reason }}.

      - alert: PintleRequestsQueued
        expr: |
          histogram_quantile(0.99, sum by (cluster, priority_level, le) (
            rate(apiserver_flowcontrol_request_wait_duration_seconds_bucket{job="apiserver"}[5m])
          )) > 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Requests wait in the queues of flow control.
          runbook_url: docs/operations/troubleshooting.md#a-client-floods-the-server
          description: >-
            1% of the requests of the priority level {{ $labels.priority_level }} wait longer than
            {{ $value | humanizeDuration }}.

      # The whole time of a request, whatever it waits for.
      - alert: PintleRequestsDelayed
        expr: |
          histogram_quantile(0.99, sum by (cluster, instance, le) (
            rate(apiserver_request_duration_seconds_bucket{job="apiserver", verb!~"LIST|WATCH|CONNECT"}[5m])
          )) > 5
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Clients wait long for an API server.
          runbook_url: docs/operations/troubleshooting.md#a-client-floods-the-server
          description: >-
            1% of the requests to {{ $labels.instance }} take longer than {{ $value | humanizeDuration }}, with their
            time in queues and webhooks.

      - alert: PintleWebhookSlow
        expr: |
          histogram_quantile(0.99, sum by (cluster, name, le) (
            rate(apiserver_admission_webhook_admission_duration_seconds_bucket{job="apiserver"}[5m])
          )) > 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: An admission webhook is slow.
          runbook_url: docs/operations/troubleshooting.md#a-webhook-is-slow-or-down
          description: >-
            1% of the calls of {{ $labels.name }} take longer than {{ $value | humanizeDuration }}.

      # A dead webhook fails quickly. With the failure policy Ignore, no request fails either.
      - alert: PintleWebhookFails
        expr: |
          sum by (cluster, name) (
            rate(apiserver_admission_webhook_rejection_count{job="apiserver", error_type="calling_webhook_error"}[5m])
            or rate(apiserver_admission_webhook_fail_open_count{job="apiserver"}[5m])
          ) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Calls of an admission webhook fail.
          runbook_url: docs/operations/troubleshooting.md#a-webhook-is-slow-or-down
          description: >-
            {{ $value | humanize }} calls of {{ $labels.name }} fail per second. Their requests are rejected, or pass
            unchecked with the failure policy Ignore.

      - alert: PintleAdmissionDoesNotCompile
        expr: max by (cluster, resource) (pintle_admission_compilation_errors{job="apiserver"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: An admission policy or a match condition does not compile.
          runbook_url: docs/operations/troubleshooting.md#a-policy-does-not-compile
          description: >-
            Expressions in {{ $labels.resource }} fail for each request. With the failure policy Ignore, they deny
            nothing.

      - alert: PintleApiserverMemoryBudgetExhausted
        expr: |
          rate(pintle_memory_rejected_requests_total{job="apiserver"}[5m])
          + rate(pintle_memory_closed_connections_total{job="apiserver"}[5m]) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: An API server has no memory for some requests.
          runbook_url: docs/operations/troubleshooting.md#memory-is-short
          description: >-
            {{ $labels.instance }} rejects requests or closes connections to stay within its memory budget.

      - alert: PintleApiserverMemoryNearLimit
        expr: process_resident_memory_bytes{job="apiserver"} / pintle_memory_limit_bytes{job="apiserver"} > 0.9
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: An API server is close to its memory limit.
          runbook_url: docs/operations/troubleshooting.md#memory-is-short
          description: >-
            {{ $labels.instance }} uses {{ $value | humanizePercentage }} of its memory limit.

      - alert: PintleWatchLatency
        expr: from:pintle_watch_latency_seconds:p99_5m > 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Watch events are delayed.
          runbook_url: docs/operations/troubleshooting.md#watch-events-are-late
          description: 1% of changes reach watching clients later than {{ $value | humanizeDuration }}.

      - alert: PintleClientCertificateExpiring
        expr: |
          histogram_quantile(0.01, sum by (cluster, instance, le) (
            rate(apiserver_client_certificate_expiration_seconds_bucket{job="apiserver"}[5m])
          )) < 86400
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A client certificate expires soon.
          runbook_url: docs/operations/troubleshooting.md#a-client-gets-401
          description: A client of {{ $labels.instance }} uses a certificate that expires within a day.

      - alert: PintleCertificateExpiring
        expr: |
          (
            pintle_certificate_expiration_timestamp_seconds{job="apiserver"}
            or pintle_certificate_expiration_timestamp_seconds{job="etcd"}
            or pintle_certificate_expiration_timestamp_seconds{job="archive"}
          ) - time() < 30 * 86400
        labels: {severity: warning}
        annotations:
          summary: A certificate or CA of a server expires within 30 days.
          runbook_url: docs/operations/troubleshooting.md#a-certificate-expires
          description: >-
            {{ $labels.subject }} in {{ $labels.file }} of {{ $labels.instance }} has {{ $value | humanizeDuration }} left.

      - alert: PintleRevocationListNotLoaded
        expr: (pintle_crl_reload_failed{job="apiserver"} or pintle_crl_reload_failed{job="etcd"}) == 1
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: A revocation list is damaged or older than before.
          runbook_url: docs/operations/troubleshooting.md#a-revocation-list-is-not-current
          description: >-
            {{ $labels.instance }} can't use {{ $labels.file }}. A restart would fail, or admit revoked certificates.

      - alert: PintleRevocationListsDiffer
        expr: stddev by (cluster, job, file) (pintle_crl_number{job="apiserver"} or pintle_crl_number{job="etcd"}) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: Servers have different revocation lists.
          runbook_url: docs/operations/troubleshooting.md#a-revocation-list-is-not-current
          description: Some servers of {{ $labels.job }} lack the newest {{ $labels.file }}.

      - alert: PintleAccessSettingsDiffer
        expr: count by (cluster, flag) (count by (cluster, flag, digest) (pintle_access_setting_info{job="apiserver"})) > 1
        for: 15m
        labels: {severity: critical}
        annotations:
          summary: API servers disagree on who may do what.
          runbook_url: docs/operations/troubleshooting.md#api-servers-have-different-settings
          description: The API servers have different values or files for --{{ $labels.flag }}.

      - alert: PintleEncryptionKeysDiffer
        expr: |
          count by (cluster) (
            count by (cluster, hash) (apiserver_encryption_config_controller_last_config_info{job="apiserver"} == 1)
          ) > 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: API servers have different keys for stored values.
          runbook_url: docs/operations/troubleshooting.md#api-servers-have-different-settings
          description: The API servers have loaded {{ $value }} different encryption configurations.

      - alert: PintleRevocationListExpired
        expr: |
          time() - (
            pintle_crl_next_update_timestamp_seconds{job="apiserver"} or pintle_crl_next_update_timestamp_seconds{job="etcd"}
          ) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: A revocation list has expired.
          runbook_url: docs/operations/troubleshooting.md#a-revocation-list-is-not-current
          description: A list in {{ $labels.file }} of {{ $labels.instance }} stays in force, but its CA may have a newer one.

      - alert: PintleEncryptedValuesUnreadable
        expr: max by (cluster, resource) (pintle_encryption_stored_values{job="apiserver", state="unreadable"}) > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: Stored objects can't be decrypted.
          runbook_url: docs/operations/troubleshooting.md#encryption-fails
          description: >-
            Some {{ $labels.resource }} can't be decrypted. Requests for them fail, and so do lists that would
            include them.

      - alert: PintleEncryptionFails
        expr: |
          sum by (cluster, instance, resource) (rate(
            apiserver_storage_transformation_operations_total{job="apiserver", transformation_type="to_storage", status!="OK"}[5m]
          )) > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: Objects can't be encrypted.
          runbook_url: docs/operations/troubleshooting.md#encryption-fails
          description: >-
            Writes of {{ $labels.resource }} fail on {{ $labels.instance }}, because it can't encrypt them.

      - alert: PintleEncryptionUnverified
        expr: |
          pintle_encryption_unmatched_resources{job="apiserver"} > 0
          or pintle_encryption_stored_values{job="apiserver", state="unknown"} > 0
          or time() - pintle_encryption_last_count_timestamp_seconds{job="apiserver"} > 86400
        for: 20m
        labels: {severity: warning}
        annotations:
          summary: Objects may not be encrypted as configured.
          runbook_url: docs/operations/troubleshooting.md#encryption-fails
          description: >-
            The encryption configuration of {{ $labels.instance }} names a resource that does not exist, or the server
            can't tell which keys the stored values have. Run `pintle encryption status`.

      - alert: PintleEncryptionReloadFails
        expr: rate(apiserver_encryption_config_controller_automatic_reloads_total{job="apiserver", status="failure"}[5m]) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: An API server rejects its encryption configuration.
          runbook_url: docs/operations/troubleshooting.md#encryption-fails
          description: >-
            {{ $labels.instance }} keeps its previous keys. After a restart it would use the rejected file, or
            fail to start.

  - name: pintle-storage-alerts
    rules:
      - alert: PintleStorageMemberDown
        expr: up{job="etcd"} == 0
        for: 3m
        labels: {severity: warning}
        annotations:
          summary: A storage member does not respond.
          runbook_url: docs/operations/troubleshooting.md#a-storage-member-is-down
          description: Prometheus gets no metrics from {{ $labels.instance }}.

      # Service discovery has no target for a Pod without an address. Each member has this series for all members.
      - alert: PintleStorageMemberMissing
        expr: |
          count by (cluster) (group by (cluster, member) (pintle_storage_corrupt{job="etcd"}))
          - count by (cluster) (up{job="etcd"}) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: A storage member is no target of Prometheus.
          runbook_url: docs/operations/troubleshooting.md#a-storage-member-is-down
          description: "{{ $value }} members are not monitored, and may be down."

      - alert: PintleNoStorage
        expr: |
          (group by (cluster) (max_over_time(up{job="etcd"}[1h])) unless on (cluster) up{job="etcd"} == 1)
          or on () absent(up{job="etcd"} == 1)
        for: 3m
        labels: {severity: critical}
        annotations:
          summary: No storage member responds.
          runbook_url: docs/operations/troubleshooting.md#a-storage-member-is-down
          description: Prometheus gets no metrics from any member, so the alerts about their state can't fire.

      - alert: PintleStorageNoLeader
        expr: etcd_server_has_leader{job="etcd"} == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: A storage member has no leader.
          runbook_url: docs/operations/troubleshooting.md#a-storage-member-is-down
          description: "{{ $labels.instance }} has no leader. Without one, nothing can be written."

      - alert: PintleStorageLeaderUnstable
        expr: increase(etcd_server_leader_changes_seen_total{job="etcd"}[15m]) > 3
        labels: {severity: warning}
        annotations:
          summary: The storage leader changes often.
          runbook_url: docs/operations/troubleshooting.md#the-storage-is-slow
          description: >-
            {{ $labels.instance }} has seen {{ $value | humanize }} changes of the leader within 15
            minutes.

      - alert: PintleStorageDiskFull
        expr: pintle_storage_disk_full{job="etcd"} == 1
        labels: {severity: critical}
        annotations:
          summary: A storage member has no space for more data.
          runbook_url: docs/operations/troubleshooting.md#the-storage-is-full
          description: >-
            {{ $labels.instance }} has reached its quota, or its disk is full. Writes fail when a
            majority has no space.

      - alert: PintleStorageDiskNearlyFull
        expr: |
          pintle_storage_disk_needed_bytes{job="etcd"} / pintle_storage_disk_available_bytes{job="etcd"} > 0.8
          or
          etcd_mvcc_db_total_size_in_use_in_bytes{job="etcd"}
          / (etcd_server_quota_backend_bytes{job="etcd"} > 0) > 0.8
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: A storage member has little space left.
          runbook_url: docs/operations/troubleshooting.md#the-storage-is-full
          description: "{{ $labels.instance }} needs {{ $value | humanizePercentage }} of its disk or its quota."

      - alert: PintleTenantNearlyFull
        expr: |
          max by (tenant) (pintle_storage_tenant_size_bytes{job="etcd"})
          / max by (tenant) (pintle_storage_tenant_limit_bytes{job="etcd"} > 0) > 0.8
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: A tenant has little space left.
          runbook_url: docs/operations/troubleshooting.md#a-tenant-is-limited
          description: "{{ $labels.tenant }} uses {{ $value | humanizePercentage }} of its limit."

      - alert: PintleTenantAtLimit
        expr: |
          sum by (tenant, limit) (rate(pintle_storage_tenant_limited_calls_total{job="etcd"}[5m])) > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: A limit rejects or delays the calls of a tenant.
          runbook_url: docs/operations/troubleshooting.md#a-tenant-is-limited
          description: "{{ $labels.tenant }} has reached the limit `{{ $labels.limit }}`."

      - alert: PintleTenantClosed
        expr: |
          max by (tenant) (pintle_storage_tenant_closed{job="etcd"}) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: The restore or the removal of a tenant has not ended.
          runbook_url: docs/operations/troubleshooting.md#a-tenant-is-limited
          description: "{{ $labels.tenant }} has no access to its keys."

      - alert: PintleStorageDiskStalled
        expr: pintle_storage_disk_stalled{job="etcd"} == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: The disk of a storage member hangs.
          runbook_url: docs/operations/troubleshooting.md#the-storage-is-slow
          description: "The disk of {{ $labels.instance }} does not complete a write."

      - alert: PintleStorageDiskSlow
        expr: instance:etcd_disk_wal_fsync_duration_seconds:p99_5m > 0.1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The disk of a storage member is slow.
          runbook_url: docs/operations/troubleshooting.md#the-storage-is-slow
          description: >-
            1% of log syncs of {{ $labels.instance }} take longer than {{ $value | humanizeDuration }}.

      - alert: PintleStorageNetworkSlow
        expr: instance_To:etcd_network_peer_round_trip_time_seconds:p99_5m > 0.15
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The network between storage members is slow.
          runbook_url: docs/operations/troubleshooting.md#the-storage-is-slow
          description: >-
            1% of round trips from {{ $labels.instance }} to member {{ $labels.To }} take longer than
            {{ $value | humanizeDuration }}.

      - alert: PintleStorageWritesFail
        expr: rate(etcd_server_proposals_failed_total{job="etcd"}[5m]) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Writes to the storage fail.
          runbook_url: docs/operations/troubleshooting.md#the-storage-is-slow
          description: "{{ $labels.instance }} fails to commit {{ $value | humanize }} writes per second."

      - alert: PintleStorageCorrupt
        expr: pintle_storage_corrupt{job="etcd"} == 1
        labels: {severity: critical}
        annotations:
          summary: The data of a storage member differs from the others.
          runbook_url: docs/operations/troubleshooting.md#stored-data-is-damaged
          description: The storage rejects writes until member {{ $labels.member }} is replaced.

      # The state is rebuilt during the start, so the first sample of a new Pod shows no increase.
      - alert: PintleStorageStateRebuilt
        expr: |
          (pintle_storage_disks_set_aside_total{job="etcd"} > 0 unless time() - process_start_time_seconds{job="etcd"} > 86400)
          or increase(pintle_storage_disks_set_aside_total{job="etcd"}[1d]) > 0
        labels: {severity: warning}
        annotations:
          summary: A storage member has repaired damaged data.
          runbook_url: docs/operations/troubleshooting.md#stored-data-is-damaged
          description: The state database of {{ $labels.instance }} was damaged. Its disk may fail.

      # A repair may restart the member, and its new Pod has a new series. So this alert uses the time of the repair.
      - alert: PintleStorageRepaired
        expr: time() - pintle_storage_last_repair_timestamp_seconds{job="etcd"} < 86400
        labels: {severity: warning}
        annotations:
          summary: A storage member has repaired a damaged file.
          runbook_url: docs/operations/troubleshooting.md#stored-data-is-damaged
          description: "{{ $labels.instance }} has repaired damaged data within the last day. Its disk may fail."

      - alert: PintleStorageInDoubt
        expr: pintle_storage_in_doubt{job="etcd"} == 1
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: A storage member runs outside Raft, because its files are gone or it has no ID.
          runbook_url: docs/operations/troubleshooting.md#stored-data-is-damaged
          description: "{{ $labels.instance }} does not vote. Its log says what it waits for."

      - alert: PintleStorageMemoryBudgetExhausted
        expr: |
          rate(pintle_memory_rejected_requests_total{job="etcd"}[5m])
          + rate(pintle_memory_closed_connections_total{job="etcd"}[5m]) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: A storage member has no memory for some requests.
          runbook_url: docs/operations/troubleshooting.md#memory-is-short
          description: >-
            {{ $labels.instance }} rejects requests or closes connections to stay within its memory budget.

      - alert: PintleStorageMemoryNearLimit
        expr: process_resident_memory_bytes{job="etcd"} / pintle_memory_limit_bytes{job="etcd"} > 0.9
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: A storage member is close to its memory limit.
          runbook_url: docs/operations/troubleshooting.md#memory-is-short
          description: >-
            {{ $labels.instance }} uses {{ $value | humanizePercentage }} of its memory limit.

  - name: pintle-archive-alerts
    rules:
      - alert: PintleArchiverDown
        expr: up{job="archive"} == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: An archiver is down.
          runbook_url: docs/operations/troubleshooting.md#the-archive-lags
          description: Prometheus can't scrape {{ $labels.instance }}.

      # Early, because storage keeps the missing revisions for only about 5 minutes.
      - alert: PintleArchiveLagging
        expr: time() - pintle_archive_complete_timestamp_seconds{job="archive"} > 90
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: The archive lacks recent changes.
          runbook_url: docs/operations/troubleshooting.md#the-archive-lags
          description: For {{ $labels.instance }}, the archive ends {{ $value | humanizeDuration }} ago.

      - alert: PintleArchiveGap
        expr: time() - pintle_archive_last_gap_timestamp_seconds{job="archive"} < 3600
        labels: {severity: warning}
        annotations:
          summary: The archive has a new gap.
          runbook_url: docs/operations/troubleshooting.md#the-archive-lags
          description: The archive of {{ $labels.instance }} lacks revisions, which can't be restored.

      - alert: PintleArchiverFails
        expr: increase(pintle_archive_failures_total{job="archive"}[10m]) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: An archiver fails repeatedly.
          runbook_url: docs/operations/troubleshooting.md#the-archive-lags
          description: Segments, snapshots or deletions of {{ $labels.instance }} fail.
