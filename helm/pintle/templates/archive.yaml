{{- if (.Values.archive).enabled }}
{{- include "pintle.requireDefaults" (list . "archive" "replicas" "retention") }}
{{- $archive := .Values.archive }}
{{- $name := printf "%s-archive" (include "pintle.fullname" .) }}
{{- $values := merge (pick $archive "resources" "podLabels" "podAnnotations") (include "pintle.storage.jobValues" (list . "storage") | fromYaml) }}
{{- $pod := dict "root" . "component" "archive" "values" $values }}
{{- $certificates := dict "storageClient" (list "tls.crt" "tls.key" "ca.crt") }}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}
  labels:
    {{- include "pintle.labels" (list . "archive") | nindent 4 }}
spec:
  replicas: {{ if include "pintle.isRestoring" . }}0{{ else }}{{ int $archive.replicas }}{{ end }}
  selector:
    matchLabels:
      {{- include "pintle.selector" (list . "archive") | nindent 6 }}
  template:
    metadata:
      {{- include "pintle.pod.metadata" $pod | nindent 6 }}
    spec:
      {{- include "pintle.pod" $pod | nindent 6 }}
      {{- include "pintle.spread" $pod | nindent 6 }}
      {{- with $archive.serviceAccountName }}
      serviceAccountName: {{ quote . }}
      {{- end }}
      containers:
        - name: archive
          image: {{ include "pintle.image" $pod }}
          {{- include "pintle.container" $pod | nindent 10 }}
          command: [pintle, ctl, archive, run]
          args:
            - {{ print "--retention=" $archive.retention | quote }}
            - --listen-metrics-urls=http://{{ if include "pintle.usesIPv6" . }}[::]{{ else }}0.0.0.0{{ end }}:2382
          ports:
            - {name: metrics, containerPort: 2382}
          {{- with $archive.credentialsSecretName }}
          envFrom:
            - secretRef: {name: {{ quote . }}}
          {{- end }}
          env:
            - name: PINTLE_ARCHIVE
              value: {{ $archive.url | required "archive.url: name a bucket, such as s3://backups/prod" | quote }}
            - name: PINTLE_ARCHIVE_KEY_FILE
              value: /etc/pintle/archive/archive.key
            {{- if $archive.caConfigMap }}
            - {name: AWS_CA_BUNDLE, value: /etc/pintle/archive-ca/ca.crt}
            {{- end }}
            {{- include "pintle.ctl.env" (list (include "pintle.storage.endpoints" .) "/etc/pintle/tls/storage-client") | nindent 12 }}
          volumeMounts:
            {{- include "pintle.certificates.mounts" $certificates | trim | nindent 12 }}
            {{- if $archive.caConfigMap }}
            - {name: archive-ca, mountPath: /etc/pintle/archive-ca, readOnly: true}
            {{- end }}
            - name: archive-key
              mountPath: /etc/pintle/archive
              readOnly: true
      volumes:
        {{- include "pintle.certificates.volumes" (list . $certificates) | trim | nindent 8 }}
        {{- with $archive.caConfigMap }}
        - name: archive-ca
          configMap: {name: {{ quote . }} }
        {{- end }}
        - name: archive-key
          secret:
            secretName: {{ $archive.keySecretName | required "archive.keySecretName: create a Secret with the key archive.key, and name it here" | quote }}
            defaultMode: 0440
{{- if .Values.monitoring.serviceMonitor.enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ $name }}
  labels:
    {{- include "pintle.labels" (list . "archive" .Values.monitoring.serviceMonitor.labels) | nindent 4 }}
spec:
  selector:
    matchLabels:
      {{- include "pintle.selector" (list . "archive") | nindent 6 }}
  podMetricsEndpoints:
    - port: metrics
      interval: {{ .Values.monitoring.serviceMonitor.interval }}
      relabelings:
        - targetLabel: job
          replacement: {{ include "pintle.job" (list . "archive") | quote }}
{{- end }}
{{- end }}
