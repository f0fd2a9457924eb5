{{/* First address of the primary range in apiserver.serviceClusterIPRange, which the Service `kubernetes` gets. */}}
{{- define "pintle.apiserver.serviceIP" -}}
{{- $range := .Values.apiserver.serviceClusterIPRange | splitList "," | first }}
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

{{/* Not empty if apiserver.extraArgs has certificates for the front proxy. The chart's allowed name would reject them. */}}
{{- define "pintle.apiserver.hasOwnFrontProxy" -}}
{{- if pick (.Values.apiserver.extraArgs | default dict) "requestheader-client-ca-file" "proxy-client-cert-file" }}true{{ end }}
{{- end }}

{{/* Not empty if the chart sets the flags of the front proxy. A pod never starts without a Secret that it mounts, and
installations from before this Secret don't have it. So unless cert-manager creates it, the user must name it. */}}
{{- define "pintle.apiserver.usesFrontProxy" -}}
{{- if not (include "pintle.apiserver.hasOwnFrontProxy" .) }}
{{- if or (eq .Values.certificates.source "cert-manager") (.Values.certificates.secrets).frontProxyClient }}true{{ end }}
{{- end }}
{{- end }}

{{/* Fails if an upgrade adds or removes the second storage cluster in a rolling update. Old and new servers would have
different Leases, so each controller could have two leaders. */}}
{{- define "pintle.apiserver.checkStorageSwitch" -}}
{{- $installed := lookup "apps/v1" "Deployment" .Release.Namespace (printf "%s-apiserver" (include "pintle.fullname" .)) }}
{{- $hadEvents := include "pintle.storage.isInstalled" (list . "events") }}
{{- $changes := ne (empty $hadEvents) (empty (.Values.events).enabled) }}
{{- if and $changes ($installed.spec).replicas .Values.apiserver.replicas }}
{{- fail "events.enabled: to change it, stop the API servers with apiserver.replicas=0, and move the Events and Leases (docs/install/helm.md#second-storage-cluster)" }}
{{- end }}
{{- end }}

{{/* Fails if a new release would store Secrets in plain text unasked. Without a connection to a cluster, a release counts as new if
its values let the members found a cluster. */}}
{{- define "pintle.apiserver.checkEncryption" -}}
{{- $encryption := .Values.apiserver.encryption | default dict }}
{{- $isDecided := or $encryption.secretName $encryption.allowPlainSecrets (get (.Values.apiserver.extraArgs | default dict) "encryption-provider-config") }}
{{- $mayFound := eq (include "pintle.storage.founding" (list . "storage") | fromYaml).state "new" }}
{{- if and .Release.IsInstall (not $isDecided) (or $mayFound (include "pintle.isConnected" .)) }}
{{- fail "apiserver.encryption.secretName: name a Secret with an EncryptionConfiguration, because volumes, history and backups would keep Secrets in plain text (docs/install/helm.md#install); to accept that, set apiserver.encryption.allowPlainSecrets=true" }}
{{- end }}
{{- end }}

{{/* Not empty if an autoscaler sets the number of servers. It must not start servers that have to be stopped. */}}
{{- define "pintle.apiserver.isAutoscaled" -}}
{{- if and (.Values.apiserver.autoscaling).enabled .Values.apiserver.replicas (not (include "pintle.isRestoring" .)) }}true{{ end }}
{{- end }}

{{/* Replicas of the Deployment; empty if they are left to the autoscaler. An upgrade keeps the current number, because
removing the field would reset it to 1. */}}
{{- define "pintle.apiserver.replicas" -}}
{{- if include "pintle.isRestoring" . }}0
{{- else if not (include "pintle.apiserver.isAutoscaled" .) }}{{ .Values.apiserver.replicas }}
{{- else }}
{{- with lookup "apps/v1" "Deployment" .Release.Namespace (printf "%s-apiserver" (include "pintle.fullname" .)) }}
{{- .spec.replicas | default $.Values.apiserver.replicas }}
{{- end }}
{{- end }}
{{- end }}
