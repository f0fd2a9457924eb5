# Requests that both servers get before the first case.
- {method: POST, path: /api/v1/namespaces, body: {metadata: {name: test}}}
- {method: POST, path: /api/v1/namespaces/test/serviceaccounts, body: {metadata: {name: default}, automountServiceAccountToken: false}}
# For LimitRanges and ResourceQuotas, which would affect other cases.
- {method: POST, path: /api/v1/namespaces, body: {metadata: {name: limits}}}
- {method: POST, path: /apis/scheduling.k8s.io/v1/priorityclasses, body: {metadata: {name: a}, value: 10}}
- method: POST
  path: /apis/node.k8s.io/v1/runtimeclasses
  body:
    metadata: {name: a}
    handler: a
    overhead: {podFixed: {cpu: 10m}}
    scheduling: {nodeSelector: {app: web}, tolerations: [{key: app, operator: Exists}]}
# Matches nothing. kube-apiserver stops its informer of ConfigMaps with the last policy that needs it, and then does not
# start it again.
- method: POST
  path: /apis/admissionregistration.k8s.io/v1/validatingadmissionpolicies
  body:
    metadata: {name: parameters}
    spec:
      paramKind: {apiVersion: v1, kind: ConfigMap}
      matchConstraints: {resourceRules: [{apiGroups: [none], apiVersions: [v1], operations: [CREATE], resources: [none]}]}
      validations: [{expression: "true"}]
- method: POST
  path: /apis/admissionregistration.k8s.io/v1/validatingadmissionpolicybindings
  body:
    metadata: {name: parameters}
    spec: {policyName: parameters, paramRef: {name: none, parameterNotFoundAction: Allow}, validationActions: [Deny]}
