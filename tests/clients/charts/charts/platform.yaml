apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata:
  name: RELEASE-fast
  labels: {helm.sh/chart: platform-VERSION}
provisioner: csi.RELEASE.example.com
parameters: {type: ssd, iops: "3000"}
allowVolumeExpansion: true
volumeBindingMode: WaitForFirstConsumer
mountOptions: [noatime]
allowedTopologies:
- matchLabelExpressions:
  - {key: topology.kubernetes.io/zone, values: [a, b]}
---
apiVersion: storage.k8s.io/v1
kind: CSIDriver
metadata:
  name: csi.RELEASE.example.com
  labels: {helm.sh/chart: platform-VERSION}
spec:
  attachRequired: true
  podInfoOnMount: false
  volumeLifecycleModes: [Persistent, Ephemeral]
---
apiVersion: v1
kind: PersistentVolume
metadata:
  name: RELEASE-archive
  labels: {helm.sh/chart: platform-VERSION}
spec:
  capacity: {storage: 1Ti}
  accessModes: [ReadWriteMany]
  persistentVolumeReclaimPolicy: Retain
  storageClassName: slow
  nfs: {server: nfs.example.com, path: /exports/RELEASE}
---
apiVersion: networking.k8s.io/v1
kind: IngressClass
metadata:
  name: RELEASE-public
  labels: {helm.sh/chart: platform-VERSION}
spec:
  controller: example.com/ingress
  parameters: {apiGroup: example.com, kind: IngressParameters, name: public}
---
apiVersion: node.k8s.io/v1
kind: RuntimeClass
metadata:
  name: RELEASE-sandboxed
  labels: {helm.sh/chart: platform-VERSION}
handler: sandboxed
overhead: {podFixed: {memory: 120Mi, cpu: 250m}}
scheduling:
  nodeSelector: {sandboxed: "true"}
  tolerations: [{key: sandboxed, operator: Exists}]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata:
  name: RELEASE-policy
  labels: {helm.sh/chart: platform-VERSION}
webhooks:
- name: validate.RELEASE.example.com
  admissionReviewVersions: [v1]
  sideEffects: None
  failurePolicy: Ignore
  timeoutSeconds: 5
  clientConfig:
    service: {name: policy, namespace: RELEASE, path: /validate}
  rules:
  - {apiGroups: [apps], apiVersions: [v1], operations: [CREATE, UPDATE], resources: [deployments]}
  namespaceSelector:
    matchExpressions: [{key: kubernetes.io/metadata.name, operator: In, values: [nowhere]}]
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingWebhookConfiguration
metadata:
  name: RELEASE-sidecars
  labels: {helm.sh/chart: platform-VERSION}
webhooks:
- name: inject.RELEASE.example.com
  admissionReviewVersions: [v1]
  sideEffects: None
  failurePolicy: Ignore
  reinvocationPolicy: IfNeeded
  clientConfig:
    url: https://inject.example.com/RELEASE
  rules:
  - {apiGroups: [""], apiVersions: [v1], operations: [CREATE], resources: [pods], scope: Namespaced}
  objectSelector: {matchLabels: {inject: nowhere}}
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata:
  name: external-1
  namespace: RELEASE
  labels: {kubernetes.io/service-name: external, helm.sh/chart: platform-VERSION}
addressType: IPv4
endpoints:
- {addresses: [192.0.2.10], conditions: {ready: true}, zone: a}
- {addresses: [192.0.2.11], conditions: {ready: false}}
ports:
- {name: https, port: 443, protocol: TCP}
---
apiVersion: flowcontrol.apiserver.k8s.io/v1
kind: FlowSchema
metadata:
  name: RELEASE-agents
  labels: {helm.sh/chart: platform-VERSION}
spec:
  priorityLevelConfiguration: {name: workload-low}
  matchingPrecedence: 5000
  distinguisherMethod: {type: ByUser}
  rules:
  - subjects:
    - kind: ServiceAccount
      serviceAccount: {name: agent, namespace: RELEASE}
    resourceRules:
    - {apiGroups: ["*"], resources: ["*"], verbs: [list, watch], clusterScope: true, namespaces: ["*"]}
