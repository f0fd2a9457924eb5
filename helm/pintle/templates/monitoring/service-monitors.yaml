{{- if .Values.monitoring.serviceMonitor.enabled }}
{{- $name := include "pintle.fullname" . }}
{{- $secret := include "pintle.secret" (list . "monitoring") | quote }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ $name }}-apiserver
  labels:
    {{- include "pintle.labels" (list . "apiserver" .Values.monitoring.serviceMonitor.labels) | nindent 4 }}
spec:
  selector:
    matchLabels:
      {{- include "pintle.selector" (list . "apiserver") | nindent 6 }}
  endpoints:
    {{- range $path, $suffix := dict "/metrics" "" "/metrics/slis" "-health" }}
    - port: https
      path: {{ $path }}
      scheme: https
      interval: {{ $.Values.monitoring.serviceMonitor.interval }}
      tlsConfig:
        serverName: {{ $name }}-apiserver.{{ $.Release.Namespace }}.svc
        ca:
          secret: {name: {{ $secret }}, key: ca.crt}
        cert:
          secret: {name: {{ $secret }}, key: tls.crt}
        keySecret: {name: {{ $secret }}, key: tls.key}
      relabelings:
        - targetLabel: job
          replacement: {{ print (include "pintle.job" (list $ "apiserver")) $suffix | quote }}
    {{- end }}
{{- range include "pintle.storage.clusters" . | fromYamlArray }}
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ $name }}-{{ . }}
  labels:
    {{- include "pintle.labels" (list $ . $.Values.monitoring.serviceMonitor.labels) | nindent 4 }}
spec:
  selector:
    matchLabels:
      {{- include "pintle.selector" (list $ .) | nindent 6 }}
  endpoints:
    - port: metrics
      interval: {{ $.Values.monitoring.serviceMonitor.interval }}
      relabelings:
        - targetLabel: job
          replacement: {{ include "pintle.job" (list $ "storage") | quote }}
{{- end }}
{{- end }}
