{{- /* Pods of components of this release, as a list of peers. Arguments: root, components. */}}
{{- define "pintle.peers" -}}
{{- range rest . }}
- podSelector:
    matchLabels:
      {{- include "pintle.selector" (list (first $) .) | nindent 6 }}
{{- end }}
{{- end }}

{{- /* NetworkPolicy of a component, up to the list of its rules. Argument: (list . "storage") */}}
{{- define "pintle.networkPolicy" }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "pintle.fullname" (first .) }}-{{ last . }}
  labels:
    {{- include "pintle.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels:
      {{- include "pintle.selector" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
{{- end }}

{{- /* Rule for Prometheus. A rule without peers would allow everybody. Arguments: root, name of the port. */}}
{{- define "pintle.networkPolicy.metrics" }}
{{- with (first .).Values.networkPolicy.metricsFrom }}
    - ports: [{port: {{ last $ }}}]
      from:
        {{- toYaml . | nindent 8 }}
{{- end }}
{{- end }}

{{- if (.Values.networkPolicy).enabled }}
{{- include "pintle.requireDefaults" (list . "networkPolicy" "metricsFrom") }}

{{- include "pintle.networkPolicy" (list . "apiserver") }}
    - ports: [{port: https}]
      {{- with .Values.networkPolicy.apiserverFrom }}
      from:
        {{- include "pintle.peers" (list $ "apiserver" "controller-manager" "scheduler") | trim | nindent 8 }}
        {{- toYaml . | nindent 8 }}
      {{- end }}

{{- range include "pintle.storage.clusters" . | fromYamlArray }}
{{- include "pintle.networkPolicy" (list $ .) }}
    - ports: [{port: client}]
      from:
        {{- /* The hook runs before an upgrade changes this policy, so the list does not depend on values. Objects are moved
        between the clusters from a pod of a member. */}}
        {{- include "pintle.peers" (list $ "apiserver" "archive" "backup" "events" "health-check" "storage") | trim | nindent 8 }}
    - ports: [{port: peer}]
      from:
        {{- include "pintle.peers" (list $ .) | trim | nindent 8 }}
{{- include "pintle.networkPolicy.metrics" (list $ "metrics") }}
{{- end }}

{{- if (.Values.archive).enabled }}
{{- include "pintle.networkPolicy" (list . "archive") }}
{{- include "pintle.networkPolicy.metrics" (list . "metrics") }}
{{- end }}

{{- range list "controllerManager" "scheduler" }}
{{- if (index $.Values .).enabled }}
{{- include "pintle.networkPolicy" (list $ (kebabcase .)) }}
{{- include "pintle.networkPolicy.metrics" (list $ "https") }}
{{- end }}
{{- end }}
{{- end }}
