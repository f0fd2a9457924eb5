# CRDs. Each case has a group of its own.
crd:
  - apiVersion: apiextensions.k8s.io/v1
    kind: CustomResourceDefinition
    metadata: {name: widgets.case00000.example.com}
    spec:
      group: case00000.example.com
      scope: Namespaced
      names: {plural: widgets, kind: Widget}
      versions:
        - name: v1
          served: true
          storage: true
          subresources~: {status: {}}
          schema: {openAPIV3Schema: {type: object, properties: {spec: $specSchema, status: $objectSchema}}}
customObject: [{apiVersion: case00000.example.com/v1, kind: Widget}]

specSchema:
  - $objectSchema
  - {type: object, properties: {a: $schema, b: $schema, c: $schema, d: $schema}, required~: [a]}
  - {type: object, properties: $typedFields, required: [i, s, l], x-kubernetes-validations: [$rule, $rule]}
schema: [$scalarSchema, $scalarSchema, $objectSchema, $listSchema, $mapSchema, $specialSchema]
scalarSchema:
  - {type: string, default~: a, nullable~: true, maxLength~: 3, minLength~: 1}
  - {type: string, enum~: [a, b], pattern~: $pattern}
  - {type: string, format: $format}
  - {type: string, maxLength: 300, x-kubernetes-validations: [{rule: $stringRule, message~: wrong, reason~: FieldValueForbidden}]}
  - {type: integer, default~: 2, minimum~: 1, maximum~: 10, exclusiveMaximum~: true, multipleOf~: 2, format~: int32}
  - {type: integer, x-kubernetes-validations: [{rule: self >= oldSelf, messageExpression~: "'was ' + string(oldSelf)"}]}
  - {type: number, minimum~: 0.5, exclusiveMinimum~: true, multipleOf~: 0.5, format~: float}
  - {type: boolean, default~: true, nullable~: true}
pattern: ["^[a-z]+$", '^\p{L}{1,3}$', "b", '^\d*$', "(?i)^A"]
format: [byte, date, date-time, duration, uuid, ipv4, ipv6, cidr, mac, hostname, uri, email, k8s-short-name, k8s-long-name, other]
stringRule: [self == oldSelf, "self.size() < 3", "self.startsWith('a')", "isIP(self)", "int(self) > 0"]
objectSchema:
  - {type: object, properties: {a: $scalarSchema, b: $scalarSchema}, default~: {}, x-kubernetes-map-type~: atomic}
  - {type: object, properties: {a: $schema, b: $schema}, required~: [a], nullable~: true, maxProperties~: 1}
  - {type: object, properties: {a: $schema, b: $schema}, $junctor: [{required: [a]}, {required: [b]}], not~: {required: [a, b]}}
  - type: object
    properties: {a: $scalarSchema, b: $schema}
    x-kubernetes-preserve-unknown-fields~: true
    x-kubernetes-validations: [$objectRule]
junctor: [oneOf, anyOf, allOf]
objectRule:
  - {rule: "has(self.a) || !has(self.b)", fieldPath~: .a}
  - {rule: self == oldSelf}
  - {rule: "!oldSelf.hasValue() || has(self.a) == has(oldSelf.value().a)", optionalOldSelf: true}
listSchema:
  - {type: array, items: $scalarSchema, x-kubernetes-list-type: set, maxItems: 3}
  - {type: array, items: $schema, minItems~: 2, maxItems: 4, x-kubernetes-list-type~: atomic}
  - type: array
    maxItems: 4
    x-kubernetes-list-type: map
    x-kubernetes-list-map-keys: [name]
    items: {type: object, required: [name], properties: {name: {type: string, maxLength: 9}, a: $schema}}
  - type: array
    maxItems: 4
    x-kubernetes-list-type: map
    x-kubernetes-list-map-keys: [name, port]
    items: {type: object, required: [name], properties: {name: {type: string}, port: {type: integer, default: 80}, a: $scalarSchema}}
mapSchema:
  - {type: object, additionalProperties: $schema, maxProperties: 3, minProperties~: 1, x-kubernetes-map-type~: atomic}
specialSchema:
  - {x-kubernetes-int-or-string: true, anyOf~: [{type: integer}, {type: string}]}
  - {x-kubernetes-preserve-unknown-fields: true, nullable~: true}
  - {type: object, x-kubernetes-preserve-unknown-fields: true}
  - type: object
    x-kubernetes-embedded-resource: true
    x-kubernetes-preserve-unknown-fields: true
    required: [apiVersion, kind]
    properties: {apiVersion: {type: string}, kind: {type: string}, metadata: {type: object}}

# The fields that the expressions of cel.yaml read.
typedFields:
  - i: {type: integer}
    d: {type: number}
    s: {type: string, maxLength: 20}
    absent: {type: string, maxLength: 20}
    l: {type: array, maxItems: 5, items: {type: integer}}
    t: {type: array, maxItems: 5, items: {type: string, maxLength: 9}, x-kubernetes-list-type~: set}
    m: {type: object, maxProperties: 5, additionalProperties: {type: string, maxLength: 9}}
unboundedFields:
  - i: {type: integer}
    d: {type: number}
    s: {type: string}
    absent: {type: string}
    l: {type: array, items: {type: integer}}
    t: {type: array, items: {type: string}}
    m: {type: object, additionalProperties: {type: string}}
typedValue: [{i: 3, d: 2.5, s: a b, l: [2, 1, 2], t: [a, b], m: {a: b}}]
rule: [{rule: $celBool, messageExpression~: $celString}]

# A default is validated with the CRD, so one dry run compiles a rule, estimates its cost, and evaluates it.
ruleSchema:
  - {type: object, properties: $typedFields, default: $typedValue, x-kubernetes-validations: [$shownRule]}
  - {type: object, properties: $typedFields, default: $typedValue, x-kubernetes-validations: [$shownRule]}
  - {type: object, properties: $typedFields, default: $typedValue, x-kubernetes-validations: [{rule: $celBool}]}
  - {type: array, items: {type: object, properties: $unboundedFields, x-kubernetes-validations: [$rule]}}
  - $misplacedKeyword
  - {type: array, maxItems: 10, items: {type: object, properties: $sizedFields, x-kubernetes-validations: [{rule: $estimatedRule}]}}
  - {type: array, maxItems: 10, items: {type: object, properties: $sizedFields, x-kubernetes-validations: [{rule: $estimatedRule}]}}
# The padding alone costs the limit, so the six digits of the factor in the error are the estimate of the rest.
estimatedRule: [0 in self.padding || $celBool, 0 in self.padding || $celShown == self.s, 0 in self.padding || $celShown == self.s,
  0 in self.padding || self.any == self.any]
sizedFields:
  - padding: {type: array, maxItems: 1000000, items: {type: integer}}
    any: $schema
    i: {type: integer}
    d: {type: number}
    s: {type: string, maxLength: 130}
    absent: {type: string, maxLength: 70}
    l: {type: array, maxItems: 11, items: {type: integer}}
    t: {type: array, maxItems: 7, items: {type: string, maxLength: 50}}
    m: {type: object, maxProperties: 13, additionalProperties: {type: string, maxLength: 30}}
shownRule: [{rule: "false", messageExpression: $celShown}]
misplacedKeyword:
  - {type~: $schemaType, $keyword: $keywordValue, properties~: {a: $schema}, items~: $schema, default~: $any}
schemaType: [object, array, string, integer, "null", other]
keyword: [additionalProperties, allOf, oneOf, not, enum, nullable, uniqueItems, required, pattern, id, definitions, patternProperties,
  x-kubernetes-list-type, x-kubernetes-list-map-keys, x-kubernetes-map-type, x-kubernetes-int-or-string,
  x-kubernetes-embedded-resource, x-kubernetes-preserve-unknown-fields]
keywordValue: [true, true, false, map, set, granular, "(", [a], [$schema], $schema]
schemaCase:
  - method: POST
    path: /apis/apiextensions.k8s.io/v1/customresourcedefinitions?dryRun=All
    body:
      metadata: {name: widgets.case00000.example.com}
      spec:
        group: case00000.example.com
        scope: Cluster
        names: {plural: widgets, kind: Widget}
        versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object, properties: {spec: $ruleSchema}}}}]
