{{/*
Objects of kube-controller-manager or kube-scheduler. Argument: a description of the pod (_pods.tpl), which also has
  secret        key in certificates.secrets of its client certificate
  certificates  other Secrets that it mounts, with their keys
  flags         its flags, besides those that both programs have
  port          its HTTPS port
  livez, readyz paths of its probes
  emptyDir      optionally a directory that it can write to
*/}}
{{- define "pintle.controller" -}}
{{- $root := .root }}
{{- include "pintle.controller.checkVersion" . }}
{{- $name := printf "%s-%s" (include "pintle.fullname" $root) .component }}
{{- $labels := include "pintle.labels" (list $root .component) }}
{{- $selector := include "pintle.selector" (list $root .component) }}
{{- $certificates := merge (dict) .certificates (dict "ca" (list "ca.crt") .secret (list "tls.crt" "tls.key")) }}
{{- $kubeconfig := "/etc/pintle/config/kubeconfig" }}
{{- $flags := merge (dict
  "authentication-kubeconfig" $kubeconfig
  "authentication-skip-lookup" true
  "authorization-kubeconfig" $kubeconfig
  "client-ca-file" "/etc/pintle/tls/ca/ca.crt"
  "kubeconfig" $kubeconfig
  "leader-elect" true
  "secure-port" .port
) .flags }}
{{- $files := include "pintle.union" (list (dict "kubeconfig" (include "pintle.controller.kubeconfig" .)) .values.configFiles) }}
{{- $pod := set . "annotations" (dict "checksum/config" (sha256sum $files)) -}}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  labels:
    {{- $labels | nindent 4 }}
data:
  {{- $files | nindent 2 }}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}
  labels:
    {{- $labels | nindent 4 }}
spec:
  replicas: {{ if include "pintle.isRestoring" $root }}0{{ else }}{{ .values.replicas }}{{ end }}
  # Only the leader works, so a pod may stop first. That also frees its node for the new one.
  strategy:
    type: RollingUpdate
    rollingUpdate:
      maxSurge: 0
      maxUnavailable: 1
  selector:
    matchLabels:
      {{- $selector | nindent 6 }}
  template:
    metadata:
      {{- include "pintle.pod.metadata" $pod | nindent 6 }}
    spec:
      {{- include "pintle.pod" $pod | nindent 6 }}
      {{- include "pintle.spread" $pod | nindent 6 }}
      containers:
        - name: {{ .component }}
          image: {{ .values.image.repository }}:{{ .values.image.tag }}{{ with .values.image.digest }}@{{ . }}{{ end }}
          {{- include "pintle.container" $pod | nindent 10 }}
          command: [kube-{{ .component }}]
          args:
            {{- include "pintle.flags" (list $flags .values.extraArgs) | trim | nindent 12 }}
          {{- with .values.extraEnv }}
          env:
            {{- toYaml . | nindent 12 }}
          {{- end }}
          ports:
            - name: https
              containerPort: {{ .port }}
          startupProbe:
            httpGet: {path: {{ .livez }}, port: https, scheme: HTTPS}
            periodSeconds: 5
            timeoutSeconds: 15
            failureThreshold: 48
          livenessProbe:
            httpGet: {path: {{ .livez }}, port: https, scheme: HTTPS}
            periodSeconds: 10
            timeoutSeconds: 15
            failureThreshold: 8
          readinessProbe:
            httpGet: {path: {{ .readyz }}, port: https, scheme: HTTPS}
            periodSeconds: 5
            timeoutSeconds: 15
            failureThreshold: 3
          volumeMounts:
            {{- include "pintle.certificates.mounts" $certificates | trim | nindent 12 }}
            - name: config
              mountPath: /etc/pintle/config
              readOnly: true
            {{- with .emptyDir }}
            - name: empty
              mountPath: {{ . }}
            {{- end }}
            {{- include "pintle.extra" .values.extraVolumeMounts | nindent 12 }}
      volumes:
        {{- include "pintle.certificates.volumes" (list $root $certificates) | trim | nindent 8 }}
        - name: config
          configMap:
            name: {{ $name }}
        {{- if .emptyDir }}
        - name: empty
          emptyDir: {}
        {{- end }}
        {{- include "pintle.extra" .values.extraVolumes | nindent 8 }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}
  labels:
    {{- $labels | nindent 4 }}
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      {{- $selector | nindent 6 }}
{{- end }}

{{/* Kubeconfig of such a program. It names files, which the program reads again when they are renewed. */}}
{{- define "pintle.controller.kubeconfig" -}}
apiVersion: v1
kind: Config
clusters:
  - name: pintle
    cluster:
      server: https://{{ include "pintle.fullname" .root }}-apiserver.{{ .root.Release.Namespace }}.svc:{{ .root.Values.apiserver.port }}
      # A serving certificate of the user may lack the name of the Service, but pods of the new cluster need this one.
      tls-server-name: kubernetes.default.svc
      certificate-authority: /etc/pintle/tls/ca/ca.crt
users:
  - name: {{ .component }}
    user:
      client-certificate: /etc/pintle/tls/{{ .component }}/tls.crt
      client-key: /etc/pintle/tls/{{ .component }}/tls.key
contexts:
  - name: pintle
    context: {cluster: pintle, user: {{ .component }}}
current-context: pintle
{{ end }}

{{/* Fails if the program is newer than a chosen Kubernetes version: it would wait for APIs that are not served. */}}
{{- define "pintle.controller.checkVersion" -}}
{{- $chosen := .root.Values.kubernetesVersion }}
{{- $own := regexFind `^v?1\.[0-9]+` .values.image.tag }}
{{- $emulates := hasKey (.values.extraArgs | default dict) "emulated-version" }}
{{- if and $chosen $own (not $emulates) (semverCompare (printf ">%s.0" $chosen) $own) }}
{{- fail (printf "kubernetesVersion: kube-%s %s is newer than the API servers; set its image.tag to a release of %s" .component .values.image.tag $chosen) }}
{{- end }}
{{- end }}
