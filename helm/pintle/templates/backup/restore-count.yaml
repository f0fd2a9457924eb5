{{- $name := printf "%s-restores" (include "pintle.fullname" .) }}
{{- $count := ((.Values.backup).restore).count | int }}
{{- $installed := ((lookup "v1" "ConfigMap" .Release.Namespace $name).data).count | int }}
{{- $restored := printf "/var/lib/pintle/data-%d" $installed }}
{{- if and (lt $count $installed) (ne (get (.Values.storage.extraArgs | default dict) "cancel-restore") $restored) }}
{{- fail (printf "backup.restore.count: set it to %d to use the data of that restore; if you have cancelled it, or want to, set storage.extraArgs.cancel-restore=%s (docs/install/helm.md#cancel-a-restore)" $installed $restored) }}
{{- end }}

{{- $members := lookup "apps/v1" "StatefulSet" .Release.Namespace (include "pintle.storage.name" (list . "storage")) }}
{{- if include "pintle.isRestoring" . }}
{{- if and (eq $count $installed) ($members.spec).replicas }}
{{- fail (printf "backup.restore.count: set it to %d for a new restore, because the members run with the data of %d; or empty backup.restore.file" (add1 $count) $count) }}
{{- end }}
{{- else if and (gt $count $installed) $members }}
{{- fail "backup.restore.file: name the backup to restore, or the members start without data, because backup.restore.count was raised" }}
{{- else if $count }}
{{- /* This upgrade would delete the Jobs, and start members without their data. */}}
{{- range include "pintle.restore.jobs" . | fromYamlArray }}
{{- $job := lookup "batch/v1" "Job" $.Release.Namespace . }}
{{- if and $job (not ($job.status).succeeded) }}
{{- fail (printf "backup.restore.file: keep it until the Job %s is complete; if it has failed, restore again with a higher backup.restore.count" .) }}
{{- end }}
{{- end }}
{{- end }}

# Remembers which directory of the volumes has the current data. Each revision has it, so that a rollback sets it back.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  labels:
    {{- include "pintle.labels" (list . "restore") | nindent 4 }}
  {{- if $count }}
  # Like the volumes, it is kept after `helm uninstall`.
  annotations:
    helm.sh/resource-policy: keep
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
  {{- end }}
data:
  count: {{ $count | quote }}
