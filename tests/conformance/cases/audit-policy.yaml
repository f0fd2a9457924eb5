# Policy of the server that runs audit.json.
apiVersion: audit.k8s.io/v1
kind: Policy
omitStages: [ResponseStarted]
rules:
  - level: None
    users: [audit-none]
  - level: None
    users: [audit-quiet]
    verbs: [get, list, watch]
  - level: RequestResponse
    users: [audit-quiet]
    omitStages: [RequestReceived]
  - level: Metadata
    users: [audit-body]
    resources: [{group: "", resources: [secrets, serviceaccounts/token]}]
    omitStages: [RequestReceived]
  - level: None
    users: [audit-body]
    resources: [{group: "", resources: [configmaps], resourceNames: [unaudited]}]
  - level: Request
    users: [audit-body]
    resources: [{group: "", resources: [configmaps, "pods/*"]}]
    omitStages: [RequestReceived]
  - level: RequestResponse
    users: [audit-body]
    resources: [{group: "", resources: [pods, services]}, {group: apps, resources: ["*"]}]
    omitStages: [RequestReceived]
    omitManagedFields: true
  - level: RequestResponse
    users: [audit-body]
    resources: [{group: batch}]
    omitStages: [RequestReceived]
    omitManagedFields: false
  - level: Metadata
    users: [audit-body]
    nonResourceURLs: [/version, "/healthz*"]
    omitStages: [RequestReceived]
  - level: Metadata
    users: [audit-body]
    namespaces: [default]
    omitStages: [RequestReceived]
  - level: Metadata
    users: [audit-body]
    namespaces: [""]
    resources: [{group: "", resources: [namespaces]}]
    omitStages: [RequestReceived]
  - level: Metadata
    users: [audit-stages]
    resources: [{group: "", resources: [configmaps]}]
  - level: Request
    users: [audit-stages]
    resources: [{group: "", resources: [secrets]}]
    omitStages: [ResponseComplete]
  - level: RequestResponse
    users: [audit-stages]
    resources: [{group: "", resources: [services]}]
  - level: Metadata
    userGroups: [audit-group]
    verbs: [create, delete, patch]
    omitStages: [RequestReceived]
  - level: Metadata
    users: ["system:anonymous"]
    nonResourceURLs: [/audit-anonymous]
    omitStages: [RequestReceived]
  - level: Metadata
    users: [alice]
    resources: [{group: "", resources: [podtemplates]}]
    omitStages: [RequestReceived]
  - level: RequestResponse
    users: [admin]
    resources: [{group: "", resources: [configmaps], resourceNames: [audited-by-admin]}]
    omitStages: [RequestReceived]
