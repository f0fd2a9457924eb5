{{- if .Values.monitoring.dashboard.enabled }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "pintle.fullname" . }}-dashboard
  labels:
    {{- include "pintle.labels" (list . "monitoring" .Values.monitoring.dashboard.labels) | nindent 4 }}
data:
  pintle.json: |
    {{- .Files.Get "files/dashboard.json" | nindent 4 }}
{{- end }}
