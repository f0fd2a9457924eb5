{{/* Host name of the storage members; the name of a pod and a dot before it name one member. */}}
{{- define "pintle.storage.host" -}}
{{ include "pintle.fullname" . }}-storage.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{/* Client URLs of the storage, separated by commas. */}}
{{- define "pintle.storage.endpoints" -}}
{{- if .Values.storage.enabled }}
{{- if .Values.apiserver.etcdServers }}
{{- fail "apiserver.etcdServers: set storage.enabled to false, because the API servers use either the storage of this chart or these servers" }}
{{- end }}
{{- $urls := list }}
{{- range until (int .Values.storage.replicas) }}
{{- $urls = append $urls (printf "https://%s-storage-%d.%s:2379" (include "pintle.fullname" $) . (include "pintle.storage.host" $)) }}
{{- end }}
{{- join "," $urls }}
{{- else }}
{{- join "," .Values.apiserver.etcdServers | required "apiserver.etcdServers: list the client URLs of your etcd, because storage.enabled is false" }}
{{- end }}
{{- end }}

{{/* Names and peer URLs of all members, for --initial-cluster. */}}
{{- define "pintle.storage.members" -}}
{{- $members := list }}
{{- range until (int .Values.storage.replicas) }}
{{- $pod := printf "%s-storage-%d" (include "pintle.fullname" $) . }}
{{- $members = append $members (printf "%s=https://%s.%s:2380" $pod $pod (include "pintle.storage.host" $)) }}
{{- end }}
{{- join "," $members }}
{{- end }}

{{/* Flags that say which data a member has, as a map. A restore makes a new cluster, which needs a new token, and leaves
the old data in its directory. */}}
{{- define "pintle.storage.identity" -}}
{{- $suffix := "" }}
{{- with ((.Values.backup).restore).count }}
{{- $suffix = printf "-%d" (int .) }}
{{- end }}
{{- include "pintle.union" (list
  (dict
    "data-dir" (printf "/var/lib/pintle/data%s" $suffix)
    "initial-cluster-token" (printf "%s.%s%s" (include "pintle.fullname" .) .Release.Namespace $suffix))
  (pick (.Values.storage.extraArgs | default dict) "data-dir" "initial-cluster-token")) }}
{{- end }}

{{/* Values of the storage that also apply to Jobs, as a map. */}}
{{- define "pintle.storage.jobValues" -}}
{{- pick .Values.storage "imageTag" "imageDigest" "nodeSelector" "tolerations" "priorityClassName" | toYaml }}
{{- end }}

{{/* Variables for `pintle ctl`. Arguments: client URLs, directory with the certificates. */}}
{{- define "pintle.ctl.env" -}}
- name: ETCDCTL_ENDPOINTS
  value: {{ first . }}
- name: ETCDCTL_CACERT
  value: {{ last . }}/ca.crt
- name: ETCDCTL_CERT
  value: {{ last . }}/tls.crt
- name: ETCDCTL_KEY
  value: {{ last . }}/tls.key
{{- end }}
