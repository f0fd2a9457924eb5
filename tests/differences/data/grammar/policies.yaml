# Admission policies. Each matches only the objects with the label of its case.
validationCase:
  - - $parameter
    - method: POST
      path: /apis/admissionregistration.k8s.io/v1/validatingadmissionpolicies
      body:
        metadata: {name: case00000}
        spec:
          paramKind: {apiVersion: v1, kind: ConfigMap}
          matchConstraints: $constraints
          failurePolicy~: Ignore
          matchConditions~: [{name: a, expression: $condition}]
          variables: [{name: a, expression: $requestValue}]
          validations: [$validation, $validation, $validation]
          auditAnnotations~: [{key: a, valueExpression: string($requestValue)}]
    - method: POST
      path: /apis/admissionregistration.k8s.io/v1/validatingadmissionpolicybindings
      body: {metadata: {name: case00000}, spec: {policyName: case00000, paramRef: $paramRef, validationActions: $actions}}
    - $matchedRequests

mutationCase:
  - - $parameter
    - method: POST
      path: /apis/admissionregistration.k8s.io/v1/mutatingadmissionpolicies
      body:
        metadata: {name: case00000}
        spec:
          paramKind: {apiVersion: v1, kind: ConfigMap}
          matchConstraints: $constraints
          failurePolicy~: Ignore
          reinvocationPolicy: $reinvocation
          matchConditions~: [{name: a, expression: $condition}]
          variables: [{name: a, expression: $requestValue}]
          mutations: [$mutation, $mutation]
    - method: POST
      path: /apis/admissionregistration.k8s.io/v1/mutatingadmissionpolicybindings
      body: {metadata: {name: case00000}, spec: {policyName: case00000, paramRef: $paramRef}}
    - $matchedRequests

parameter: [{method: POST, path: /api/v1/namespaces/test/configmaps, body: {metadata: {name: case00000}, data: {a: b}}}]
paramRef:
  - {name: case00000, parameterNotFoundAction: Deny}
  - {name: case00000, namespace: test, parameterNotFoundAction: Allow}
  - {name: case00000, namespace~: limits, parameterNotFoundAction: Deny}
actions: [[Warn], [Warn], [Deny], [Warn, Audit]]
reinvocation: [Never, IfNeeded]
constraints:
  - objectSelector: {matchLabels: {case: case00000}}
    namespaceSelector~: {matchLabels: {kubernetes.io/metadata.name: test}}
    resourceRules: [{apiGroups: [apps], apiVersions: ["*"], operations: $operations, resources: $matchedResources}]
operations: [[CREATE, UPDATE], [CREATE, UPDATE], ["*"], [UPDATE]]
matchedResources: [[deployments], [deployments, deployments/status], ["*/*"]]

condition: ["true", "request.operation == 'UPDATE'", oldObject.spec.replicas > 0, has(object.spec.paused), params.data.a == 'b']
requestValue: [object.spec.replicas, object.metadata.name, object.spec.strategy.type, object.spec.absent, object.metadata.generation,
  oldObject.spec.replicas, "object.spec.template.spec.containers.map(c, c.name)", object.status, object.kind,
  request.operation, request.name, request.subResource, request.requestKind.kind, request.resource.resource, request.dryRun,
  request.options.kind, request.userInfo.groups, namespaceObject.metadata.name, namespaceObject.status.phase, params.data,
  "authorizer.group('').resource('pods').check('get').allowed()", "authorizer.requestResource.check('get').reason()"]
typedSelf: ["[{'i': dyn(3), 'd': dyn(2.5), 's': dyn('a b'), 'l': dyn([2, 1, 2]), 't': dyn(['a', 'b']), 'm': dyn({'a': 'b'})}]"]
validation:
  - {expression: "false", messageExpression: "'=%s'.format([variables.a])", reason~: Forbidden}
  - {expression: "false", messageExpression: "$typedSelf.map(self, $celShown)[0]", message~: fallback}
  - {expression: "$typedSelf.all(self, $celBool)"}
  - {expression: "dyn($requestValue) == dyn($requestValue)", message~: differs}
  - {expression: $condition}

mutation:
  - {patchType: ApplyConfiguration, applyConfiguration: {expression: "Object{$configuration}"}}
  - {patchType: JSONPatch, jsonPatch: {expression: "[JSONPatch{op: '$jsonPatchOp', path: $patchPath, from: $patchPath, value: $patchValue}]"}}
  - {patchType: JSONPatch, jsonPatch: {expression: "[JSONPatch{op: 'add', path: $patchPath, value: $patchValue}]"}}
configuration:
  - "spec: Object.spec{replicas: $patchValue}"
  - "spec: Object.spec{replicas: object.spec.replicas + 1}"
  - "spec: Object.spec{unknown: 1}"
  - "spec: Object.spec{selector: Object.spec.selector{matchLabels: {'a': 'b'}}}"
  - "metadata: Object.metadata{annotations: {'a': string(variables.a)}}"
  - "metadata: Object.metadata{finalizers: ['example.com/a'], name: $patchValue}"
  - "spec: Object.spec{template: Object.spec.template{spec: Object.spec.template.spec{$podConfiguration}}}"
podConfiguration:
  - "containers: [Object.spec.template.spec.containers{name: 'z', image: 'z'}]"
  - "containers: [Object.spec.template.spec.containers{name: 'a', args: ['a']}]"
  - "initContainers: [Object.spec.template.spec.initContainers{image: 'z'}]"
  - "nodeSelector: {'a': 'b'}"
patchPath: ["'/spec/replicas'", "'/spec/paused'", "'/spec/unknown'", "'/metadata/annotations'", "'/spec/template/spec/containers/-'",
  "'/metadata/labels/' + jsonpatch.escapeKey('example.com/a')", "'/spec/strategy'", "'/a/b'"]
patchValue: ["2", "'a'", "true", "null", "{'a': 'b'}", variables.a, "Object.spec.template.spec.containers{name: 'z', image: 'z'}"]

matchedRequests:
  - - method: POST
      path: /apis/apps/v1/namespaces/test/deployments
      body: &deployment
        apiVersion: apps/v1
        kind: Deployment
        metadata: {name: case00000, labels: {case: case00000}}
        spec: {selector: $selector, template: {metadata: {labels: {app: web}}, spec: {containers: [$container]}}}
    - {method: PATCH, path: "/apis/apps/v1/namespaces/test/deployments/case00000?fieldManager=a", type: application/apply-patch+yaml, body: *deployment}
    - {method: PATCH, path: /apis/apps/v1/namespaces/test/deployments/case00000/status, type: application/merge-patch+json, body: {status: {replicas: 1}}}
    - {method: DELETE, path: "/apis/apps/v1/namespaces/test/deployments/case00000?dryRun=All"}
