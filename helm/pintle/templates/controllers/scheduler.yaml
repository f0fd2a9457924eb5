{{- if (.Values.scheduler).enabled }}
{{- include "pintle.requireDefaults" (list . "scheduler" "image" "replicas") }}
{{ include "pintle.controller" (dict "root" . "component" "scheduler" "values" .Values.scheduler
  "secret" "scheduler" "certificates" (dict) "flags" (dict)
  "port" 10259 "livez" "/livez" "readyz" "/readyz") }}
{{- end }}
