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
