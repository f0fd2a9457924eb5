apiVersion: admissionregistration.k8s.io/v1
kind: MutatingWebhookConfiguration
metadata:
  name: corrupt
webhooks:
- name: corrupt.example.com
  clientConfig:
    url: https://127.0.0.1:${PORT}/corrupt
    caBundle: ${CA_BUNDLE}
  rules:
  - apiGroups: [apps]
    apiVersions: [v1]
    operations: [CREATE, UPDATE]
    resources: [deployments]
  admissionReviewVersions: [v1]
  sideEffects: None
