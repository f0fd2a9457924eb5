{{- range $component := include "pintle.storage.clusters" . | fromYamlArray }}
{{- $cluster := list $ $component }}
{{- $founding := include "pintle.storage.founding" $cluster | fromYaml }}
---
# Members with an empty volume read this. All others know the cluster from their volume, and ignore it.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "pintle.storage.name" $cluster }}
  labels:
    {{- include "pintle.labels" $cluster | nindent 4 }}
data:
  ETCD_INITIAL_CLUSTER: {{ include "pintle.storage.members" $cluster | quote }}
  # After the installation, an emptied member must join the others, and never begin a new cluster.
  ETCD_INITIAL_CLUSTER_STATE: {{ $founding.state }}
  {{- with $founding.until }}
  ETCD_NEW_CLUSTER_UNTIL: {{ quote . }}
  {{- end }}
{{- end }}
