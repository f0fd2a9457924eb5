# Values for the fields of a schema. The first rule that exists and has the type of the field counts:
# `type.DEFINITION`, `type.FORMAT`, `field.NAME`, `field.LASTWORD`, and the type. `key.NAME` gives keys of a map.
string: [a, a, b, web]
integer: [1, 1, 2, 3, 10, 0, 100]
number: [1, 0.5, 2.5, -1, 10, 1.0e+21]
boolean: [true, false]
any: [null, true, 1, 1.5, a, "", [], [a], [1], [null], [{}], {}, {a: b}, {a: null}, {a: {b: 1}}]

badString:
  - $badName
  - $badName
  - $badPath
  - $badAddress
  - $badNumber
  - $longText
  - ""
  - ""
badName: [A, a_b, a.b, -a, a-, 1a, "1", a b, " a", "a ", "*", "*.a", a.*, "a:b", a=b, é, "a\n", "%", a., None, a--b, "<&>",
  example.com/a, Example.com/a, kubernetes.io/a, a.k8s.io/b, a/b/c, "system:a", default, "$(A)", "'"]
badPath: [/, ., .., ../a, a/../b, ..a, /a/.., //, /a//b, a/, /a/./b, "/a?b", /%2f, 'c:\a', '\\.\pipe\a', "/a:b", "*/*", a/*, /a*]
badAddress: [192.0.2.1, 192.0.02.1, 0.0.0.0, 127.0.0.1, 169.254.0.1, 224.0.0.1, "::", "::1", "2001:DB8::1", "2001:db8:0::1",
  "::ffff:192.0.2.1", "fe80::1%a", 192.0.2.1/24, 192.0.2.0/33, 192.0.02.0/24, "2001:db8::1/64", "::ffff:192.0.2.0/120",
  "a.invalid:80", "http://a.invalid", "https://", "https://u:p@a.invalid/?a#b"]
badNumber: ["-1", "0", "0.0001", 1m, 1e3, 1Ki, 1.5Gi, 100E, 1e-10, "+1", 1K, "101%", "2001-02-30T00:00:00Z", "2001-02-03T04:05:06+01:00", 1h]
longText: [$x16, $x64, $x64, $x48-xxxx, $x48.xxxxxxxxxxxxxxx, $x256, $x256.a/b, a.b/$x64, $x256$x256$x256$x256.]
x16: [xxxxxxxxxxxxxxxx]
x48: [$x16$x16$x16]
x64: [$x48$x16]
x256: [$x64$x64$x64$x64]
badInteger: [-1, -1, 0, 0, 101, 512, 1001, 65536, 100001, 1000000001, 2147483647, 2147483648, -2147483648, 9223372036854775807]
badIntOrString: [$badInteger, $badName, "0%", "100%", "101%", "-1%", "1.5%", "", $x16]
badList: [[], [], [null], [{}], [""], null]
badObject: [{}, {}, {}, null, {unknown: 1}]

type.Quantity: ["1", "2", 100m, 1500m, 64Mi, 1Gi, "0", 1, 0.5, 2Mi, 1e3]
type.Time type.date-time: ["2001-02-03T04:05:06Z", "2002-02-03T04:05:06Z"]
type.MicroTime: ["2001-02-03T04:05:06.000007Z", "2002-02-03T04:05:06.000000Z"]
type.IntOrString: [1, 80, 0, http, "25%"]
type.byte: [YQ==, YWJj, ""]
type.RawExtension: [{a: 1}, {apiVersion: v1, kind: A, b: [1.0]}]
type.LabelSelector:
  - {}
  - {matchLabels: {app: web}}
  - {matchExpressions: [{key: $labelKey, operator: In, values: [web]}]}
  - {matchLabels~: {tier: a}, matchExpressions: [{key: $labelKey, operator: Exists}]}
type.NodeSelectorRequirement:
  - {key: $labelKey, operator: In, values: [a]}
  - {key: metadata.name, operator: NotIn, values: [a]}
  - {key: $labelKey, operator: Gt, values: ["1"]}
  - {key: $labelKey, operator: Exists}
type.Condition:
  - {type: $conditionType, status: $conditionStatus, reason: Done, message: a, lastTransitionTime: "2001-02-03T04:05:06Z"}
type.OwnerReference: [{apiVersion: v1, kind: ConfigMap, name: $string, uid: $string, controller~: true}]
type.Probe: [{exec: {command: [a]}}, {httpGet: {port: 80}}, {tcpSocket: {port: http}}, {grpc: {port: 80}}]
type.LifecycleHandler: [{exec: {command: [a]}}, {httpGet: {port: 80}}, {sleep: {seconds: 1}}]
type.Container type.EphemeralContainer: [{name: $otherContainer, image: "web:1"}]
otherContainer: [c, d, e]
type.date: ["2001-02-03"]
type.duration: [1h, 90s, 2d]
type.uuid: [00000000-0000-1000-8000-000000000000]
type.ipv4: [192.0.2.1]
type.cidr: [192.0.2.0/24]

labelKey field.topologyKey field.key field.keys: [app, tier, tier, example.com/a, kubernetes.io/hostname, beta.kubernetes.io/os]
key.limits key.requests key.capacity key.allocatable key.overhead key.podFixed key.max key.min key.default key.defaultRequest key.maxLimitRequestRatio key.allocatedResources:
  [cpu, cpu, memory, memory, storage, ephemeral-storage, hugepages-2Mi, example.com/gpu, pods]
key.hard key.used: [cpu, requests.memory, limits.cpu, pods, count/pods, services, requests.storage, requests.example.com/gpu]
key.data key.binaryData key.stringData key.counters key.attributes: [a, b, tls.crt, .dockerconfigjson]
key.annotations:
  - example.com/a
  - kubectl.kubernetes.io/last-applied-configuration
  - kubernetes.io/config.mirror
  - kubernetes.io/ingress.class
  - kubernetes.io/service-account.name
  - kubernetes.io/enforce-mountable-secrets
  - container.apparmor.security.beta.kubernetes.io/a
  - container.seccomp.security.alpha.kubernetes.io/a
  - seccomp.security.alpha.kubernetes.io/pod
  - controller.kubernetes.io/pod-deletion-cost
  - scheduler.alpha.kubernetes.io/tolerations
  - scheduler.alpha.kubernetes.io/preferAvoidPods
  - service.beta.kubernetes.io/load-balancer-source-ranges
  - service.kubernetes.io/topology-mode
  - service.kubernetes.io/topology-aware-hints
  - volume.beta.kubernetes.io/storage-class
  - volume.beta.kubernetes.io/mount-options
  - deprecated.daemonset.template.generation
  - autoscaling.alpha.kubernetes.io/metrics
  - autoscaling.alpha.kubernetes.io/behavior
field.value: [a, web, "1", "true", runtime/default, unconfined, localhost/a, "{}", "[]"]
field.name: [a, a, b, c]
field.generateName: [generated-]
field.namespace: [test, test, test, other]
field.finalizers: [example.com/a, example.com/b, orphan, foregroundDeletion, kubernetes, a]
field.path field.paths: [/a, /b, a, a/b]
field.mountPath field.devicePath: [/a, /b, /c]
field.subPath field.localhostProfile: [a, a/b]
field.fieldPath: [metadata.name, "metadata.labels['a']", metadata.annotations, spec.nodeName, status.podIPs, spec.host]
field.resource: [limits.cpu, requests.memory, limits.hugepages-2Mi, pods]
field.resourceName: [cpu, memory]
field.port: [80, 80, 443, 8080]
field.nodePort field.healthCheckNodePort: [0, 1]
field.ip field.hostIP field.podIP field.loadBalancerIP field.externalIPs field.nameservers field.addresses field.address:
  [192.0.2.1, 192.0.2.2, "2001:db8::1"]
field.clusterIP field.clusterIPs: [None, None, 192.0.2.1]
field.cidr field.cidrs field.podCIDR field.podCIDRs field.except field.ranges field.ips: [192.0.2.0/24, 192.0.2.0/25, "2001:db8::/64"]
field.host field.hostnames field.hosts field.searches field.externalName field.driver field.driverName: [a.invalid, b.invalid]
field.url: ["https://a.invalid/a"]
field.apiVersion: [v1, apps/v1, example.com/v1]
field.group field.groups: ["", apps, example.com, rbac.authorization.k8s.io]
field.kind: [Deployment, PersistentVolumeClaim, User, ServiceAccount, Role]
field.verbs: [get, list, "*"]
field.resources: [widgets, widgets/status, "*/status"]
field.nonResourceURLs: [/a, /a/*]
field.operator: [In, NotIn, Exists, Equal]
field.action: [Restart, RestartAllContainers, Ignore]
field.restartPolicy: [Always, Never, OnFailure, NotRequired, RestartContainer]
field.medium: [Memory, HugePages, HugePages-2Mi]
field.recursiveReadOnly: [Disabled, IfPossible, Enabled]
field.seLinuxChangePolicy: [Recursive, MountOption]
field.trafficDistribution: [PreferClose, PreferSameZone, PreferSameNode]
field.ipMode: [VIP, Proxy]
field.effect: [NoSchedule, NoExecute]
field.scope: [Cluster, Namespace, Namespaced, "*"]
field.timeZone: [UTC, Europe/Berlin, Local]
field.schedule: ["* * * * *", "@daily", "TZ=UTC 1 2 3 4 5", "*/5 1-3 ? JAN mon", "@every 1h"]
field.managedBy field.loadBalancerClass field.signerName field.controller: [example.com/a, kubernetes.io/job-controller]
field.indexes: ["0", "0-1", "0,2"]
field.add field.drop: [ALL, CAP_SYS_ADMIN, NET_ADMIN]
field.sysctls: [{name: kernel.shm_rmid_forced, value: "1"}, {name: net/ipv4/ip_forward, value: "1"}]
field.os: [{name: linux}, {name: windows}]
field.iqn field.initiatorName: ["iqn.2001-04.com.example:a", eui.0123456789abcdef]
field.expirationSeconds: [600, 3600]
field.expression field.valueExpression field.messageExpression field.rule: ["true", "'a'", "object.a == 1", "device.driver == 'a'"]
conditionStatus field.status: ["True", "True", "False", Unknown]
conditionType field.type: [Ready, Complete, Failed, FailureTarget, SuccessCriteriaMet, Suspended, Approved, Denied, Pods, Resource,
  Utilization, AverageValue, Percent, Container]
