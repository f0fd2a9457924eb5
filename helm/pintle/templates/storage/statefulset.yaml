{{- range $component := include "pintle.storage.clusters" . | fromYamlArray }}
{{- $cluster := list $ $component }}
{{- $values := include "pintle.storage.values" $cluster | fromYaml }}
{{- $isStopped := and (eq $component "storage") (include "pintle.isRestoring" $) }}
{{- $host := include "pintle.storage.host" $cluster }}
{{- $history := include "pintle.storage.history" $cluster }}
{{- $tls := printf "/etc/pintle/tls/%s" $component }}
{{- $certificates := dict $component (list "tls.crt" "tls.key" "ca.crt") }}
{{- $any := include "pintle.usesIPv6" $ | empty | ternary "0.0.0.0" "[::]" }}
{{- $pod := dict "root" $ "component" $component "values" $values }}
{{- $flags := dict
  "name" "$(POD_NAME)"
  "listen-client-urls" (printf "https://%s:2379" $any)
  "advertise-client-urls" (printf "https://$(POD_NAME).%s:2379" $host)
  "listen-peer-urls" (printf "https://%s:2380" $any)
  "initial-advertise-peer-urls" (printf "https://$(POD_NAME).%s:2380" $host)
  "listen-metrics-urls" (printf "http://%s:2381" $any)
  "cert-file" (printf "%s/tls.crt" $tls)
  "key-file" (printf "%s/tls.key" $tls)
  "trusted-ca-file" (printf "%s/ca.crt" $tls)
  "client-cert-auth" true
  "peer-cert-file" (printf "%s/tls.crt" $tls)
  "peer-key-file" (printf "%s/tls.key" $tls)
  "peer-trusted-ca-file" (printf "%s/ca.crt" $tls)
  "peer-client-cert-auth" true
  "peer-cert-allowed-hostname" $host
}}
{{- /* A Pod never starts without its claim, so an empty volume is really empty. */}}
{{- $_ := set $flags "replace-lost-member" true }}
{{- $flags = merge $flags (include "pintle.storage.identity" $cluster | fromYaml) }}
{{- with include "pintle.storage.superseded" $cluster }}
{{- $_ := set $flags "superseded-data-dirs" . }}
{{- end }}
{{- if $values.crlConfigMap }}
{{- $_ := set $flags "client-crl-file" "/etc/pintle/crl/crl.pem" }}
{{- $_ := set $flags "peer-crl-file" "/etc/pintle/crl/crl.pem" }}
{{- end }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ include "pintle.storage.name" $cluster }}
  labels:
    {{- include "pintle.labels" $cluster | nindent 4 }}
  {{- with $history }}
  annotations:
    pintle.dev/history-retention: {{ quote . }}
  {{- end }}
spec:
  serviceName: {{ include "pintle.storage.name" $cluster }}
  replicas: {{ if $isStopped }}0{{ else }}{{ $values.replicas }}{{ end }}
  # Members need each other to become ready.
  podManagementPolicy: Parallel
  updateStrategy:
    type: RollingUpdate
  persistentVolumeClaimRetentionPolicy:
    whenDeleted: Retain
    whenScaled: Retain
  selector:
    matchLabels:
      {{- include "pintle.selector" $cluster | nindent 6 }}
  template:
    metadata:
      {{- include "pintle.pod.metadata" $pod | nindent 6 }}
    spec:
      {{- include "pintle.pod" $pod | nindent 6 }}
      {{- include "pintle.spread" $pod | nindent 6 }}
      terminationGracePeriodSeconds: 95
      containers:
        - name: storage
          image: {{ include "pintle.image" $pod }}
          {{- include "pintle.container" $pod | nindent 10 }}
          command: [pintle, storage]
          args:
            {{- include "pintle.flags" (list $flags $values.extraArgs) | trim | nindent 12 }}
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            {{- with $history }}
            # The image of an earlier release ignores the variable, but would reject a flag.
            - name: ETCD_HISTORY_RETENTION
              value: {{ quote . }}
            {{- end }}
            # For `kubectl exec POD -- pintle ctl member list`.
            {{- include "pintle.ctl.env" (list "https://127.0.0.1:2379" $tls) | nindent 12 }}
            {{- include "pintle.extra" $values.extraEnv | nindent 12 }}
          envFrom:
            - configMapRef:
                name: {{ include "pintle.storage.name" $cluster }}
          ports:
            - name: client
              containerPort: 2379
            - name: peer
              containerPort: 2380
            - name: metrics
              containerPort: 2381
          # A start reads the log and the snapshot, and waits for other members at the installation: up to 30 minutes.
          startupProbe:
            httpGet: {path: /livez, port: metrics}
            periodSeconds: 5
            timeoutSeconds: 5
            failureThreshold: 360
          # It passes without a majority and with a full disk, which a restart would not repair.
          livenessProbe:
            httpGet: {path: /livez, port: metrics}
            periodSeconds: 10
            timeoutSeconds: 15
            failureThreshold: 8
          # A rolling update continues when this passes.
          readinessProbe:
            httpGet: {path: /readyz, port: metrics}
            periodSeconds: 5
            timeoutSeconds: 6
            failureThreshold: 3
          volumeMounts:
            - name: data
              mountPath: /var/lib/pintle
            {{- include "pintle.certificates.mounts" $certificates | trim | nindent 12 }}
            {{- if $values.crlConfigMap }}
            - name: crl
              mountPath: /etc/pintle/crl
              readOnly: true
            {{- end }}
            {{- include "pintle.extra" $values.extraVolumeMounts | nindent 12 }}
      volumes:
        {{- include "pintle.certificates.volumes" (list $ $certificates) | trim | nindent 8 }}
        {{- with $values.crlConfigMap }}
        - name: crl
          configMap:
            name: {{ quote . }}
        {{- end }}
        {{- include "pintle.extra" $values.extraVolumes | nindent 8 }}
  volumeClaimTemplates:
    - metadata:
        name: data
        # Can't be changed later, so it has no version and no common labels.
        labels:
          {{- include "pintle.selector" $cluster | nindent 10 }}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with $values.volume.storageClassName }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests:
            storage: {{ $values.volume.size }}
{{- end }}
