# The controller of Kubernetes 1.34 takes its orders from v1alpha1, which Pintle does not serve. This CRD stands in for it.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: storageversionmigrations.storagemigration.k8s.io
  annotations: {api-approved.kubernetes.io: "unapproved, only for a test"}
spec:
  group: storagemigration.k8s.io
  scope: Cluster
  names: {plural: storageversionmigrations, kind: StorageVersionMigration}
  versions:
  - name: v1alpha1
    served: true
    storage: true
    subresources: {status: {}}
    schema:
      openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: widgets.example.com}
spec:
  group: example.com
  scope: Namespaced
  names: {plural: widgets, kind: Widget}
  versions:
  - {name: v1, served: true, storage: true, schema: &schema {openAPIV3Schema: {type: object, properties: {size: {type: integer}}}}}
  - {name: v2, served: true, storage: false, schema: *schema}
---
{apiVersion: example.com/v1, kind: Widget, metadata: {name: large}, size: 9}
---
{apiVersion: example.com/v1, kind: Widget, metadata: {name: small, namespace: kube-public}, size: 1}
