{{/* Not empty while a backup is restored. All servers are stopped then, also the controller manager and the
scheduler: they would be unready, and `helm upgrade --wait` would never end. */}}
{{- define "pintle.isRestoring" -}}
{{- if ((.Values.backup).restore).file }}true{{ end }}
{{- end }}

{{/* Names of the Jobs of the restore backup.restore.count, as a list in the order of the members. */}}
{{- define "pintle.restore.jobs" -}}
{{- $jobs := list }}
{{- range until (int .Values.storage.replicas) }}
{{- $jobs = append $jobs (printf "%s-restore-%d-%d" (include "pintle.fullname" $) (int $.Values.backup.restore.count) .) }}
{{- end }}
{{- toYaml $jobs }}
{{- end }}

{{/* Directory of this release's backups. Their volume is mounted at /backups. */}}
{{- define "pintle.backup.directory" -}}
/backups/{{ include "pintle.fullname" . }}
{{- end }}

{{/* Name of the claim of that volume. */}}
{{- define "pintle.backup.claim" -}}
{{- .Values.backup.claimName | required "backup.claimName: create a PersistentVolumeClaim for the backups, and name it here" | quote }}
{{- end }}
