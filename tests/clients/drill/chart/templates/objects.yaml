apiVersion: v1
kind: ConfigMap
metadata:
  name: settings
  labels: {drill: "{{ .Release.Namespace }}"}
data:
  mode: "{{ .Values.mode }}"
  greeting: "{{ .Values.greeting }}"
  "{{ .Values.feature }}": "on"
---
# Another feature prunes this object, and adds a new one.
apiVersion: v1
kind: ConfigMap
metadata:
  name: "{{ .Values.feature }}"
  labels: {drill: "{{ .Release.Namespace }}"}
data: {a: b}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: "{{ .Release.Namespace }}"
  labels: {drill: "{{ .Release.Namespace }}"}
rules:
- {apiGroups: [""], resources: [nodes], verbs: ["{{ .Values.verb }}"]}
---
# Another role fails the upgrade, because the field is immutable.
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: app
  labels: {drill: "{{ .Release.Namespace }}"}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: "{{ .Values.role }}"}
