# `stored` is an object in storage. `served` has values of the object that kube-apiserver serves in the preferred
# version, by path; null is a missing field.
- stored: {apiVersion: admissionregistration.k8s.io/v1beta1, kind: ValidatingWebhookConfiguration, webhooks: [
    {name: a.example.com, clientConfig: {service: {namespace: ns, name: s}}, rules: [{resources: [tabs]}]}]}
  served:
    webhooks: [{name: a.example.com, clientConfig: {service: {namespace: ns, name: s, port: 443}},
      rules: [{resources: [tabs], scope: "*"}], failurePolicy: Ignore, matchPolicy: Exact, namespaceSelector: {},
      objectSelector: {}, sideEffects: Unknown, timeoutSeconds: 30, admissionReviewVersions: [v1beta1]}]
- stored: {apiVersion: admissionregistration.k8s.io/v1beta1, kind: MutatingWebhookConfiguration, webhooks: [
    {name: a.example.com, clientConfig: {url: "https://127.0.0.1:1"}, failurePolicy: Fail}]}
  served:
    webhooks: [{name: a.example.com, clientConfig: {url: "https://127.0.0.1:1"}, failurePolicy: Fail,
      matchPolicy: Exact, namespaceSelector: {}, objectSelector: {}, sideEffects: Unknown, timeoutSeconds: 30,
      admissionReviewVersions: [v1beta1], reinvocationPolicy: Never}]
- stored: {apiVersion: admissionregistration.k8s.io/v1alpha1, kind: ValidatingAdmissionPolicy, spec: {}}
  served: {spec.failurePolicy: Fail}
- stored: {apiVersion: admissionregistration.k8s.io/v1alpha1, kind: ValidatingAdmissionPolicyBinding,
    spec: {policyName: p, paramRef: {name: a}, validationActions: [Deny]}}
  served: {spec.paramRef: {name: a, parameterNotFoundAction: Deny}}
- stored: {apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, spec: {group: example.com,
    scope: Cluster, names: {plural: tabs, kind: Tab},
    versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object}},
      additionalPrinterColumns: [{name: A, type: string, jsonPath: .a}]}]}}
  served:
    spec.preserveUnknownFields: null
    spec.versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object}},
      additionalPrinterColumns: [{name: A, type: string, jsonPath: .a}]}]
- stored: {apiVersion: apiregistration.k8s.io/v1beta1, kind: APIService, spec: {service: {namespace: ns, name: s}}}
  served: {spec.service.port: 443}
- stored: {apiVersion: extensions/v1beta1, kind: Deployment, spec: {rollbackTo: {revision: 3},
    template: {metadata: {labels: {app: a}}, spec: {containers: [{name: c, image: i}]}}}}
  served:
    metadata.labels: {app: a}
    metadata.annotations: {deprecated.deployment.rollback.to: "3"}
    spec.selector: {matchLabels: {app: a}}
    spec.strategy: {type: RollingUpdate, rollingUpdate: {maxUnavailable: 1, maxSurge: 1}}
    spec.revisionHistoryLimit: 2147483647
    spec.progressDeadlineSeconds: 2147483647
    spec.template.spec.dnsPolicy: ClusterFirst
- stored: {apiVersion: apps/v1beta1, kind: Deployment,
    metadata: {labels: {own: b}, annotations: {deprecated.deployment.rollback.to: "3"}},
    spec: {template: {metadata: {labels: {app: a}}, spec: {containers: [{name: c, image: i}]}}}}
  served:
    metadata.labels: {own: b}
    metadata.annotations: null
    spec.selector: {matchLabels: {app: a}}
    spec.strategy: {type: RollingUpdate, rollingUpdate: {maxUnavailable: 25%, maxSurge: 25%}}
    spec.revisionHistoryLimit: 2
- stored: {apiVersion: apps/v1beta2, kind: Deployment, spec: {template: {metadata: {labels: {app: a}}}}}
  served: {metadata.labels: null, spec.selector: null, spec.revisionHistoryLimit: 10}
- stored: {apiVersion: extensions/v1beta1, kind: DaemonSet, spec: {templateGeneration: 4,
    template: {metadata: {labels: {app: a}}, spec: {containers: [{name: c, image: i}]}}}}
  served:
    metadata.annotations: {deprecated.daemonset.template.generation: "4"}
    spec.selector: {matchLabels: {app: a}}
    spec.updateStrategy: {type: OnDelete}
- stored: {apiVersion: extensions/v1beta1, kind: ReplicaSet, spec: {selector: {matchLabels: {app: a}},
    template: {metadata: {labels: {app: a, tier: b}}, spec: {containers: [{name: c, image: i}]}}}}
  served: {metadata.labels: {app: a, tier: b}, spec.selector: {matchLabels: {app: a}}, spec.replicas: 1}
- stored: {apiVersion: apps/v1beta1, kind: StatefulSet,
    spec: {template: {metadata: {labels: {app: a}}, spec: {containers: [{name: c, image: i}]}}}}
  served: {spec.selector: {matchLabels: {app: a}}, spec.updateStrategy: {type: OnDelete}}
- stored: {apiVersion: autoscaling/v1, kind: HorizontalPodAutoscaler, spec: {maxReplicas: 3,
    scaleTargetRef: {kind: Deployment, name: d}, targetCPUUtilizationPercentage: 40}}
  served:
    spec.metrics: [{type: Resource, resource: {name: cpu, target: {type: Utilization, averageUtilization: 40}}}]
- stored: {apiVersion: certificates.k8s.io/v1beta1, kind: CertificateSigningRequest, spec: {request: YQ==},
    status: {conditions: [{type: Approved}]}}
  served:
    spec: {request: YQ==, signerName: kubernetes.io/legacy-unknown, usages: [digital signature, key encipherment]}
    status.conditions: [{type: Approved, status: "True", lastUpdateTime: null, lastTransitionTime: null}]
- stored: {apiVersion: discovery.k8s.io/v1beta1, kind: EndpointSlice, addressType: IPv4, endpoints: [
    {addresses: [10.0.0.1], nodeName: a, hints: {forZones: [{name: z}]},
      topology: {kubernetes.io/hostname: a, topology.kubernetes.io/zone: z}},
    {addresses: [10.0.0.2], topology: {kubernetes.io/hostname: b}}]}
  served:
    endpoints: [{addresses: [10.0.0.1], conditions: {}, nodeName: a, zone: z, hints: {forZones: [{name: z}]}},
      {addresses: [10.0.0.2], conditions: {}, deprecatedTopology: {kubernetes.io/hostname: b}}]
- stored: {apiVersion: events.k8s.io/v1beta1, kind: Event, regarding: {name: p}, note: text, deprecatedCount: 2}
  served: {involvedObject.name: p, message: text, count: 2}
- stored: {apiVersion: events.k8s.io/v1, kind: Event, regarding: {name: p}, note: text, reportingController: c}
  served: {involvedObject.name: p, message: text, reportingComponent: c}
- stored: {apiVersion: flowcontrol.apiserver.k8s.io/v1beta2, kind: PriorityLevelConfiguration,
    spec: {type: Limited, limited: {assuredConcurrencyShares: 7, limitResponse: {type: Reject}}}}
  served: {spec.limited.nominalConcurrencyShares: 7}
- stored: {apiVersion: flowcontrol.apiserver.k8s.io/v1beta3, kind: PriorityLevelConfiguration,
    spec: {type: Limited, limited: {limitResponse: {type: Reject}}}}
  served: {spec.limited.nominalConcurrencyShares: 30}
- stored: {apiVersion: flowcontrol.apiserver.k8s.io/v1beta3, kind: PriorityLevelConfiguration,
    metadata: {annotations: {flowcontrol.k8s.io/v1beta3-preserve-zero-concurrency-shares: ""}},
    spec: {type: Limited, limited: {limitResponse: {type: Reject}}}}
  served: {spec.limited.nominalConcurrencyShares: 0, metadata.annotations: null}
- stored: {apiVersion: extensions/v1beta1, kind: Ingress, spec: {backend: {serviceName: web, servicePort: 80},
    rules: [{http: {paths: [{backend: {serviceName: api, servicePort: https}},
      {path: /b, pathType: Exact, backend: {resource: {apiGroup: g, kind: K, name: r}}}]}}]}}
  served:
    spec: {defaultBackend: {service: {name: web, port: {number: 80}}}, rules: [{http: {paths: [
      {pathType: ImplementationSpecific, backend: {service: {name: api, port: {name: https}}}},
      {path: /b, pathType: Exact, backend: {resource: {apiGroup: g, kind: K, name: r}}}]}}]}
- stored: {apiVersion: networking.k8s.io/v1beta1, kind: IngressClass,
    spec: {controller: example.com/c, parameters: {kind: K, name: p}}}
  served: {spec.parameters: {kind: K, name: p, scope: null}}
- stored: {apiVersion: extensions/v1beta1, kind: NetworkPolicy, spec: {egress: [{ports: [{port: 53}]}]}}
  served: {spec.egress: [{ports: [{port: 53}]}], spec.policyTypes: [Ingress, Egress]}
- stored: {apiVersion: node.k8s.io/v1alpha1, kind: RuntimeClass,
    spec: {runtimeHandler: sandbox, overhead: {podFixed: {cpu: "1"}}, scheduling: {nodeSelector: {a: b}}}}
  served: {handler: sandbox, overhead.podFixed.cpu: "1", scheduling.nodeSelector: {a: b}, spec: null}
- stored: {apiVersion: policy/v1beta1, kind: PodDisruptionBudget, spec: {selector: {}}}
  served:
    spec.selector.matchExpressions: [{key: pdb.kubernetes.io/deprecated-v1beta1-empty-selector-match, operator: Exists}]
- stored: {apiVersion: policy/v1beta1, kind: PodDisruptionBudget, spec: {selector: {matchExpressions: [
    {key: pdb.kubernetes.io/deprecated-v1beta1-empty-selector-match, operator: DoesNotExist}]}}}
  served: {spec.selector: {}}
- stored: {apiVersion: policy/v1beta1, kind: PodDisruptionBudget, spec: {minAvailable: 1}}
  served: {spec: {minAvailable: 1}}
- stored: {apiVersion: policy/v1, kind: PodDisruptionBudget, spec: {selector: {matchLabels: {app: a},
    matchExpressions: [{key: pdb.kubernetes.io/deprecated-v1beta1-empty-selector-match, operator: Exists}]}}}
  served: {spec.selector: {matchLabels: {app: a}}}
- stored: {apiVersion: rbac.authorization.k8s.io/v1alpha1, kind: ClusterRole,
    rules: [{verbs: [get], apiGroups: [g], resources: [r], resourceNames: [a]}, {verbs: [get], nonResourceURLs: [/u]}]}
  served:
    rules: [{verbs: [get], apiGroups: [g], resources: [r], resourceNames: [a]}, {verbs: [get], nonResourceURLs: [/u]}]
- stored: {apiVersion: rbac.authorization.k8s.io/v1alpha1, kind: RoleBinding, roleRef: {kind: Role, name: r},
    subjects: [{kind: User, name: "*"}, {kind: ServiceAccount, apiVersion: v1, name: s},
      {kind: User, apiVersion: other/v1, name: u}, {kind: Robot, apiVersion: other/v1, name: r}]}
  served:
    roleRef.apiGroup: rbac.authorization.k8s.io
    subjects: [{kind: Group, apiGroup: rbac.authorization.k8s.io, name: "system:authenticated"},
      {kind: ServiceAccount, name: s}, {kind: User, apiGroup: rbac.authorization.k8s.io, name: u},
      {kind: Robot, apiGroup: other, name: r}]
- stored: {apiVersion: storage.k8s.io/v1beta1, kind: StorageClass, provisioner: p}
  served: {reclaimPolicy: Delete, volumeBindingMode: Immediate}
