{{/*
`helm upgrade --reuse-values` renders this chart with the defaults of the installed one. So the templates must work without
the values that the first version of the chart lacked: `(.Values.backup).enabled` is empty if there is no `backup`.
*/}}

{{/* Fails if an enabled section lacks its defaults. Arguments: root, name of the section, keys that it needs. */}}
{{- define "pintle.requireDefaults" -}}
{{- $section := index . 1 }}
{{- range rest (rest .) }}
{{- if not (hasKey (get (first $).Values $section) .) }}
{{- fail (printf "%s.%s is missing: upgrade with --reset-then-reuse-values instead of --reuse-values" $section .) }}
{{- end }}
{{- end }}
{{- end }}

{{/* Not empty if Helm is connected to a cluster. Without that, as with Argo CD, every rendering looks like an installation. */}}
{{- define "pintle.isConnected" -}}
{{- if lookup "v1" "Service" .Release.Namespace "" }}true{{ end }}
{{- end }}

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
app.kubernetes.io/instance: {{ $root.Release.Name | quote }}
app.kubernetes.io/component: {{ last . }}
{{- end }}

{{/* Several maps as one. A later map replaces keys of an earlier one; a map may be missing. */}}
{{- define "pintle.union" -}}
{{- $union := dict }}
{{- range . }}
{{- range $key, $value := . }}
{{- $_ := set $union $key $value }}
{{- end }}
{{- end }}
{{- toYaml $union }}
{{- end }}

{{/* All labels of an object. Argument: (list . "storage"), which maps of more labels may follow. */}}
{{- define "pintle.labels" -}}
{{- $root := first . }}
{{- $own := include "pintle.selector" (slice . 0 2) | fromYaml }}
{{- $_ := set $own "app.kubernetes.io/version" $root.Chart.AppVersion }}
{{- $_ := set $own "app.kubernetes.io/managed-by" $root.Release.Service }}
{{- $_ := set $own "helm.sh/chart" (printf "%s-%s" $root.Chart.Name $root.Chart.Version | replace "+" "_") }}
{{- range $label, $_ := $root.Values.commonLabels }}
{{- if hasKey $own $label }}
{{- fail (printf "commonLabels: remove %s, which the chart sets itself" $label) }}
{{- end }}
{{- end }}
{{- include "pintle.union" (concat (list $root.Values.commonLabels $own) (rest (rest .))) }}
{{- end }}

{{/* IP families of a Service. */}}
{{- define "pintle.ipFamilies" -}}
{{- if and (eq (len (.Values.ipFamilies | default list)) 2) (not (.Values.ipFamilyPolicy | default "" | hasSuffix "DualStack")) }}
{{- fail "ipFamilies: two families need ipFamilyPolicy PreferDualStack or RequireDualStack" }}
{{- end }}
{{- with .Values.ipFamilyPolicy }}
ipFamilyPolicy: {{ . }}
{{- end }}
{{- with .Values.ipFamilies }}
ipFamilies: {{ toJson . }}
{{- end }}
{{- end }}

{{/* Not empty if a Service may send IPv6 connections. Servers then listen on `::`, which also accepts IPv4. */}}
{{- define "pintle.usesIPv6" -}}
{{- if or (has "IPv6" (.Values.ipFamilies | default list)) (.Values.ipFamilyPolicy | default "" | hasSuffix "DualStack") }}true{{ end }}
{{- end }}

{{/* Name of a Secret with certificates. Argument: (list . "storageClient") */}}
{{- define "pintle.secret" -}}
{{- $root := first . -}}
{{- get ($root.Values.certificates.secrets | default dict) (last .) | default (printf "%s-%s" (include "pintle.fullname" $root) (last . | kebabcase)) }}
{{- end }}

{{/* Label `job` of the series of a component. Argument: (list . "apiserver") */}}
{{- define "pintle.job" -}}
{{- $root := first . -}}
{{ get ($root.Values.monitoring.jobs | default dict) (last .) | default (printf "%s-%s" (include "pintle.fullname" $root) (last .)) }}
{{- end }}
