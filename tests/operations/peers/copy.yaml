# Objects that name a server. PORT is that of a listener of the test.
- path: /apis/apiextensions.k8s.io/v1/customresourcedefinitions
  metadata: {name: widgets.example.com}
  spec:
    group: example.com
    scope: Cluster
    names: {plural: widgets, kind: Widget}
    conversion:
      strategy: Webhook
      webhook: {conversionReviewVersions: [v1], clientConfig: {url: "https://127.0.0.1:PORT/convert"}}
    versions:
    - {name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object}}}
    - {name: v1beta1, served: true, storage: false, schema: {openAPIV3Schema: {type: object}}}
- path: /api/v1/nodes
  metadata: {name: worker}
  status:
    addresses: [{type: InternalIP, address: 127.0.0.1}]
    daemonEndpoints: {kubeletEndpoint: {Port: PORT}}
- path: /api/v1/namespaces/default/serviceaccounts
  metadata: {name: default}
- path: /api/v1/namespaces/default/pods
  metadata: {name: web}
  spec: {nodeName: worker, containers: [{name: web, image: web}]}
- path: /api/v1/namespaces/default/events
  metadata: {name: web.1}
  involvedObject: {namespace: default}
- path: /api/v1/namespaces/default/services
  metadata: {name: extension}
  spec: {type: ExternalName, externalName: localhost}
- path: /apis/apiregistration.k8s.io/v1/apiservices
  metadata: {name: v1.metrics.example.com}
  spec:
    group: metrics.example.com
    version: v1
    groupPriorityMinimum: 100
    versionPriority: 100
    insecureSkipTLSVerify: true
    service: {namespace: default, name: extension, port: PORT}
- path: /apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations
  metadata: {name: guard}
  webhooks:
  - name: guard.example.com
    admissionReviewVersions: [v1]
    sideEffects: None
    timeoutSeconds: 1
    clientConfig: {url: "https://127.0.0.1:PORT/validate"}
    rules: [{operations: [CREATE], apiGroups: [""], apiVersions: [v1], resources: [limitranges]}]
