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
