# Options of requests, and parts of patches.
manager: [one, one, two, two, three, kubectl]
writeOptions: ["", "", "", "", "", "", "", "", "&fieldValidation=Strict", "&fieldValidation=Ignore"]
deleteOptions:
  - {}
  - gracePeriodSeconds~: $grace
    propagationPolicy~: $propagation
    orphanDependents~: $boolean
  - {preconditions: {uid~: other, resourceVersion~: "1"}, dryRun~: [All]}
grace: [0, 1, 3600, -1]
propagation: [Background, Foreground, Orphan, Other]
patchDirective: [replace, delete, merge, other]
jsonPatchOperation: [{op: $jsonPatchOp, value: $any}, {op: $jsonPatchOp}]
jsonPatchOp: [add, remove, replace, move, copy, test]
pointerSuffix: ["", "", "", "", /-, /0, /-1, /9, /a, /]

# Reads. Texts for a query are encoded.
accept: [application/json, application/json, "application/json;as=Table;g=meta.k8s.io;v=v1", "application/json;as=Table;g=meta.k8s.io;v=v1",
  "application/json;as=PartialObjectMetadataList;g=meta.k8s.io;v=v1"]
listOptions: ["", "", "", "", "", "", "&includeObject=None", "&includeObject=Object", "&includeObject=All", "&limit=-1", "&limit=a",
  "&resourceVersionMatch=Exact", "&resourceVersion=a", "&continue=a", "&sendInitialEvents=true"]
watchOptions: ["", "", "&sendInitialEvents=true&resourceVersionMatch=NotOlderThan&allowWatchBookmarks=true",
  "&sendInitialEvents=true&resourceVersionMatch=NotOlderThan&allowWatchBookmarks=true", "&sendInitialEvents=true", "&resourceVersionMatch=Exact",
  "&resourceVersion=a", "&limit=1", "&continue=a"]
labelPatch: [{metadata: {labels: {tier: $tier, app~: web}}}, {metadata: {labels: {tier: $tier, app~: null}}}, {metadata: {labels: {tier: null}}}]
caseLabels: [{case: case00000, app~: web, tier: $tier}]
tier: ["1", "20", a, ""]
labelRequirements: ["", ",$labelRequirement", ",$labelRequirement", ",$labelRequirement,$labelRequirement"]
labelRequirement: [app, "!app", app=web, app!=web, tier==$tier, tier!=$tier, "tier+in+($tier,$tier)", "tier+notin+($tier)", tier%3E$tier,
  tier%3C10, $badRequirement]
badRequirement: ["", "tier+in+a", "tier+in+(a", "!tier=a", "-a", "a/b/c", "tier=a+b", "tier=-", "=a", "in", "tier+in+(,)",
  "tier%3E%3D1", "tier+in+()", "tier+notin", "tier+in+(a))", "(tier)", "tier===a", "tier!a", "!!tier", "tier%3E1.5", "tier%3E-1", "tier+in+(a+b)",
  "example.com/", "A_/b=c", "%C3%A4=a", "tier=a%00", "+tier+=+1+", "tier+in(1,20)", "tier+IN+(a)", "tier%3C99999999999999999999"]
fieldTerm: ["", "", "", ",", ",metadata.name!=a", ",metadata.name=other", ",metadata.namespace=test", ",metadata.namespace=other", ",spec.nodeName=",
  $badFieldTerm, $badFieldTerm, $badFieldTerm]
badFieldTerm: [",=", ",=a", ",a", ",metadata.name+in+(a)", ",metadata.name=a=b", ",metadata.name!==a", ",metadata.name=a%5C", ",metadata.name!=a%5C=b",
  ",+metadata.name=a", ",Metadata.Name=a", ",metadata.labels.case=a", ",metadata.name%3Ea"]
fieldOperator: ["=", "=", "==", "!=", "!=", "=a,", ""]
selectedValue: ["", "", a, node, test, "true", "false", "0", "1", Pending, Active, Always, default, ClusterIP, None, Opaque, case00000-b, "a%5C,b", "%5Ca"]
selectable: [metadata.name, metadata.name, metadata.namespace, spec.nodeName]
selectable.Pod: [spec.nodeName, spec.host, spec.restartPolicy, spec.schedulerName, spec.serviceAccountName, spec.hostNetwork, status.phase,
  status.podIP, status.podIPs, status.nominatedNodeName, $selectable]
selectable.Event: [involvedObject.kind, involvedObject.name, involvedObject.namespace, involvedObject.fieldPath, regarding.kind,
  regarding.namespace, reason, source, type, reportingComponent, reportingController, $selectable]
selectable.Service: [spec.type, spec.clusterIP, $selectable]
selectable.Secret: [type, $selectable]
selectable.Namespace: [status.phase, $selectable]
selectable.Node: [spec.unschedulable, $selectable]
selectable.Job: [status.successful, $selectable]
selectable.ReplicaSet selectable.ReplicationController: [status.replicas, $selectable]
selectable.CertificateSigningRequest: [spec.signerName, $selectable]
selectable.ResourceSlice: [spec.nodeName, spec.driver, spec.pool.name, $selectable]
