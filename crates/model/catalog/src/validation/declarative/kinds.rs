//! The tags `+k8s:beta` of upstream's types, in the order of the fields, with the paths of the storage versions.

use super::rules::Rule::{
    self, Custom, EachItem, EachKey, EachValue, Enum, Field, Format, Immutable, MaxBytes, MaxItems,
    MaxLength, Minimum, NoModify, OnlyInMode, Required, RequiredInMode, RequiredPointer, Union, Unique,
};
use super::rules::{
    driver_name_errors, validate_extended_resource_name, validate_fully_qualified_name, validate_pool_name,
    validate_uuid,
};
use pintle_meta::names::{dns1123_label, dns1123_subdomain, qualified_name};
use pintle_meta::{FieldError, Value};
use pintle_schema::validation::{ErrorList, FieldValue};

/// Beta rules of a kind.
#[derive(Clone, Copy, Debug)]
pub(super) struct KindRules {
    /// Rules of the whole object.
    pub(super) rules: &'static [Rule],
    /// Whether they reject new objects that the handwritten validation accepts.
    pub(super) is_stricter_on_create: bool,
}

/// `None` for a kind without beta rules.
pub(super) fn rules_of(group: &str, kind: &str) -> Option<KindRules> {
    let rules = match (group, kind) {
        ("", "ReplicationController") => REPLICATION_CONTROLLER,
        ("admissionregistration.k8s.io", "ValidatingAdmissionPolicyBinding") => POLICY_BINDING,
        ("autoscaling", "HorizontalPodAutoscaler") => AUTOSCALER,
        ("batch", "CronJob") => CRON_JOB,
        ("certificates.k8s.io", "CertificateSigningRequest") => SIGNING_REQUEST,
        ("discovery.k8s.io", "EndpointSlice") => ENDPOINT_SLICE,
        ("flowcontrol.apiserver.k8s.io", "PriorityLevelConfiguration") => PRIORITY_LEVEL,
        ("networking.k8s.io", "IngressClass") => INGRESS_CLASS,
        ("networking.k8s.io", "IPAddress") => IP_ADDRESS,
        ("networking.k8s.io", "NetworkPolicy") => NETWORK_POLICY,
        ("node.k8s.io", "RuntimeClass") => RUNTIME_CLASS,
        ("rbac.authorization.k8s.io", "ClusterRole" | "Role") => ROLE,
        ("rbac.authorization.k8s.io", "ClusterRoleBinding" | "RoleBinding") => ROLE_BINDING,
        ("resource.k8s.io", "DeviceClass") => DEVICE_CLASS,
        ("resource.k8s.io", "DeviceTaintRule") => DEVICE_TAINT_RULE,
        ("resource.k8s.io", "ResourceClaim") => CLAIM,
        ("resource.k8s.io", "ResourceClaimTemplate") => CLAIM_TEMPLATE,
        ("resource.k8s.io", "ResourceSlice") => SLICE,
        ("storage.k8s.io", "StorageClass") => STORAGE_CLASS,
        ("storage.k8s.io", "VolumeAttachment") => VOLUME_ATTACHMENT,
        _ => return None,
    };

    // Handwritten validation accepts upper case in the domain of a constraint's attribute, and skips
    // `distinctAttribute` beside `matchAttribute`. Updates can change neither.
    let is_stricter_on_create = matches!(kind, "ResourceClaim" | "ResourceClaimTemplate");
    Some(KindRules { rules, is_stricter_on_create })
}

const NAME: Rule = Field("metadata.name", &[Format(dns1123_subdomain)]);
const DRIVER: &[Rule] = &[Required, Format(driver_name_errors), MaxLength(63)];

const REPLICATION_CONTROLLER: &[Rule] =
    &[NAME, Field("spec.replicas", &[Minimum(0)]), Field("spec.minReadySeconds", &[Minimum(0)])];

const POLICY_BINDING: &[Rule] =
    &[Field("spec.policyName", &[Required]), Field("spec.validationActions", &[Required])];

/// The rule of `minReplicas` depends on a gate, and has the handwritten text.
const AUTOSCALER: &[Rule] = &[Field("spec.maxReplicas", &[Required, Minimum(1)])];

const CRON_JOB: &[Rule] = &[Field("spec.schedule", &[Required])];

const SIGNING_REQUEST: &[Rule] = &[Field("status.conditions", &[Custom(validate_approved_or_denied)])];

/// See upstream: validate.ZeroOrOneOfUnion
fn validate_approved_or_denied(conditions: &FieldValue<'_>, errors: &mut ErrorList) {
    const APPROVED: &str = r#"conditions[{"type": "Approved"}]"#;
    const DENIED: &str = r#"conditions[{"type": "Denied"}]"#;

    let has = |ty: &str| conditions.list().iter().any(|condition| condition.text_at(&["type"]) == ty);
    if has("Approved") && has("Denied") {
        let both = Value::from(format!("{{{APPROVED}, {DENIED}}}"));
        let detail = format!("must specify at most one of: `{APPROVED}`, `{DENIED}`");
        errors.push(FieldError::invalid(conditions.path(), &both, detail));
    }
}

const ENDPOINT_SLICE: &[Rule] = &[
    Field("addressType", &[Required, Immutable, Enum(&["FQDN", "IPv4", "IPv6"])]),
    Field("endpoints", &[EachItem(&[Field("addresses", &[Required, MaxItems(100)])])]),
];

const PRIORITY_LEVEL: &[Rule] = &[Field("spec", PRIORITY_LEVEL_SPEC)];
const PRIORITY_LEVEL_SPEC: &[Rule] = &[
    OnlyInMode("exempt", "Exempt"),
    OnlyInMode("limited", "Limited"),
    RequiredInMode("limited", "Limited"),
    Field("type", &[Required]),
    Field("limited.limitResponse", LIMIT_RESPONSE),
];
const LIMIT_RESPONSE: &[Rule] =
    &[OnlyInMode("queuing", "Queue"), RequiredInMode("queuing", "Queue"), Field("type", &[Required])];

const INGRESS_CLASS: &[Rule] =
    &[Field("spec.parameters", &[Field("kind", &[Required]), Field("name", &[Required])])];

const IP_ADDRESS: &[Rule] = &[Field(
    "spec.parentRef",
    &[RequiredPointer, Immutable, Field("resource", &[Required]), Field("name", &[Required])],
)];

const NETWORK_POLICY: &[Rule] = &[
    Field("spec.ingress", &[EachItem(&[Field("from", PEERS)])]),
    Field("spec.egress", &[EachItem(&[Field("to", PEERS)])]),
];
const PEERS: &[Rule] = &[EachItem(&[Field("ipBlock", &[Field("cidr", &[Required])])])];

const RUNTIME_CLASS: &[Rule] = &[Field("handler", &[Immutable, Required, Format(dns1123_label)])];

const ROLE: &[Rule] = &[Field("rules", &[EachItem(&[Field("verbs", &[Required])])])];
const ROLE_BINDING: &[Rule] =
    &[Field("subjects", &[EachItem(&[Field("name", &[Required])])]), Field("roleRef.name", &[Required])];

const STORAGE_CLASS: &[Rule] = &[
    Field("provisioner", &[Required, Immutable]),
    Field("parameters", &[Immutable]),
    Field("reclaimPolicy", &[Immutable]),
    Field("volumeBindingMode", &[Immutable]),
];
const VOLUME_ATTACHMENT: &[Rule] = &[Field("spec", &[Immutable, Field("attacher", DRIVER)])];

const EFFECT: Rule = Enum(&["NoExecute", "NoSchedule", "None"]);
const SELECTORS: Rule = Field("selectors", &[MaxItems(32)]);
const OPAQUE: Rule = Field("opaque", &[Field("driver", DRIVER)]);
const REQUEST_NAMES: Rule = Field("requests", &[MaxItems(32), Unique("")]);
const ALLOCATION_MODE: Rule = Field("allocationMode", &[Enum(&["All", "ExactCount"])]);
const BINDING_CONDITIONS: Rule = Field("bindingConditions", &[MaxItems(4)]);
const BINDING_FAILURES: Rule = Field("bindingFailureConditions", &[MaxItems(4)]);
const SHARE_ID: Rule = Field("shareID", &[Custom(validate_uuid)]);
const COUNTERS: Rule = Field("counters", &[Required, EachKey(dns1123_label)]);
const TAINT: &[Rule] = &[Field("effect", &[Required, EFFECT])];
const TOLERATIONS: Rule = Field("tolerations", &[EachItem(TOLERATION)]);
const TOLERATION: &[Rule] = &[
    Field("key", &[Format(qualified_name)]),
    Field("operator", &[Enum(&["Equal", "Exists"])]),
    Field("effect", &[EFFECT]),
];

const DEVICE_CLASS: &[Rule] = &[
    NAME,
    Field("spec", &[SELECTORS]),
    Field("spec.config", &[MaxItems(32), EachItem(&[OPAQUE])]),
    Field("spec.extendedResourceName", &[Custom(validate_extended_resource_name)]),
];

const DEVICE_TAINT_RULE: &[Rule] = &[Field("spec.taint", TAINT)];

const CLAIM: &[Rule] = &[
    Field("spec", &[Immutable, Field("devices", DEVICE_CLAIM)]),
    Field("status.allocation", &[NoModify, Field("devices", DEVICE_ALLOCATION)]),
    Field("status.reservedFor", &[MaxItems(256), Unique("uid")]),
    Field("status.devices", &[Unique("driver,device,pool,shareID"), EachItem(DEVICE_STATUS)]),
];
const CLAIM_TEMPLATE: &[Rule] = &[Field("spec.spec.devices", DEVICE_CLAIM)];
const DEVICE_CLAIM: &[Rule] = &[
    Field("requests", &[MaxItems(32), Unique("name"), EachItem(REQUEST)]),
    Field("constraints", &[MaxItems(32), EachItem(CONSTRAINT)]),
    Field("config", &[MaxItems(32), EachItem(&[REQUEST_NAMES, OPAQUE])]),
];
const REQUEST: &[Rule] = &[
    Field("exactly", &[SELECTORS, ALLOCATION_MODE, TOLERATIONS]),
    Field("firstAvailable", &[MaxItems(8), Unique("name"), EachItem(SUBREQUEST)]),
];
const SUBREQUEST: &[Rule] = &[
    Field("deviceClassName", &[Required, Format(dns1123_subdomain)]),
    SELECTORS,
    ALLOCATION_MODE,
    TOLERATIONS,
];
const CONSTRAINT: &[Rule] = &[
    REQUEST_NAMES,
    Field("matchAttribute", &[Custom(validate_fully_qualified_name)]),
    Field("distinctAttribute", &[Custom(validate_fully_qualified_name)]),
];
const DEVICE_ALLOCATION: &[Rule] = &[
    Field("results", &[MaxItems(32), EachItem(ALLOCATION_RESULT)]),
    Field("config", &[MaxItems(64), EachItem(ALLOCATION_CONFIG)]),
];
const ALLOCATION_RESULT: &[Rule] = &[
    Field("driver", DRIVER),
    Field("pool", &[Required, Custom(validate_pool_name)]),
    TOLERATIONS,
    BINDING_CONDITIONS,
    BINDING_FAILURES,
    SHARE_ID,
];
const ALLOCATION_CONFIG: &[Rule] =
    &[Field("source", &[Required, Enum(&["FromClaim", "FromClass"])]), REQUEST_NAMES, OPAQUE];
const DEVICE_STATUS: &[Rule] = &[
    SHARE_ID,
    Field("networkData.interfaceName", &[MaxBytes(256)]),
    Field("networkData.ips", &[MaxItems(16), Unique("")]),
    Field("networkData.hardwareAddress", &[MaxBytes(128)]),
];

const SLICE: &[Rule] = &[
    Field("spec.devices", &[EachItem(DEVICE)]),
    Field("spec.sharedCounters", &[MaxItems(8), Unique("name"), EachItem(COUNTER_SET)]),
];
const DEVICE: &[Rule] = &[
    Field("attributes", &[EachValue(ATTRIBUTE)]),
    Field("consumesCounters", &[MaxItems(2), Unique("counterSet"), EachItem(COUNTER_CONSUMPTION)]),
    Field("taints", &[EachItem(TAINT)]),
    BINDING_CONDITIONS,
    BINDING_FAILURES,
];
const ATTRIBUTE: &[Rule] =
    &[Union(&["int", "bool", "string", "version", "ints", "bools", "strings", "versions"])];
const COUNTER_SET: &[Rule] = &[Field("name", &[Required, Format(dns1123_label)]), COUNTERS];
const COUNTER_CONSUMPTION: &[Rule] = &[Field("counterSet", &[Required, Format(dns1123_label)]), COUNTERS];
