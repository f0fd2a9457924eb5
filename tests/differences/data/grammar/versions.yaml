# A CRD with two versions and no conversion webhook, and requests for its objects in both.
versionsCase:
  - - method: POST
      path: /apis/apiextensions.k8s.io/v1/customresourcedefinitions
      body:
        metadata: {name: widgets.case00000.example.com}
        spec: {group: case00000.example.com, scope: Namespaced, names: {plural: widgets, kind: Widget}, versions: $twoVersions}
    - method: PATCH
      path: /apis/case00000.example.com/v1/namespaces/test/widgets/b?fieldManager=one
      type: application/apply-patch+yaml
      body: {apiVersion: case00000.example.com/v1, kind: Widget, metadata: {name: b}, spec: $widgetSpec}
    - [$versionApply, $versionApply, $versionSteps, $versionSteps, $versionSteps, $versionSteps]
twoVersions:
  - - {name: v1, served: true, storage: true, schema: $versionSchema, subresources~: $subresources, selectableFields~: $selectableFields}
    - {name: v2, served: true, storage: false, schema: $versionSchema, subresources~: $subresources, additionalPrinterColumns~: $columns}
  - - {name: v1, served: true, storage: false, schema: $versionSchema, subresources: $subresources, deprecated~: true}
    - {name: v2, served: true, storage: true, schema: $versionSchema, selectableFields: $selectableFields, additionalPrinterColumns: $columns}
subresources: [{status: {}, scale~: {specReplicasPath: .spec.size, statusReplicasPath: .status.size}}]
selectableFields: [[{jsonPath: .spec.size}, {jsonPath: .spec.color}]]
columns: [[{name: Size, type: $columnType, jsonPath: $columnPath}, {name: Color, type: string, jsonPath: .spec.color, priority~: 1}]]
columnType: [integer, number, string, boolean]
columnPath: [.spec.size, .status.size, ".spec.parts[*].name", .spec.parts, ".spec.parts[?(@.name=='b')].size"]
versionSchema:
  - openAPIV3Schema:
      type: object
      properties:
        spec:
          type: object
          properties:
            size: {type: integer, default~: 1, maximum~: 5}
            color: {type: string, default~: red}
            extra~: {type: string, default~: a}
            parts: $partsSchema
          x-kubernetes-preserve-unknown-fields~: true
        status: {type: object, properties: {size: {type: integer, default~: 0}, extra~: {type: string}}, default~: {}}
partsSchema:
  - {type: array, items: $partSchema}
  - {type: array, items: $partSchema, x-kubernetes-list-type: map, x-kubernetes-list-map-keys: [name]}
partSchema: [{type: object, required: [name], properties: {name: {type: string}, size: {type: integer, default~: 1}}}]

version: [v1, v2]
widgets: [/apis/case00000.example.com/$version/namespaces/test/widgets]
widget: [a, a, b]
widgetPart: ["", "", "", /status]
widgetSize: [1, 1, 2, 2, 3, 6]
widgetSpec: [{size~: $widgetSize, color~: $color, extra~: b, parts~: $parts}, {size: $widgetSize, parts: $parts}]
widgetStatus: [{size: $widgetSize, extra~: b}]
color: [red, blue]
parts: [[{name: a}], [{name: b, size: $widgetSize}], [{name: a, size~: 2}, {name: b}]]
force: ["", "&force=true"]
versionApply:
  - method: PATCH
    path: /apis/case00000.example.com/v1/namespaces/test/widgets/a$widgetPart?fieldManager=$manager$force
    type: application/apply-patch+yaml
    body: {apiVersion: case00000.example.com/v1, kind: Widget, metadata: {name: a}, spec: $widgetSpec, status~: $widgetStatus}
  - method: PATCH
    path: /apis/case00000.example.com/v2/namespaces/test/widgets/a$widgetPart?fieldManager=$manager$force
    type: application/apply-patch+yaml
    body: {apiVersion: case00000.example.com/v2, kind: Widget, metadata: {name: a, labels~: $caseLabels}, spec: $widgetSpec, status~: $widgetStatus}
versionSteps: [[$versionApply, $versionApply, $versionWrite, $versionRead]]
versionWrite:
  - method: PATCH
    path: $widgets/$widget$widgetPart?fieldManager=$manager
    type: application/merge-patch+json
    body: {spec: $widgetSpec, status~: $widgetStatus}
  - {method: PATCH, path: $widgets/a/scale, type: application/merge-patch+json, body: {spec: {replicas: $widgetSize}}}
  - method: PUT
    path: /apis/case00000.example.com/v2/namespaces/test/widgets/a$widgetPart?fieldManager=$manager
    body: {apiVersion: case00000.example.com/v2, kind: Widget, metadata: {name: a, resourceVersion: $resourceVersion}, spec: $widgetSpec}
versionRead:
  - {method: GET, path: $widgets/a}
  - {method: GET, path: "$widgets?fieldSelector=$widgetSelector", type: $accept}
  - [{method: GET, path: "$widgets?limit=1", type: $accept}, {method: GET, path: "$widgets?limit=1&continue=$continue", type: $accept}]
  - {method: DELETE, path: "$widgets?fieldSelector=$widgetSelector"}
widgetSelector: ["", spec.size=$widgetSize, spec.size!=1, spec.color=$color, spec.color=, metadata.name!=a]
