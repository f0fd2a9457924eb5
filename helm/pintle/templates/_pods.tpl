{{/*
Parts of pods. Unless a comment names other arguments, a template takes a description of the pod:
(dict "root" $ "component" "storage" "values" .Values.storage)
*/}}

{{/* Labels and annotations of a pod. The description may have "annotations" of the chart. */}}
{{- define "pintle.pod.metadata" -}}
{{- $selector := include "pintle.selector" (list .root .component) | fromYaml -}}
labels:
  {{- include "pintle.union" (list .root.Values.commonLabels .values.podLabels $selector) | nindent 2 }}
{{- if or .annotations .values.podAnnotations }}
annotations:
  {{- include "pintle.union" (list .annotations .values.podAnnotations) | nindent 2 }}
{{- end }}
{{- end }}

{{/* Settings of all pods, with those of a component. */}}
{{- define "pintle.pod" -}}
# The pods make no requests to the surrounding cluster. Variables of its Services could change the configuration.
automountServiceAccountToken: false
enableServiceLinks: false
{{- with .root.Values.imagePullSecrets }}
imagePullSecrets:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .values.priorityClassName }}
priorityClassName: {{ quote . }}
{{- end }}
{{- with .values.nodeSelector }}
nodeSelector:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .values.tolerations }}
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
  {{- if and .values.port (lt (int .values.port) 1024) }}
  sysctls:
    - {name: net.ipv4.ip_unprivileged_port_start, value: "0"}
  {{- end }}
{{- end }}

{{/* Spreads the pods of a component over nodes and zones. */}}
{{- define "pintle.spread" -}}
{{- $selector := include "pintle.selector" (list .root .component) -}}
affinity:
  podAntiAffinity:
    {{- if eq .values.antiAffinity "required" }}
    requiredDuringSchedulingIgnoredDuringExecution:
      - topologyKey: kubernetes.io/hostname
        labelSelector:
          matchLabels:
            {{- $selector | nindent 12 }}
    {{- else }}
    preferredDuringSchedulingIgnoredDuringExecution:
      - weight: 100
        podAffinityTerm:
          topologyKey: kubernetes.io/hostname
          labelSelector:
            matchLabels:
              {{- $selector | nindent 14 }}
    {{- end }}
topologySpreadConstraints:
  - maxSkew: 1
    topologyKey: topology.kubernetes.io/zone
    whenUnsatisfiable: ScheduleAnyway
    labelSelector:
      matchLabels:
        {{- $selector | nindent 8 }}
{{- end }}

{{/* Pintle's image for a component. A digest decides over a tag, so the common digest must not follow a component's own tag. */}}
{{- define "pintle.image" -}}
{{- $image := .root.Values.image }}
{{- $digest := .values.imageDigest }}
{{- if not .values.imageTag }}
{{- $digest = $digest | default $image.digest }}
{{- end }}
{{- $image.repository }}:{{ coalesce .values.imageTag $image.tag .root.Chart.AppVersion }}{{ with $digest }}@{{ . }}{{ end }}
{{- end }}

{{/* Settings of all containers, with those of a component. */}}
{{- define "pintle.container" -}}
imagePullPolicy: {{ .root.Values.image.pullPolicy }}
{{- with .values.resources }}
resources:
  {{- toYaml . | nindent 2 }}
{{- end }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities:
    drop: [ALL]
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

{{/* Items that the user adds to a list of the chart. Argument: the items, which may be missing. */}}
{{- define "pintle.extra" -}}
{{- with . }}{{ toYaml . }}{{ end }}
{{- end }}

{{/* Volumes with certificates. Only the listed keys of each Secret are mounted.
Argument: (list . (dict "storageClient" (list "tls.crt" "tls.key"))) */}}
{{- define "pintle.certificates.volumes" -}}
{{- range $secret, $keys := last . }}
- name: {{ kebabcase $secret }}
  secret:
    secretName: {{ include "pintle.secret" (list (first $) $secret) | quote }}
    defaultMode: 0440
    items:
      {{- range $keys }}
      - {key: {{ . }}, path: {{ . }}}
      {{- end }}
{{- end }}
{{- end }}

{{/* Mounts of these volumes in /etc/pintle/tls. They are directories, so that the files follow the Secret.
Argument: (dict "storageClient" (list "tls.crt" "tls.key")) */}}
{{- define "pintle.certificates.mounts" -}}
{{- range $secret, $_ := . }}
- name: {{ kebabcase $secret }}
  mountPath: /etc/pintle/tls/{{ kebabcase $secret }}
  readOnly: true
{{- end }}
{{- end }}
