{{- if not (include "pintle.isRestoring" .) }}
{{- range $component := include "pintle.storage.clusters" . | fromYamlArray }}
{{- $cluster := list $ $component }}
{{- $tls := "/etc/pintle/tls/storage-client" }}
{{- $certificates := dict "storageClient" (list "tls.crt" "tls.key" "ca.crt") }}
{{- $pod := dict "root" $ "component" "health-check" "values" (include "pintle.storage.jobValues" $cluster | fromYaml) }}
---
# A rolling update restarts members although others are down, and can so lose the majority. This check stops an upgrade
# unless all members are healthy; `helm upgrade --no-hooks` skips it. `helm test` runs it, too.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "pintle.storage.name" $cluster }}-health
  labels:
    {{- include "pintle.labels" (list $ "health-check") | nindent 4 }}
  annotations:
    {{- if and (eq $component "events") (not (include "pintle.storage.isInstalled" $cluster)) }}
    # This upgrade creates the members.
    helm.sh/hook: test
    {{- else }}
    helm.sh/hook: pre-upgrade,test
    {{- end }}
    # Argo CD can't tell the first sync from an upgrade, and would wait for members that don't exist yet.
    argocd.argoproj.io/hook: PostSync
    argocd.argoproj.io/hook-delete-policy: BeforeHookCreation,HookSucceeded
    # A failed Job is kept until the next one, for its log.
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  backoffLimit: 2
  activeDeadlineSeconds: 120
  template:
    metadata:
      {{- include "pintle.pod.metadata" $pod | nindent 6 }}
    spec:
      restartPolicy: Never
      {{- include "pintle.pod" $pod | nindent 6 }}
      containers:
        - name: health
          image: {{ include "pintle.image" $pod }}
          {{- include "pintle.container" $pod | nindent 10 }}
          command: {{ include "pintle.ctl.command" $ }}
          args: [endpoint, health, --cluster]
          env:
            {{- include "pintle.ctl.env" (list (include "pintle.storage.urls" $cluster) $tls) | nindent 12 }}
          volumeMounts:
            {{- include "pintle.certificates.mounts" $certificates | trim | nindent 12 }}
      volumes:
        {{- include "pintle.certificates.volumes" (list $ $certificates) | trim | nindent 8 }}
{{- end }}
{{- end }}
