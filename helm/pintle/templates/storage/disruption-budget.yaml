{{- range $component := include "pintle.storage.clusters" . | fromYamlArray }}
{{- $cluster := list $ $component }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "pintle.storage.name" $cluster }}
  labels:
    {{- include "pintle.labels" $cluster | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      {{- include "pintle.selector" $cluster | nindent 6 }}
{{- end }}
