apiVersion: admissionregistration.k8s.io/v1
kind: MutatingWebhookConfiguration
metadata:
  name: sidecar
webhooks:
- name: sidecar.example.com
  clientConfig:
    url: https://127.0.0.1:${PORT}/sidecar
    caBundle: ${CA_BUNDLE}
  rules:
  - apiGroups: [""]
    apiVersions: [v1]
    operations: [CREATE]
    resources: [pods]
  admissionReviewVersions: [v1]
  sideEffects: None
