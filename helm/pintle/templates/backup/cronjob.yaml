{{- if (.Values.backup).enabled }}
{{- include "pintle.requireDefaults" (list . "backup" "schedule" "timeZone" "keep" "timeoutSeconds") }}
{{- $backup := .Values.backup }}
{{- $values := merge (pick $backup "resources" "podLabels" "podAnnotations") (include "pintle.storage.jobValues" (list . "storage") | fromYaml) }}
{{- $pod := dict "root" . "component" "backup" "values" $values }}
{{- $certificates := dict "storageClient" (list "tls.crt" "tls.key" "ca.crt") }}
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ include "pintle.fullname" . }}-backup
  labels:
    {{- include "pintle.labels" (list . "backup") | nindent 4 }}
spec:
  schedule: {{ $backup.schedule | quote }}
  timeZone: {{ $backup.timeZone | quote }}
  concurrencyPolicy: Forbid
  {{- if include "pintle.isRestoring" . }}
  suspend: true
  {{- end }}
  jobTemplate:
    metadata:
      labels:
        {{- include "pintle.labels" (list . "backup") | nindent 8 }}
    spec:
      backoffLimit: 2
      # A Job that hangs would prevent all later ones.
      activeDeadlineSeconds: {{ int $backup.timeoutSeconds }}
      template:
        metadata:
          {{- include "pintle.pod.metadata" $pod | nindent 10 }}
        spec:
          restartPolicy: Never
          {{- include "pintle.pod" $pod | nindent 10 }}
          containers:
            - name: backup
              image: {{ include "pintle.image" $pod }}
              {{- include "pintle.container" $pod | nindent 14 }}
              command: {{ include "pintle.ctl.command" $ }}
              args: [snapshot, rotate, {{ include "pintle.backup.directory" . }}, --keep={{ int $backup.keep }}]
              env:
                {{- include "pintle.ctl.env" (list (include "pintle.storage.endpoints" .) "/etc/pintle/tls/storage-client") | nindent 16 }}
              volumeMounts:
                {{- include "pintle.certificates.mounts" $certificates | trim | nindent 16 }}
                - name: backups
                  mountPath: /backups
          volumes:
            {{- include "pintle.certificates.volumes" (list . $certificates) | trim | nindent 12 }}
            - name: backups
              persistentVolumeClaim:
                claimName: {{ include "pintle.backup.claim" . }}
{{- end }}
