{{/* Prefix of all names: the release, without a "pintle" twice. */}}
{{- define "pintle.fullname" -}}
{{- if .Values.fullnameOverride }}
{{- .Values.fullnameOverride }}
{{- else if contains "pintle" .Release.Name }}
{{- .Release.Name | trunc 40 | trimSuffix "-" }}
{{- else }}
{{- printf "%s-pintle" .Release.Name | trunc 40 | trimSuffix "-" }}
{{- end }}
{{- end }}

{{/* Labels that select the pods of a component. They never change. Argument: (list . "storage") */}}
{{- define "pintle.selector" -}}
{{- $root := first . -}}
app.kubernetes.io/name: pintle
app.kubernetes.io/instance: {{ $root.Release.Name }}
app.kubernetes.io/component: {{ last . }}
{{- end }}

{{/* All labels of an object. Argument: (list . "storage") */}}
{{- define "pintle.labels" -}}
{{- $root := first . -}}
{{ include "pintle.selector" . }}
app.kubernetes.io/version: {{ $root.Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ $root.Release.Service }}
helm.sh/chart: {{ printf "%s-%s" $root.Chart.Name $root.Chart.Version | replace "+" "_" }}
{{- end }}

{{/* Image of a component. Argument: (list . .Values.storage.imageTag) */}}
{{- define "pintle.image" -}}
{{- $root := first . -}}
{{ $root.Values.image.repository }}:{{ coalesce (last .) $root.Values.image.tag $root.Chart.AppVersion }}
{{- end }}

{{/* Name of a Secret with certificates. Argument: (list . "storageClient") */}}
{{- define "pintle.secret" -}}
{{- $root := first . -}}
{{- get $root.Values.certificates.secrets (last .) | default (printf "%s-%s" (include "pintle.fullname" $root) (last . | kebabcase)) }}
{{- end }}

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

{{/* Flags of the command line, sorted by name. Argument: a map of the chart's flags, a map that replaces some of them. */}}
{{- define "pintle.flags" -}}
{{- $flags := first . }}
{{- range $name, $value := last . }}
{{- $_ := set $flags $name $value }}
{{- end }}
{{- range $name, $value := $flags }}
{{- range kindIs "slice" $value | ternary $value (list $value) }}
- {{ printf "--%s=%s" $name (kindIs "string" . | ternary . (toJson .)) | quote }}
{{- end }}
{{- end }}
{{- end }}

{{/* Settings of all pods, with those of a component. Argument: (list . "storage") */}}
{{- define "pintle.pod" -}}
{{- $root := first . -}}
{{- $component := get $root.Values (last .) -}}
# The pods make no requests to the surrounding cluster. Variables of its Services could change the configuration.
automountServiceAccountToken: false
enableServiceLinks: false
{{- with $root.Values.imagePullSecrets }}
imagePullSecrets:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- with $component.priorityClassName }}
priorityClassName: {{ . }}
{{- end }}
{{- with $component.nodeSelector }}
nodeSelector:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- with $component.tolerations }}
tolerations:
  {{- toYaml . | nindent 2 }}
{{- end }}
securityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  # Gives the group access to volumes and private keys.
  fsGroup: 65532
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile:
    type: RuntimeDefault
  {{- if and (eq (last .) "apiserver") (lt (int $component.port) 1024) }}
  sysctls:
    - {name: net.ipv4.ip_unprivileged_port_start, value: "0"}
  {{- end }}
{{- end }}

{{/* Spreads the pods of a component over nodes and zones. Argument: (list . "storage") */}}
{{- define "pintle.spread" -}}
{{- $component := get (first .).Values (last .) -}}
affinity:
  podAntiAffinity:
    {{- if eq $component.antiAffinity "required" }}
    requiredDuringSchedulingIgnoredDuringExecution:
      - topologyKey: kubernetes.io/hostname
        labelSelector:
          matchLabels:
            {{- include "pintle.selector" . | nindent 12 }}
    {{- else }}
    preferredDuringSchedulingIgnoredDuringExecution:
      - weight: 100
        podAffinityTerm:
          topologyKey: kubernetes.io/hostname
          labelSelector:
            matchLabels:
              {{- include "pintle.selector" . | nindent 14 }}
    {{- end }}
topologySpreadConstraints:
  - maxSkew: 1
    topologyKey: topology.kubernetes.io/zone
    whenUnsatisfiable: ScheduleAnyway
    labelSelector:
      matchLabels:
        {{- include "pintle.selector" . | nindent 8 }}
{{- end }}

{{/* Security context of a container. */}}
{{- define "pintle.container.securityContext" -}}
allowPrivilegeEscalation: false
readOnlyRootFilesystem: true
capabilities:
  drop: [ALL]
{{- end }}

{{/* Volume with certificates. Mounted as a directory, so that the files follow the Secret. Only the listed keys are mounted.
Argument: (list . "storageClient" (list "tls.crt" "tls.key")) */}}
{{- define "pintle.certificates.volume" -}}
- name: {{ index . 1 | kebabcase }}
  secret:
    secretName: {{ include "pintle.secret" (list (index . 0) (index . 1)) }}
    defaultMode: 0440
    items:
      {{- range index . 2 }}
      - {key: {{ . }}, path: {{ . }}}
      {{- end }}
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

{{/* First address of apiserver.serviceClusterIPRange, which the Service `kubernetes` gets. */}}
{{- define "pintle.apiserver.serviceIP" -}}
{{- $range := .Values.apiserver.serviceClusterIPRange }}
{{- $parts := splitList "/" $range }}
{{- $address := first $parts }}
{{- if contains ":" $address }}
{{- printf "%s1" $address }}
{{- else }}
{{- $bytes := splitList "." $address }}
{{- $number := 0 }}
{{- range $bytes }}
{{- $number = add (mul $number 256) (int .) }}
{{- end }}
{{- $size := 1 }}
{{- range until (sub 32 (last $parts | int) | int) }}
{{- $size = mul $size 2 }}
{{- end }}
{{- if mod $number $size }}
{{- fail (printf "apiserver.serviceClusterIPRange: %s does not start at a multiple of its size" $range) }}
{{- end }}
{{- printf "%s.%d" (join "." (initial $bytes)) (last $bytes | int | add1) }}
{{- end }}
{{- end }}

{{/* Label `job` of the series of a component. Argument: (list . "apiserver") */}}
{{- define "pintle.job" -}}
{{- $root := first . -}}
{{ get $root.Values.monitoring.jobs (last .) | default (printf "%s-%s" (include "pintle.fullname" $root) (last .)) }}
{{- end }}
