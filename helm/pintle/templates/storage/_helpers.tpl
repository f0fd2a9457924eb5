{{/*
A release has up to two storage clusters: "storage", and "events" for Events and Leases. Each name is that of a section of the
values, of a component, and of a Secret. Unless a comment names other arguments, a template takes (list . "storage").
*/}}

{{/* Names of the enabled clusters, as a list. Argument: root. */}}
{{- define "pintle.storage.clusters" -}}
{{- $clusters := list }}
{{- if .Values.storage.enabled }}
{{- $clusters = append $clusters "storage" }}
{{- end }}
{{- if (.Values.events).enabled }}
{{- if not .Values.storage.enabled }}
{{- fail "events.enabled: it needs storage.enabled; for servers outside this chart, set apiserver.extraArgs.etcd-servers-overrides" }}
{{- end }}
{{- include "pintle.requireDefaults" (list . "events" "replicas" "initialClusterState" "volume") }}
{{- $clusters = append $clusters "events" }}
{{- end }}
{{- toYaml $clusters }}
{{- end }}

{{/* Values of a cluster, as a map. Those that `events` lacks come from `storage`. */}}
{{- define "pintle.storage.values" -}}
{{- $values := (first .).Values }}
{{- include "pintle.union" (list $values.storage (get $values (last .))) }}
{{- end }}

{{/* Those values that also apply to Jobs, as a map. */}}
{{- define "pintle.storage.jobValues" -}}
{{- pick (include "pintle.storage.values" . | fromYaml) "imageTag" "imageDigest" "nodeSelector" "tolerations" "priorityClassName" | toYaml }}
{{- end }}

{{/* Name of a cluster's objects. */}}
{{- define "pintle.storage.name" -}}
{{ include "pintle.fullname" (first .) }}-{{ last . }}
{{- end }}

{{/* Host name of the members; the name of a pod and a dot before it name one member. */}}
{{- define "pintle.storage.host" -}}
{{ include "pintle.storage.name" . }}.{{ (first .).Release.Namespace }}.svc.{{ (first .).Values.clusterDomain }}
{{- end }}

{{/* Client URLs of the members, separated by commas. */}}
{{- define "pintle.storage.urls" -}}
{{- $urls := list }}
{{- range until (int (get (first .).Values (last .)).replicas) }}
{{- $urls = append $urls (printf "https://%s-%d.%s:2379" (include "pintle.storage.name" $) . (include "pintle.storage.host" $)) }}
{{- end }}
{{- join "," $urls }}
{{- end }}

{{/* Client URLs of the main storage, also if it is outside this chart. Argument: root. */}}
{{- define "pintle.storage.endpoints" -}}
{{- if .Values.storage.enabled }}
{{- if .Values.apiserver.etcdServers }}
{{- fail "apiserver.etcdServers: set storage.enabled to false, because the API servers use either the storage of this chart or these servers" }}
{{- end }}
{{- include "pintle.storage.urls" (list . "storage") }}
{{- else }}
{{- join "," .Values.apiserver.etcdServers | required "apiserver.etcdServers: list the client URLs of your etcd, because storage.enabled is false" }}
{{- end }}
{{- end }}

{{/* Names and peer URLs of all members, for --initial-cluster. */}}
{{- define "pintle.storage.members" -}}
{{- $members := list }}
{{- range until (int (get (first .).Values (last .)).replicas) }}
{{- $pod := printf "%s-%d" (include "pintle.storage.name" $) . }}
{{- $members = append $members (printf "%s=https://%s.%s:2380" $pod $pod (include "pintle.storage.host" $)) }}
{{- end }}
{{- join "," $members }}
{{- end }}

{{/* Not empty if the release has this cluster already. `helm template` can't know that. */}}
{{- define "pintle.storage.isInstalled" -}}
{{- if lookup "apps/v1" "StatefulSet" (first .).Release.Namespace (include "pintle.storage.name" .) }}true{{ end }}
{{- end }}

{{/* Whether members with an empty volume may found a cluster, as a map: `state` is new or existing, and `until` ends the consent.
Only Helm's own creation of the members implies it, for an hour. An upgrade can add the second cluster. */}}
{{- define "pintle.storage.founding" -}}
{{- $root := first . }}
{{- $own := get $root.Values (last .) }}
{{- $isMain := eq (last .) "storage" }}
{{- $isCreated := ternary $root.Release.IsInstall (include "pintle.storage.isInstalled" . | empty) $isMain }}
{{- $isAsked := eq ($own.initialClusterState | default "") "new" }}
{{- if or (eq ($own.initialClusterState | default "") "existing") (and $isMain (($root.Values.backup).restore).count) }}
state: existing
{{- else if $own.newClusterUntil }}
state: new
until: {{ quote $own.newClusterUntil }}
{{- else if and (or $isCreated $isAsked) (include "pintle.isConnected" $root) }}
state: new
until: {{ dateInZone "2006-01-02T15:04:05Z" (now | dateModify "1h") "UTC" | quote }}
{{- else if $isAsked }}
state: new
{{- else }}
state: existing
{{- /* With a time that has passed, the error of an empty member names the value. */}}
until: "1970-01-01T00:00:00Z"
{{- end }}
{{- end }}

{{/* Retention of the members' history; empty for none. An upgrade keeps what the release has, so it never begins to keep
deleted Secrets. The second cluster has only Events and Leases. */}}
{{- define "pintle.storage.history" -}}
{{- $root := first . }}
{{- $chosen := (get $root.Values (last .)).historyRetention }}
{{- if $chosen }}
{{- $chosen }}
{{- else if $root.Release.IsUpgrade }}
{{- $installed := lookup "apps/v1" "StatefulSet" $root.Release.Namespace (include "pintle.storage.name" .) }}
{{- dig "metadata" "annotations" "pintle.dev/history-retention" "" $installed }}
{{- else if eq (last .) "storage" }}
{{- "24h" }}
{{- end }}
{{- end }}

{{/* Flags that say which data a member has, as a map. A restore makes a new main cluster, which needs a new token, and
leaves the old data in its directory. */}}
{{- define "pintle.storage.identity" -}}
{{- $root := first . }}
{{- $count := (($root.Values.backup).restore).count | int }}
{{- $suffix := "" }}
{{- if and $count (eq (last .) "storage") }}
{{- $suffix = printf "-%d" $count }}
{{- end }}
{{- include "pintle.union" (list
  (dict
    "data-dir" (printf "/var/lib/pintle/data%s" $suffix)
    "initial-cluster-token" (printf "%s.%s%s" (include "pintle.fullname" $root) $root.Release.Namespace $suffix))
  (pick ((include "pintle.storage.values" . | fromYaml).extraArgs | default dict) "data-dir" "initial-cluster-token")) }}
{{- end }}

{{/* Data directories from before the last restore, separated by commas. A count may have been skipped, and a member ignores
those that don't exist. Besides the first one, the list has at most 100. */}}
{{- define "pintle.storage.superseded" -}}
{{- $count := (((first .).Values.backup).restore).count | int }}
{{- $hasOwnDirectory := hasKey ((include "pintle.storage.values" . | fromYaml).extraArgs | default dict) "data-dir" }}
{{- if and $count (eq (last .) "storage") (not $hasOwnDirectory) }}
{{- "/var/lib/pintle/data" }}
{{- range untilStep (sub $count 100 | max 1 | int) $count 1 }},/var/lib/pintle/data-{{ . }}{{ end }}
{{- end }}
{{- end }}

{{/* Command of a Job that connects to members. Nobody waits for it, so a busy node should delay it rather than fail it. */}}
{{- define "pintle.ctl.command" -}}
[pintle, ctl, --dial-timeout=30s, --command-timeout=30s]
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
