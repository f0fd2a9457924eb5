{{- if include "pintle.apiserver.isAutoscaled" . }}
{{- $autoscaling := .Values.apiserver.autoscaling }}
{{- $maxReplicas := $autoscaling.maxReplicas | default 6 | int }}
{{- if lt $maxReplicas (int .Values.apiserver.replicas) }}
{{- fail "apiserver.autoscaling.maxReplicas: it must be at least apiserver.replicas" }}
{{- end }}
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata:
  name: {{ include "pintle.fullname" . }}-apiserver
  labels:
    {{- include "pintle.labels" (list . "apiserver") | nindent 4 }}
spec:
  scaleTargetRef:
    apiVersion: apps/v1
    kind: Deployment
    name: {{ include "pintle.fullname" . }}-apiserver
  minReplicas: {{ .Values.apiserver.replicas }}
  maxReplicas: {{ $maxReplicas }}
  # Not memory: each server holds all objects, so a further one saves little.
  metrics:
    - type: ContainerResource
      containerResource:
        container: apiserver
        name: cpu
        target:
          type: AverageValue
          averageValue: {{ $autoscaling.targetMilliCPU | default 1000 | int }}m
  # One server at a time: a new one needs minutes to get its share, and the clients of a stopped one all reconnect.
  behavior:
    scaleUp:
      stabilizationWindowSeconds: 60
      policies: [{type: Pods, value: 1, periodSeconds: 300}]
    scaleDown:
      stabilizationWindowSeconds: 1800
      policies: [{type: Pods, value: 1, periodSeconds: 600}]
{{- end }}
