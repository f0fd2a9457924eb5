# By the kind of a binding: a policy and a binding that are created after it. When they change the response to
# `probe`, the server has loaded the policy of the case too.
ValidatingAdmissionPolicyBinding:
  - method: POST
    path: /apis/admissionregistration.k8s.io/v1/validatingadmissionpolicies
    body:
      metadata: {name: marker-case00000}
      spec:
        matchConstraints: &constraints
          objectSelector: {matchLabels: {marker: case00000}}
          resourceRules: [{apiGroups: [""], apiVersions: [v1], operations: [CREATE], resources: [secrets]}]
        validations: [{expression: "false", message: is-loaded}]
  - method: POST
    path: /apis/admissionregistration.k8s.io/v1/validatingadmissionpolicybindings
    body: {metadata: {name: marker-case00000}, spec: {policyName: marker-case00000, validationActions: [Deny]}}

MutatingAdmissionPolicyBinding:
  - method: POST
    path: /apis/admissionregistration.k8s.io/v1/mutatingadmissionpolicies
    body:
      metadata: {name: marker-case00000}
      spec:
        matchConstraints: *constraints
        reinvocationPolicy: Never
        mutations:
          - patchType: JSONPatch
            jsonPatch: {expression: "[JSONPatch{op: 'add', path: '/type', value: 'is-loaded'}]"}
  - method: POST
    path: /apis/admissionregistration.k8s.io/v1/mutatingadmissionpolicybindings
    body: {metadata: {name: marker-case00000}, spec: {policyName: marker-case00000}}

probe:
  method: POST
  path: /api/v1/namespaces/test/secrets?dryRun=All
  body: {metadata: {name: marker, labels: {marker: case00000}}}
