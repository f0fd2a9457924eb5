apiVersion: v1
kind: Service
metadata:
  name: hello
spec:
  type: ExternalName
  externalName: localhost
---
apiVersion: apiregistration.k8s.io/v1
kind: APIService
metadata:
  name: v1.hello.example.com
spec:
  group: hello.example.com
  version: v1
  groupPriorityMinimum: 100
  versionPriority: 100
  service:
    namespace: default
    name: hello
    port: ${PORT}
  # A real extension server has a certificate for hello.default.svc, whose CA is in caBundle.
  insecureSkipTLSVerify: true
