# Valid objects of the built-in kinds. Kinds with many fields appear several times.
object: [$storedObject, $storedObject, $storedObject, $storedObject, $storedObject, $storedObject, $dryRunObject]
storedObject: [$pod, $pod, $workload, $workload, $service, $core, $core, $networking, $storage, $devices, $access, $admission, $other]

pod: [{apiVersion: v1, kind: Pod, spec: $podSpec}]
podSpec:
  - containers: [$container]
  - containers: [$container, {name: b, image: web, ports~: [{containerPort: 81, hostPort~: 81}]}]
    initContainers~: [{name: init, image: "web:1", restartPolicy~: Always, resources~: $resources}]
    nodeName~: node
    hostNetwork~: true
    terminationGracePeriodSeconds~: 5
  - containers: [{name: a, image: "web:1", volumeMounts: [{name: a, mountPath: /a}]}]
    volumes: [$volume]
  - containers: [$container]
    os~: {name: windows}
    hostUsers~: false
    automountServiceAccountToken~: true
    resources~: $resources
    schedulingGates~: [{name: a}]
    tolerations~: [{key: a, operator: Exists, effect: NoExecute, tolerationSeconds: 5}]
    resourceClaims~: [{name: a, resourceClaimName: a}]
container:
  - name: a
    image: "web:1"
    ports~: [{name: http, containerPort: 80}, {containerPort: 53, protocol: UDP}]
    env~: [{name: A, value: a}, {name: B, valueFrom: {fieldRef: {fieldPath: metadata.name}}}]
    resources~: $resources
resources:
  - {requests: {cpu: 100m}}
  - {limits: {cpu: "1", memory: 64Mi}}
  - {requests: {cpu: 100m, memory: 32Mi}, limits: {cpu: "2", memory: 1Gi}}
volume:
  - {name: a, emptyDir: {}}
  - {name: a, configMap: {name: a, items: [{key: a, path: a}]}}
  - {name: a, downwardAPI: {items: [{path: a, resourceFieldRef: {containerName: a, resource: limits.cpu}}]}}
  - {name: a, projected: {sources: [{secret: {name: a}}, {serviceAccountToken: {path: a}}]}}
  - {name: a, ephemeral: {volumeClaimTemplate: {spec: $claimSpec}}}
  - {name: a, $volumeSource: $volumeFields}
# With the required fields of all sources; the servers drop those that one does not have.
volumeSource: [iscsi, nfs, fc, csi, rbd, cephfs, flexVolume, azureDisk, azureFile, glusterfs, scaleIO, storageos, quobyte, cinder,
  gcePersistentDisk, awsElasticBlockStore, portworxVolume, vsphereVolume, hostPath]
volumeFields:
  - {path: /a, server: a, driver: a.invalid}
  - {targetPortal: a, iqn: "iqn.2001-04.com.example:a", lun: 1}
  - {monitors: [a], image: a}
  - {volumeID: a}
  - {}

template: [{metadata: {labels: {app: web}}, spec: $podSpec}]
selector: [{matchLabels: {app: web}}]
workload:
  - apiVersion: apps/v1
    kind: Deployment
    spec: {selector: $selector, template: $template, replicas~: 2, strategy~: {rollingUpdate: {maxSurge: 1, maxUnavailable: "10%"}}}
  - {apiVersion: apps/v1, kind: ReplicaSet, spec: {selector: $selector, template: $template}}
  - apiVersion: apps/v1
    kind: DaemonSet
    spec: {selector: $selector, template: $template, updateStrategy~: {rollingUpdate: {maxSurge: 1, maxUnavailable: 0}}}
  - apiVersion: apps/v1
    kind: StatefulSet
    spec: {selector: $selector, template: $template, volumeClaimTemplates~: [{metadata: {name: data}, spec: $claimSpec}]}
  - {apiVersion: batch/v1, kind: Job, spec: $jobSpec}
  - {apiVersion: batch/v1, kind: Job, spec: $jobSpec}
  - {apiVersion: batch/v1, kind: CronJob, spec: {schedule: "* * * * *", jobTemplate: {spec: $jobSpec}}}
  - {apiVersion: v1, kind: ReplicationController, spec: {template: $template, selector~: {app: web}}}
  - {apiVersion: v1, kind: PodTemplate, template: $template}
jobTemplate: [{spec: {restartPolicy: Never, containers: [$container]}}]
jobSpec:
  - {template: $jobTemplate, suspend~: true, completions~: 2}
  - template: $jobTemplate
    completionMode: Indexed
    completions: 3
    parallelism~: 3
    backoffLimitPerIndex~: 1
    successPolicy~: {rules: [{succeededIndexes: "0-1", succeededCount: 1}]}
    podFailurePolicy~: {rules: [{action: FailJob, onExitCodes: {operator: In, values: [1, 2]}}]}

service: [{apiVersion: v1, kind: Service, spec: $serviceSpec}]
servicePorts: [[{port: 80}], [{name: a, port: 80, targetPort: http}, {name: b, port: 53, protocol: UDP}]]
serviceSpec:
  - {ports: $servicePorts, selector~: {app: web}, sessionAffinity~: ClientIP}
  - {clusterIP: None, ports~: $servicePorts, selector~: {app: web}}
  - {type: NodePort, ports: $servicePorts, externalTrafficPolicy~: Local}
  - {type: LoadBalancer, ports: $servicePorts, externalTrafficPolicy~: Local, allocateLoadBalancerNodePorts~: false}
  - {type: ExternalName, externalName: a.invalid}

claimSpec: [{accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}, storageClassName~: a}]
core:
  - {apiVersion: v1, kind: ConfigMap, data: {a: b}, immutable~: true}
  - {apiVersion: v1, kind: Secret, data: {a: YQ==}, immutable~: true, type~: $secretType}
  - {apiVersion: v1, kind: ServiceAccount, secrets~: [{name: a}]}
  - {apiVersion: v1, kind: Namespace}
  - {apiVersion: v1, kind: Node, spec: {podCIDR~: 192.0.2.0/24, taints~: [{key: a, effect: NoSchedule}]}}
  - {apiVersion: v1, kind: Endpoints, subsets: [{addresses: [{ip: 192.0.2.1}], ports: [{port: 80}]}]}
  - {apiVersion: v1, kind: Event, involvedObject: {namespace: test}, message: a}
  - apiVersion: v1
    kind: LimitRange
    metadata: {namespace: limits}
    spec: {limits: [{type: Container, max~: {cpu: "2"}, min~: {cpu: 100m}, default~: {cpu: "1"}}]}
  - {apiVersion: v1, kind: ResourceQuota, metadata: {namespace: limits}, spec: {hard: {pods: "1"}, scopes~: [BestEffort]}}
  - {apiVersion: v1, kind: PersistentVolumeClaim, spec: $claimSpec}
  - {apiVersion: v1, kind: PersistentVolume, spec: {accessModes: [ReadWriteOnce], capacity: {storage: 1Gi}, $volumeSource: $volumeFields}}
  - apiVersion: v1
    kind: PersistentVolume
    spec: {accessModes: [ReadWriteOnce], capacity: {storage: 1Gi}, csi: {driver: a.invalid, volumeHandle: a}, nodeAffinity~: {required: $nodeSelector}}
secretType: [kubernetes.io/tls, kubernetes.io/basic-auth, kubernetes.io/ssh-auth, kubernetes.io/dockerconfigjson, example.com/a]
nodeSelector: [{nodeSelectorTerms: [{matchExpressions: [{key: a, operator: In, values: [a]}]}]}]

backend: [{service: {name: a, port: {number: 80}}}, {resource: {apiGroup: example.com, kind: A, name: a}}]
networking:
  - apiVersion: networking.k8s.io/v1
    kind: Ingress
    spec: {rules: [{host: a.invalid, http: {paths: [{path: /a, pathType: Prefix, backend: $backend}]}}], tls~: [{hosts: [a.invalid]}]}
  - {apiVersion: networking.k8s.io/v1, kind: IngressClass, spec: {controller: example.com/a, parameters~: {kind: A, name: a}}}
  - apiVersion: networking.k8s.io/v1
    kind: NetworkPolicy
    spec: {podSelector: {}, ingress~: [{ports: [{port: 80, endPort~: 90}]}], egress~: [{to: [{ipBlock: {cidr: 192.0.2.0/24}}]}]}
  - apiVersion: discovery.k8s.io/v1
    kind: EndpointSlice
    addressType: IPv4
    endpoints: [{addresses: [192.0.2.1]}]
    ports~: [{name: a, port: 80}]

storage:
  - {apiVersion: storage.k8s.io/v1, kind: StorageClass, provisioner: example.com/a}
  - {apiVersion: storage.k8s.io/v1, kind: CSIDriver, spec: {}}
  - {apiVersion: storage.k8s.io/v1, kind: CSINode, spec: {drivers: [{name: a.invalid, nodeID: a}]}}
  - {apiVersion: storage.k8s.io/v1, kind: CSIStorageCapacity, storageClassName: a}
  - {apiVersion: storage.k8s.io/v1, kind: VolumeAttachment, spec: {attacher: a, nodeName: a, source: {persistentVolumeName: a}}}
  - {apiVersion: storage.k8s.io/v1, kind: VolumeAttributesClass, driverName: a, parameters: {a: b}}

deviceClaim:
  - {devices: {requests: [{name: a, exactly: {deviceClassName: a}}], constraints~: [{matchAttribute: a.invalid/a}]}}
  - {devices: {requests: [{name: a, firstAvailable: [{name: a, deviceClassName: a}]}], config~: [{opaque: {driver: a, parameters: {}}}]}}
devices:
  - {apiVersion: resource.k8s.io/v1, kind: DeviceClass, spec: {selectors~: [{cel: {expression: "true"}}]}}
  - {apiVersion: resource.k8s.io/v1, kind: ResourceClaim, spec: $deviceClaim}
  - {apiVersion: resource.k8s.io/v1, kind: ResourceClaimTemplate, spec: {spec: $deviceClaim}}
  - apiVersion: resource.k8s.io/v1
    kind: ResourceSlice
    spec:
      driver: a.invalid
      nodeName: a
      pool: {name: a, generation: 1, resourceSliceCount: 1}
      devices: [{name: a, attributes~: {a: {int: 1}}, capacity~: {a: {value: "1"}}}]

roleRules: [[{apiGroups: [example.com], resources: [widgets], verbs: [get]}]]
subjects: [[{kind: User, name: a}], [{kind: ServiceAccount, name: a, namespace: test}, {kind: Group, name: a}]]
access:
  - {apiVersion: rbac.authorization.k8s.io/v1, kind: Role, rules: $roleRules}
  - {apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRole, rules: $roleRules}
  - {apiVersion: rbac.authorization.k8s.io/v1, kind: RoleBinding, roleRef: {kind: Role, name: a}, subjects: $subjects}
  - {apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRoleBinding, roleRef: {kind: ClusterRole, name: a}, subjects: $subjects}
  - {apiVersion: certificates.k8s.io/v1, kind: CertificateSigningRequest, spec: {signerName: example.com/a, usages: [client auth], request: $csr}}

widgetRules: [[{apiGroups: [example.com], apiVersions: [v1], operations: [CREATE], resources: [widgets]}]]
webhooks:
  - - name: a.b.invalid
      clientConfig: $clientConfig
      sideEffects: None
      admissionReviewVersions: [v1]
      rules~: $widgetRules
      matchConditions~: [{name: a, expression: "true"}]
clientConfig: [{url: "https://a.invalid/a"}, {service: {namespace: test, name: none}}]
admission:
  - {apiVersion: admissionregistration.k8s.io/v1, kind: ValidatingWebhookConfiguration, webhooks: $webhooks}
  - {apiVersion: admissionregistration.k8s.io/v1, kind: MutatingWebhookConfiguration, webhooks: $webhooks}
  - apiVersion: admissionregistration.k8s.io/v1
    kind: ValidatingAdmissionPolicy
    spec: {matchConstraints: {resourceRules: $widgetRules}, validations: [{expression: "true"}]}
  - {apiVersion: admissionregistration.k8s.io/v1, kind: ValidatingAdmissionPolicyBinding, spec: {policyName: none, validationActions: [Deny]}}
  - apiVersion: admissionregistration.k8s.io/v1
    kind: MutatingAdmissionPolicy
    spec:
      matchConstraints: {resourceRules: $widgetRules}
      reinvocationPolicy: Never
      mutations: [{patchType: ApplyConfiguration, applyConfiguration: {expression: "Object{}"}}]
  - {apiVersion: admissionregistration.k8s.io/v1, kind: MutatingAdmissionPolicyBinding, spec: {policyName: none}}

scaleTarget: [{apiVersion: apps/v1, kind: Deployment, name: a}]
metric:
  - {type: Resource, resource: {name: cpu, target: {type: Utilization, averageUtilization: 50}}}
  - {type: Pods, pods: {metric: {name: a}, target: {type: AverageValue, averageValue: "1"}}}
  - {type: Object, object: {describedObject: $scaleTarget, metric: {name: a}, target: {type: Value, value: "1"}}}
  - {type: External, external: {metric: {name: a}, target: {type: Value, value: "1"}}}
  - {type: ContainerResource, containerResource: {name: cpu, container: a, target: {type: AverageValue, averageValue: "1"}}}
other:
  - {apiVersion: autoscaling/v1, kind: HorizontalPodAutoscaler, spec: {scaleTargetRef: $scaleTarget, maxReplicas: 3}}
  - {apiVersion: autoscaling/v2, kind: HorizontalPodAutoscaler, spec: {scaleTargetRef: $scaleTarget, maxReplicas: 3, metrics: [$metric]}}
  - {apiVersion: policy/v1, kind: PodDisruptionBudget, spec: {selector: $selector, minAvailable~: 1}}
  - {apiVersion: coordination.k8s.io/v1, kind: Lease, spec: {holderIdentity: a}}
  - {apiVersion: apps/v1, kind: ControllerRevision, revision: 1, data: {a: 1}}
  - {apiVersion: node.k8s.io/v1, kind: RuntimeClass, handler: a}
  - apiVersion: events.k8s.io/v1
    kind: Event
    eventTime: "2001-02-03T04:05:06.000007Z"
    regarding: {namespace: test}
    reportingController: example.com/a
    reportingInstance: a
    action: a
    reason: a
    type: Normal

# Never stored: the servers act on these objects, which would affect other cases.
dryRunObject:
  - {apiVersion: scheduling.k8s.io/v1, kind: PriorityClass, value: 1}
  - {apiVersion: networking.k8s.io/v1, kind: ServiceCIDR, spec: {cidrs: [192.0.2.0/24]}}
  - {apiVersion: networking.k8s.io/v1, kind: IPAddress, metadata: {name: 192.0.2.1}, spec: {parentRef: {resource: services, name: a}}}
  - apiVersion: apiregistration.k8s.io/v1
    kind: APIService
    metadata: {name: v1.a.invalid}
    spec: {group: a.invalid, version: v1, groupPriorityMinimum: 1, versionPriority: 1, service~: {namespace: test, name: none}}
  - apiVersion: flowcontrol.apiserver.k8s.io/v1
    kind: FlowSchema
    spec:
      priorityLevelConfiguration: {name: a}
      rules:
        - subjects: [{kind: User, user: {name: a}}]
          resourceRules: [{verbs: [get], apiGroups: [""], resources: [pods], namespaces: [a]}]
          nonResourceRules~: [{verbs: [get], nonResourceURLs: [/a]}]
  - apiVersion: flowcontrol.apiserver.k8s.io/v1
    kind: PriorityLevelConfiguration
    spec: {type: Limited, limited: {limitResponse: {type: Queue, queuing: {}}}}
  - {apiVersion: authorization.k8s.io/v1, kind: SubjectAccessReview, spec: {user: a, resourceAttributes: {verb: get, resource: pods}}}
  - {apiVersion: authorization.k8s.io/v1, kind: SelfSubjectAccessReview, spec: {nonResourceAttributes: {verb: get, path: /a}}}
  - {apiVersion: authorization.k8s.io/v1, kind: LocalSubjectAccessReview, spec: {user: a, resourceAttributes: {namespace: test}}}
  - {apiVersion: authentication.k8s.io/v1, kind: TokenReview, spec: {token: a}}
  - $crd
  - $crd
csr: [LS0tLS1CRUdJTiBDRVJUSUZJQ0FURSBSRVFVRVNULS0tLS0KTUlHTE1EOENBUUF3RERFS01BZ0dBMVVFQXd3QllUQXFNQVVHQXl0bGNBTWhBRFMrUXR4VVJ3dENrNzJSQitucwp1MFcraTYyWW02KzZJSmltQytpSDFKR1lvQUF3QlFZREsyVndBMEVBeG9DdTVMY0JscUVJNDhiNkxrUFpsVTkyCkYvamw1V3dxWHgzNDJLQm5XNkhyeDc4Smtuc0ZDdHZTcWZrS2dBMzlzcStZa1pKRHpVQWpYNkRJQTRIc0N3PT0KLS0tLS1FTkQgQ0VSVElGSUNBVEUgUkVRVUVTVC0tLS0tCg==]
