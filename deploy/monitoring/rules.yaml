# Recording and alerting rules for Prometheus. docs/monitoring.md says what to do about each alert.
#
# They expect the jobs of prometheus.yml: `apiserver`, `apiserver-health` and `etcd`. If Prometheus has the metrics of several
# clusters, the label `cluster` must distinguish them.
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
          description: Prometheus gets no metrics from {{ $labels.instance }}.

      - alert: PintleNoApiserver
        expr: absent(up{job="apiserver"} == 1)
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: No API server responds.
          description: >-
            Prometheus gets no metrics from any API server. If clients can't reach one either, nothing in
            the cluster can be changed.

      - alert: PintleApiserverUnhealthy
        expr: min by (cluster, instance, name) (kubernetes_healthcheck{job="apiserver-health"}) == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A health check of an API server fails.
          description: >-
            The check `{{ $labels.name }}` of {{ $labels.instance }} fails. If it is `etcd`, the storage
            does not respond.

      - alert: PintleApiserverErrors
        expr: cluster:apiserver_request_errors:ratio_rate5m > 0.01
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: Requests to the API servers fail.
          description: "{{ $value | humanizePercentage }} of all requests end with a status of 500 or above."

      - alert: PintleApiserverSlow
        expr: verb:apiserver_request_sli_duration_seconds:p99_5m{verb!="LIST"} > 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Requests to the API servers are slow.
          description: 1% of {{ $labels.verb }} requests take longer than {{ $value | humanizeDuration }}.

      - alert: PintleApiserverOverloaded
        expr: |
          sum by (cluster, instance) (rate(apiserver_request_terminations_total{job="apiserver"}[5m]))
          / sum by (cluster, instance) (rate(apiserver_request_total{job="apiserver"}[5m])) > 0.05
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: An API server rejects or aborts requests.
          description: >-
            {{ $labels.instance }} rejects or aborts {{ $value | humanizePercentage }} of its requests,
            because there are too many or they take too long.

      - alert: PintleWatchLatency
        expr: from:pintle_watch_latency_seconds:p99_5m > 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Watch events are delayed.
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
          description: A client of {{ $labels.instance }} uses a certificate that expires within a day.

  - name: pintle-storage-alerts
    rules:
      - alert: PintleStorageMemberDown
        expr: up{job="etcd"} == 0
        for: 3m
        labels: {severity: warning}
        annotations:
          summary: A storage member does not respond.
          description: Prometheus gets no metrics from {{ $labels.instance }}.

      - alert: PintleStorageNoLeader
        expr: etcd_server_has_leader{job="etcd"} == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: A storage member has no leader.
          description: "{{ $labels.instance }} has no leader. Without one, nothing can be written."

      - alert: PintleStorageLeaderUnstable
        expr: increase(etcd_server_leader_changes_seen_total{job="etcd"}[15m]) > 3
        labels: {severity: warning}
        annotations:
          summary: The storage leader changes often.
          description: >-
            {{ $labels.instance }} has seen {{ $value | humanize }} changes of the leader within 15
            minutes.

      - alert: PintleStorageDiskFull
        expr: pintle_storage_disk_full{job="etcd"} == 1
        labels: {severity: critical}
        annotations:
          summary: A storage member has no space for more data.
          description: >-
            {{ $labels.instance }} has reached its quota, or its disk is full. Writes fail when a
            majority has no space.

      - alert: PintleStorageDiskNearlyFull
        expr: |
          etcd_mvcc_db_total_size_in_use_in_bytes{job="etcd"}
          / (etcd_server_quota_backend_bytes{job="etcd"} > 0) > 0.8
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: A storage member has little space left.
          description: "{{ $labels.instance }} uses {{ $value | humanizePercentage }} of the space for its data."

      - alert: PintleStorageDiskStalled
        expr: pintle_storage_disk_stalled{job="etcd"} == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: The disk of a storage member hangs.
          description: "The disk of {{ $labels.instance }} does not complete a write."

      - alert: PintleStorageDiskSlow
        expr: instance:etcd_disk_wal_fsync_duration_seconds:p99_5m > 0.1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The disk of a storage member is slow.
          description: >-
            1% of log syncs of {{ $labels.instance }} take longer than {{ $value | humanizeDuration }}.

      - alert: PintleStorageNetworkSlow
        expr: instance_To:etcd_network_peer_round_trip_time_seconds:p99_5m > 0.15
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The network between storage members is slow.
          description: >-
            1% of round trips from {{ $labels.instance }} to member {{ $labels.To }} take longer than
            {{ $value | humanizeDuration }}.

      - alert: PintleStorageWritesFail
        expr: rate(etcd_server_proposals_failed_total{job="etcd"}[5m]) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Writes to the storage fail.
          description: "{{ $labels.instance }} fails to commit {{ $value | humanize }} writes per second."

      - alert: PintleStorageCorrupt
        expr: pintle_storage_corrupt{job="etcd"} == 1
        labels: {severity: critical}
        annotations:
          summary: The data of a storage member differs from the others.
          description: The storage rejects writes until member {{ $labels.member }} is replaced.

      - alert: PintleStorageStateRebuilt
        expr: increase(pintle_storage_disks_set_aside_total{job="etcd"}[1d]) > 0
        labels: {severity: warning}
        annotations:
          summary: A storage member has repaired damaged data.
          description: The state database of {{ $labels.instance }} was damaged. Its disk may fail.
