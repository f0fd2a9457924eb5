{{- $name := printf "%s-restores" (include "pintle.fullname" .) }}
{{- $count := ((.Values.backup).restore).count | int }}
{{- $installed := ((lookup "v1" "ConfigMap" .Release.Namespace $name).data).count | int }}
{{- if lt $count $installed }}
{{- fail (printf "backup.restore.count: set it to %d, or the members start with their data from before that restore; if you want that, first lower the count in the ConfigMap %s" $installed $name) }}
{{- end }}
{{- if and (gt $count $installed) (not (include "pintle.isRestoring" .)) }}
{{- if include "pintle.storage.isInstalled" (list . "storage") }}
{{- fail "backup.restore.file: name the backup to restore, or the members start without data, because backup.restore.count was raised" }}
{{- end }}
{{- end }}
{{- if $count }}
# Remembers which directory of the volumes has the current data. Like them, it is kept after `helm uninstall`.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  labels:
    {{- include "pintle.labels" (list . "restore") | nindent 4 }}
  annotations:
    helm.sh/resource-policy: keep
data:
  count: {{ $count | quote }}
{{- end }}
