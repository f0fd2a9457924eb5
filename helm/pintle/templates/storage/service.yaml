{{- range $component := include "pintle.storage.clusters" . | fromYamlArray }}
{{- $cluster := list $ $component }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ include "pintle.storage.name" $cluster }}
  labels:
    {{- include "pintle.labels" $cluster | nindent 4 }}
spec:
  clusterIP: None
  {{- include "pintle.ipFamilies" $ | trim | nindent 2 }}
  # Members must find each other before they are ready.
  publishNotReadyAddresses: true
  selector:
    {{- include "pintle.selector" $cluster | nindent 4 }}
  ports:
    - name: client
      port: 2379
    - name: peer
      port: 2380
    - name: metrics
      port: 2381
{{- end }}
