{{- $service := .Values.apiserver.service }}
{{- range list "nodePort" "externalTrafficPolicy" }}
{{- if and (get $service .) (eq $service.type "ClusterIP") }}
{{- fail (printf "apiserver.service.%s: set apiserver.service.type to NodePort or LoadBalancer" .) }}
{{- end }}
{{- end }}
apiVersion: v1
kind: Service
metadata:
  name: {{ include "pintle.fullname" . }}-apiserver
  labels:
    {{- include "pintle.labels" (list . "apiserver") | nindent 4 }}
  {{- with $service.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ $service.type }}
  {{- include "pintle.ipFamilies" . | trim | nindent 2 }}
  {{- with $service.externalTrafficPolicy }}
  externalTrafficPolicy: {{ . }}
  {{- end }}
  {{- if eq $service.type "LoadBalancer" }}
  {{- with $service.loadBalancerClass }}
  loadBalancerClass: {{ . }}
  {{- end }}
  {{- with $service.loadBalancerSourceRanges }}
  loadBalancerSourceRanges:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  {{- end }}
  selector:
    {{- include "pintle.selector" (list . "apiserver") | nindent 4 }}
  ports:
    - name: https
      port: {{ .Values.apiserver.port }}
      targetPort: https
      {{- with $service.nodePort }}
      nodePort: {{ . }}
      {{- end }}
