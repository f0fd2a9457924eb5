{{- if .Values.monitoring.rules.enabled }}
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ include "pintle.fullname" . | quote }}
  labels:
    {{- include "pintle.labels" (list . "monitoring" .Values.monitoring.rules.labels) | nindent 4 }}
spec:
  {{- $rules := .Files.Get "files/rules.yaml" }}
  {{- if not .Values.storage.enabled }}
  {{- /* The chart scrapes no storage outside of it, so this alert would never end. */}}
  {{- $rules = regexReplaceAll "(?s) +- alert: PintleNoStorage\n.*?\n\n" $rules "" }}
  {{- end }}
  {{- $rules
    | replace "job=\"apiserver" (printf "job=\"%s" (include "pintle.job" (list . "apiserver")))
    | replace "job=\"archive" (printf "job=\"%s" (include "pintle.job" (list . "archive")))
    | replace "job=\"etcd" (printf "job=\"%s" (include "pintle.job" (list . "storage")))
    | replace "runbook_url: docs/" (printf "runbook_url: %s/" (.Values.monitoring.rules.docsURL | default "docs" | trimSuffix "/"))
    | nindent 2 }}
{{- end }}
