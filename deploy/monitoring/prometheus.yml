# Configuration of Prometheus for a Pintle cluster. Replace the addresses, and put these files beside the configuration:
#
#   ca.crt                          CA of the API servers' certificates
#   monitoring.crt, monitoring.key  client certificate of the group system:monitoring, which may read metrics;
#                                   `pintle init` creates it
#   rules.yaml                      from this directory
global:
  scrape_interval: 30s

rule_files: [rules.yaml]

scrape_configs:
  - job_name: apiserver
    scheme: https
    tls_config: {ca_file: ca.crt, cert_file: monitoring.crt, key_file: monitoring.key}
    static_configs:
      - targets: ["10.0.0.1:6443", "10.0.0.2:6443"]

  # Results of the health checks.
  - job_name: apiserver-health
    metrics_path: /metrics/slis
    scheme: https
    tls_config: {ca_file: ca.crt, cert_file: monitoring.crt, key_file: monitoring.key}
    static_configs:
      - targets: ["10.0.0.1:6443", "10.0.0.2:6443"]

  # The addresses of --listen-metrics-urls, which need no certificate.
  - job_name: etcd
    static_configs:
      - targets: ["10.0.0.11:2381", "10.0.0.12:2381", "10.0.0.13:2381"]

  # --listen-metrics-urls of `pintle ctl archive run`. Delete this job if you have no archive.
  - job_name: archive
    static_configs:
      - targets: ["10.0.0.11:2382"]
