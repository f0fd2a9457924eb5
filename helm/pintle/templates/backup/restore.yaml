{{- if include "pintle.isRestoring" . }}
{{- $restore := .Values.backup.restore }}
{{- if not .Values.storage.enabled }}
{{- fail "backup.restore.file: the chart restores only its own storage, but storage.enabled is false" }}
{{- end }}
{{- if not $restore.count }}
{{- fail "backup.restore.count: set it to 1 for the first restore, and raise it for each later one" }}
{{- end }}
{{- $cluster := list . "storage" }}
{{- $name := include "pintle.fullname" . }}
{{- $values := merge (pick .Values.storage "resources") (include "pintle.storage.jobValues" $cluster | fromYaml) }}
{{- $pod := dict "root" . "component" "restore" "values" $values }}
{{- range $ordinal, $job := include "pintle.restore.jobs" . | fromYamlArray }}
{{- $member := printf "%s-storage-%d" $name $ordinal }}
{{- $flags := dict
  "name" $member
  "initial-advertise-peer-urls" (printf "https://%s.%s:2380" $member (include "pintle.storage.host" $cluster))
  "initial-cluster" (include "pintle.storage.members" $cluster)
}}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $job }}
  labels:
    {{- include "pintle.labels" (list $ "restore") | nindent 4 }}
spec:
  # A second attempt would fail in the same way, or find the files of an interrupted one.
  backoffLimit: 0
  template:
    metadata:
      {{- include "pintle.pod.metadata" $pod | nindent 6 }}
    spec:
      restartPolicy: Never
      {{- include "pintle.pod" $pod | nindent 6 }}
      containers:
        - name: restore
          image: {{ include "pintle.image" $pod }}
          {{- include "pintle.container" $pod | nindent 10 }}
          command: [pintle, ctl, snapshot, restore]
          args:
            - {{ include "pintle.backup.directory" $ }}/{{ $restore.file }}
            {{- include "pintle.flags" (list $flags (include "pintle.storage.identity" $cluster | fromYaml)) | trim | nindent 12 }}
          volumeMounts:
            - name: backups
              mountPath: /backups
              readOnly: true
            - name: data
              mountPath: /var/lib/pintle
      volumes:
        - name: backups
          persistentVolumeClaim:
            claimName: {{ include "pintle.backup.claim" $ }}
        - name: data
          persistentVolumeClaim:
            claimName: data-{{ $member }}
{{- end }}
{{- end }}
