{{- /* Certificate that a CA of this chart signs. Arguments: root, key of certificates.secrets, fields of its spec. */}}
{{- define "pintle.certificate" }}
{{- $root := index . 0 }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ include "pintle.secret" (list $root (index . 1)) | quote }}
  labels:
    {{- include "pintle.labels" (list $root "certificates") | nindent 4 }}
spec:
  secretName: {{ include "pintle.secret" (list $root (index . 1)) | quote }}
  issuerRef:
    name: {{ include "pintle.fullname" $root }}-{{ index . 2 }}
  privateKey:
    algorithm: ECDSA
    rotationPolicy: Always
  {{- toYaml (index . 3) | nindent 2 }}
{{- end }}

{{- /* Self-signed certificate whose key is kept for ever, also after `helm uninstall`. Arguments: root, name of the Secret,
fields of its spec. */}}
{{- define "pintle.certificate.root" }}
{{- $root := index . 0 }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ index . 1 | quote }}
  labels:
    {{- include "pintle.labels" (list $root "certificates") | nindent 4 }}
  annotations:
    helm.sh/resource-policy: keep
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
spec:
  secretName: {{ index . 1 | quote }}
  issuerRef:
    name: {{ include "pintle.fullname" $root }}-self-signed
  duration: 87600h
  {{- toYaml (index . 2) | nindent 2 }}
{{- end }}

{{- /* CA and its Issuer. Arguments: root, end of the Issuer's name, name of the Secret, common name. */}}
{{- define "pintle.certificate.authority" }}
{{- $root := index . 0 }}
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: {{ include "pintle.fullname" $root }}-{{ index . 1 }}
  labels:
    {{- include "pintle.labels" (list $root "certificates") | nindent 4 }}
spec:
  ca:
    secretName: {{ index . 2 | quote }}
{{- include "pintle.certificate.root" (list $root (index . 2) (dict
  "commonName" (index . 3) "isCA" true "privateKey" (dict "algorithm" "ECDSA" "rotationPolicy" "Never"))) }}
{{- end }}

{{- if eq .Values.certificates.source "cert-manager" }}
{{- $name := include "pintle.fullname" . }}
{{- $client := dict "usages" (list "client auth") }}
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: {{ $name }}-self-signed
  labels:
    {{- include "pintle.labels" (list . "certificates") | nindent 4 }}
spec:
  selfSigned: {}
{{- include "pintle.certificate.authority" (list . "ca" (include "pintle.secret" (list . "ca")) "kubernetes-ca") }}
{{- include "pintle.certificate.root" (list . (include "pintle.secret" (list . "serviceAccount")) (dict
  "commonName" "service-accounts" "privateKey" (dict "algorithm" "RSA" "size" 2048 "rotationPolicy" "Never"))) }}

{{- $service := printf "%s-apiserver" $name }}
{{- $hosts := list "localhost" "kubernetes" "kubernetes.default" "kubernetes.default.svc" "kubernetes.default.svc.cluster.local"
  $service (printf "%s.%s" $service .Release.Namespace) (printf "%s.%s.svc" $service .Release.Namespace)
  (printf "%s.%s.svc.%s" $service .Release.Namespace .Values.clusterDomain) }}
{{- $addresses := list "127.0.0.1" (include "pintle.apiserver.serviceIP" .) }}
{{- with .Values.apiserver.advertiseAddress }}
{{- $addresses = append $addresses . }}
{{- end }}
{{- range .Values.apiserver.certSANs }}
{{- if regexMatch "^[0-9.]+$|:" . }}
{{- $addresses = append $addresses . }}
{{- else }}
{{- $hosts = append $hosts . }}
{{- end }}
{{- end }}
{{- include "pintle.certificate" (list . "apiserver" "ca" (dict
  "commonName" "kube-apiserver" "usages" (list "server auth") "dnsNames" (uniq $hosts) "ipAddresses" (uniq $addresses))) }}
{{- include "pintle.certificate" (list . "kubeletClient" "ca" (merge (dict
  "commonName" "kube-apiserver-kubelet-client" "subject" (dict "organizations" (list "system:masters"))) $client)) }}
{{- include "pintle.certificate" (list . "admin" "ca" (merge (dict
  "commonName" "kubernetes-admin" "subject" (dict "organizations" (list "system:masters"))) $client)) }}
{{- if (.Values.controllerManager).enabled }}
{{- include "pintle.certificate" (list . "controllerManager" "ca" (merge (dict "commonName" "system:kube-controller-manager") $client)) }}
{{- end }}
{{- if (.Values.scheduler).enabled }}
{{- include "pintle.certificate" (list . "scheduler" "ca" (merge (dict "commonName" "system:kube-scheduler") $client)) }}
{{- end }}
{{- if .Values.monitoring.serviceMonitor.enabled }}
{{- include "pintle.certificate" (list . "monitoring" "ca" (merge (dict
  "commonName" "prometheus" "subject" (dict "organizations" (list "system:monitoring"))) $client)) }}
{{- end }}

{{- if include "pintle.apiserver.usesFrontProxy" . }}
{{- /* The front proxy has its own CA: its clients can act as any user. */}}
{{- include "pintle.certificate.authority" (list . "front-proxy-ca" (printf "%s-front-proxy-ca" $name) "front-proxy-ca") }}
{{- include "pintle.certificate" (list . "frontProxyClient" "front-proxy-ca" (merge (dict "commonName" "front-proxy-client") $client)) }}
{{- end }}

{{- if .Values.storage.enabled }}
{{- /* The storage has its own CA: its clients can read and change everything. */}}
{{- include "pintle.certificate.authority" (list . "storage-ca" (printf "%s-storage-ca" $name) "storage-ca") }}
{{- range include "pintle.storage.clusters" . | fromYamlArray }}
{{- $host := include "pintle.storage.host" (list $ .) }}
{{- include "pintle.certificate" (list $ . "storage-ca" (dict
  "commonName" . "usages" (list "server auth" "client auth")
  "dnsNames" (list "localhost" $host (printf "*.%s" $host)) "ipAddresses" (list "127.0.0.1"))) }}
{{- end }}
{{- include "pintle.certificate" (list . "storageClient" "storage-ca" (merge (dict "commonName" "kube-apiserver") $client)) }}
{{- end }}
{{- end }}
