{{- if (.Values.controllerManager).enabled }}
{{- include "pintle.requireDefaults" (list . "controllerManager" "image" "replicas" "signCertificates") }}
{{- $values := .Values.controllerManager }}
{{- $tls := "/etc/pintle/tls" }}
{{- /* It creates this directory at its start. */}}
{{- $plugins := "/var/lib/volume-plugins" }}
{{- $certificates := dict "serviceAccount" (list "tls.key") }}
{{- $flags := dict
  "controllers" "*,bootstrapsigner,tokencleaner"
  "flex-volume-plugin-dir" $plugins
  "root-ca-file" (printf "%s/ca/ca.crt" $tls)
  "service-account-private-key-file" (printf "%s/service-account/tls.key" $tls)
  "use-service-account-credentials" true
}}
{{- if $values.signCertificates }}
{{- $_ := set $certificates "ca" (list "ca.crt" "tls.crt" "tls.key") }}
{{- $_ := set $flags "cluster-signing-cert-file" (printf "%s/ca/tls.crt" $tls) }}
{{- $_ := set $flags "cluster-signing-key-file" (printf "%s/ca/tls.key" $tls) }}
{{- end }}
{{- with $values.clusterCIDR }}
{{- $_ := set $flags "allocate-node-cidrs" true }}
{{- $_ := set $flags "cluster-cidr" . }}
{{- $_ := set $flags "service-cluster-ip-range" $.Values.apiserver.serviceClusterIPRange }}
{{- end }}
{{ include "pintle.controller" (dict "root" . "component" "controller-manager" "values" $values
  "secret" "controllerManager" "certificates" $certificates "flags" $flags
  "port" 10257 "livez" "/healthz" "readyz" "/healthz" "emptyDir" $plugins) }}
{{- end }}
