{{- $apiserver := .Values.apiserver }}
{{- $tls := "/etc/pintle/tls" }}
{{- $flags := dict
  "advertise-address" ($apiserver.advertiseAddress | default "$(POD_IP)")
  "allow-privileged" true
  "authorization-mode" "Node,RBAC"
  "client-ca-file" (printf "%s/ca/ca.crt" $tls)
  "enable-admission-plugins" "NodeRestriction"
  "enable-bootstrap-token-auth" true
  "etcd-servers" (include "pintle.storage.endpoints" .)
  "etcd-cafile" (printf "%s/storage-client/ca.crt" $tls)
  "etcd-certfile" (printf "%s/storage-client/tls.crt" $tls)
  "etcd-keyfile" (printf "%s/storage-client/tls.key" $tls)
  "kubelet-client-certificate" (printf "%s/kubelet-client/tls.crt" $tls)
  "kubelet-client-key" (printf "%s/kubelet-client/tls.key" $tls)
  "kubelet-preferred-address-types" "InternalIP,ExternalIP,Hostname"
  "peer-advertise-ip" "$(POD_IP)"
  "peer-advertise-port" $apiserver.port
  "request-timeout" (printf "%ds" (int $apiserver.requestTimeoutSeconds))
  "secure-port" $apiserver.port
  "service-account-issuer" $apiserver.serviceAccountIssuer
  "service-account-key-file" (printf "%s/service-account/tls.key" $tls)
  "service-account-signing-key-file" (printf "%s/service-account/tls.key" $tls)
  "service-cluster-ip-range" $apiserver.serviceClusterIPRange
  "shutdown-delay-duration" (printf "%ds" (int $apiserver.shutdownDelaySeconds))
  "shutdown-watch-termination-grace-period" (printf "%ds" (int $apiserver.shutdownWatchSeconds))
  "tls-cert-file" (printf "%s/apiserver/tls.crt" $tls)
  "tls-private-key-file" (printf "%s/apiserver/tls.key" $tls)
}}
{{- $certificates := dict
  "apiserver" (list "tls.crt" "tls.key")
  "ca" (list "ca.crt")
  "kubeletClient" (list "tls.crt" "tls.key")
  "serviceAccount" (list "tls.key")
  "storageClient" (list "tls.crt" "tls.key" "ca.crt")
}}
{{- if include "pintle.apiserver.usesFrontProxy" . }}
{{- $_ := set $certificates "frontProxyClient" (list "tls.crt" "tls.key" "ca.crt") }}
{{- $flags = merge $flags (dict
  "peer-ca-file" (printf "%s/ca/ca.crt" $tls)
  "proxy-client-cert-file" (printf "%s/front-proxy-client/tls.crt" $tls)
  "proxy-client-key-file" (printf "%s/front-proxy-client/tls.key" $tls)
  "requestheader-allowed-names" "front-proxy-client"
  "requestheader-client-ca-file" (printf "%s/front-proxy-client/ca.crt" $tls)
  "requestheader-extra-headers-prefix" "X-Remote-Extra-"
  "requestheader-group-headers" "X-Remote-Group"
  "requestheader-username-headers" "X-Remote-User"
) }}
{{- end }}
{{- include "pintle.apiserver.checkStorageSwitch" . }}
{{- $readyz := "/readyz" }}
{{- if (.Values.events).enabled }}
{{- $urls := include "pintle.storage.urls" (list . "events") | replace "," ";" }}
{{- $_ := set $flags "etcd-servers-overrides" (printf "/events#%s,coordination.k8s.io/leases#%s" $urls $urls) }}
{{- /* All servers would be unready at once, although they can serve all other resources. A missing encryption key still fails it. */}}
{{- $readyz = "/readyz?exclude=etcd-override-0&exclude=etcd-override-readiness-0" }}
{{- end }}
{{- include "pintle.apiserver.checkEncryption" . }}
{{- $encryption := $apiserver.encryption | default dict }}
{{- if $encryption.secretName }}
{{- $_ := set $flags "encryption-provider-config" "/etc/pintle/encryption/config" }}
{{- $_ := set $flags "encryption-provider-config-automatic-reload" true }}
{{- end }}
{{- if ne (toString .Values.apiserver.balanceConnections) "false" }}
{{- $_ := set $flags "balance-connections" true }}
{{- end }}
{{- if $apiserver.crlConfigMap }}
{{- $_ := set $flags "client-crl-file" "/etc/pintle/crl/crl.pem" }}
{{- end }}
{{- $archive := .Values.archive | default dict }}
{{- /* With the credentials of the archivers, an API server could delete the archive. */}}
{{- $readsArchive := and $archive.enabled $archive.history (or $archive.historyCredentialsSecretName (not $archive.credentialsSecretName)) }}
{{- if $readsArchive }}
{{- $_ := set $flags "archive-url" $archive.url }}
{{- $_ := set $flags "archive-key-file" "/etc/pintle/archive/archive.key" }}
{{- end }}
{{- with .Values.kubernetesVersion }}
{{- $_ := set $flags "emulated-version" . }}
{{- end }}
{{- if include "pintle.usesIPv6" . }}
{{- $_ := set $flags "bind-address" "::" }}
{{- end }}
{{- if has (get ($apiserver.extraArgs | default dict) "anonymous-auth" | toString | lower) (list "false" "f" "0") }}
{{- fail "apiserver.extraArgs.anonymous-auth: the probes of the kubelet have no credentials; to limit anonymous requests to the health checks, set authentication-config instead (docs/install/helm.md#configure)" }}
{{- end }}
{{- $pod := dict "root" . "component" "apiserver" "values" $apiserver }}
{{- with $apiserver.configFiles }}
{{- /* Restarts the servers when a file changes: some are read only at the start. */}}
{{- $_ := set $pod "annotations" (dict "checksum/config" (toYaml . | sha256sum)) }}
{{- end }}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ include "pintle.fullname" . }}-apiserver
  labels:
    {{- include "pintle.labels" (list . "apiserver") | nindent 4 }}
spec:
  {{- with include "pintle.apiserver.replicas" . }}
  replicas: {{ . }}
  {{- end }}
  # A server stops when another one has become ready.
  strategy:
    type: RollingUpdate
    rollingUpdate:
      maxSurge: 1
      maxUnavailable: 0
  selector:
    matchLabels:
      {{- include "pintle.selector" (list . "apiserver") | nindent 6 }}
  template:
    metadata:
      {{- include "pintle.pod.metadata" $pod | nindent 6 }}
    spec:
      {{- include "pintle.pod" $pod | nindent 6 }}
      {{- include "pintle.spread" $pod | nindent 6 }}
      # The shutdown delay, then the longest request or the end of the watches, and some time to close connections.
      terminationGracePeriodSeconds: {{ add $apiserver.shutdownDelaySeconds (max $apiserver.requestTimeoutSeconds $apiserver.shutdownWatchSeconds) 15 }}
      containers:
        - name: apiserver
          image: {{ include "pintle.image" $pod }}
          {{- include "pintle.container" $pod | nindent 10 }}
          command: [pintle, apiserver]
          args:
            {{- include "pintle.flags" (list $flags $apiserver.extraArgs) | trim | nindent 12 }}
          {{- with and $readsArchive $archive.historyCredentialsSecretName }}
          envFrom:
            - secretRef: {name: {{ quote . }}, optional: true}
          {{- end }}
          env:
            - name: POD_IP
              valueFrom:
                fieldRef:
                  fieldPath: status.podIP
            {{- if and $readsArchive $archive.caConfigMap }}
            - {name: AWS_CA_BUNDLE, value: /etc/pintle/archive-ca/ca.crt}
            {{- end }}
            {{- include "pintle.extra" $apiserver.extraEnv | nindent 12 }}
          ports:
            - name: https
              containerPort: {{ $apiserver.port }}
          # Fails until the roles are loaded, which allow anonymous health checks. If the storage is down at the start, a
          # restart does not help: up to 30 minutes.
          startupProbe:
            httpGet: {path: "/livez?exclude=etcd", port: https, scheme: HTTPS}
            periodSeconds: 5
            timeoutSeconds: 15
            failureThreshold: 360
          # Without `etcd`: a restart does not repair the storage, but disconnects all watches.
          livenessProbe:
            httpGet: {path: "/livez?exclude=etcd", port: https, scheme: HTTPS}
            periodSeconds: 10
            timeoutSeconds: 15
            failureThreshold: 8
          readinessProbe:
            httpGet: {path: {{ quote $readyz }}, port: https, scheme: HTTPS}
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 3
          volumeMounts:
            {{- include "pintle.certificates.mounts" $certificates | trim | nindent 12 }}
            {{- with $apiserver.configFiles }}
            - name: config
              mountPath: /etc/pintle/config
              readOnly: true
            {{- end }}
            {{- if $encryption.secretName }}
            - name: encryption
              mountPath: /etc/pintle/encryption
              readOnly: true
            {{- end }}
            {{- if $apiserver.crlConfigMap }}
            - name: crl
              mountPath: /etc/pintle/crl
              readOnly: true
            {{- end }}
            {{- if $readsArchive }}
            {{- if $archive.caConfigMap }}
            - {name: archive-ca, mountPath: /etc/pintle/archive-ca, readOnly: true}
            {{- end }}
            - name: archive-key
              mountPath: /etc/pintle/archive
              readOnly: true
            {{- end }}
            {{- include "pintle.extra" $apiserver.extraVolumeMounts | nindent 12 }}
        {{- include "pintle.extra" $apiserver.extraContainers | nindent 8 }}
      volumes:
        {{- include "pintle.certificates.volumes" (list . $certificates) | trim | nindent 8 }}
        {{- with $apiserver.configFiles }}
        - name: config
          configMap:
            name: {{ include "pintle.fullname" $ }}-apiserver
        {{- end }}
        {{- with $encryption.secretName }}
        - name: encryption
          secret:
            secretName: {{ quote . }}
            defaultMode: 0440
            items:
              - {key: {{ $encryption.key | default "encryption.yaml" | quote }}, path: config}
        {{- end }}
        {{- with $apiserver.crlConfigMap }}
        - name: crl
          configMap:
            name: {{ quote . }}
        {{- end }}
        {{- if $readsArchive }}
        {{- with $archive.caConfigMap }}
        - name: archive-ca
          configMap: {name: {{ quote . }}, optional: true }
        {{- end }}
        - name: archive-key
          secret:
            secretName: {{ quote $archive.keySecretName }}
            # The API server works without its archive, so a missing Secret must not keep it from starting.
            optional: true
            defaultMode: 0440
        {{- end }}
        {{- include "pintle.extra" $apiserver.extraVolumes | nindent 8 }}
