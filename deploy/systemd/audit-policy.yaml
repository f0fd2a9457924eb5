# Records who did what, without the bodies, which may have credentials. A change needs a restart of the API server.
apiVersion: audit.k8s.io/v1
kind: Policy
omitStages: [RequestReceived]
rules:
  # Health checks and heartbeats would hide all other requests.
  - level: None
    nonResourceURLs: ["/healthz*", "/livez*", "/readyz*"]
  - level: None
    verbs: [get, update]
    resources: [{group: coordination.k8s.io, resources: [leases]}]
  - level: None
    users: ["system:apiserver"]
    verbs: [get, list, watch]
  - level: Metadata
