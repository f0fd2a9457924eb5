{{- if .Values.storage.enabled }}
# Members with an empty volume read this. All others know the cluster from their volume, and ignore it.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "pintle.fullname" . }}-storage
  labels:
    {{- include "pintle.labels" (list . "storage") | nindent 4 }}
data:
  ETCD_INITIAL_CLUSTER: {{ include "pintle.storage.members" . | quote }}
  # After the installation, an emptied member must join the others, and never begin a new cluster.
  {{- if ((.Values.backup).restore).count }}
  ETCD_INITIAL_CLUSTER_STATE: existing
  {{- else }}
  ETCD_INITIAL_CLUSTER_STATE: {{ .Values.storage.initialClusterState | default (ternary "existing" "new" .Release.IsUpgrade) }}
  {{- end }}
{{- end }}
