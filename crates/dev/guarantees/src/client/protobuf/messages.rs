//! The fields that the workload sends or reads, with their numbers in Kubernetes' `generated.proto` files.

/// Number, name in JSON, and type.
pub(super) type Field = (u64, &'static str, Type);

#[derive(Clone, Copy, Debug)]
pub(super) enum Type {
    Text,
    Integer,
    Boolean,
    /// `map<string, string>`.
    Map,
    Message(&'static [Field]),
    Repeated(&'static Type),
}

use Type::{Boolean, Integer, Map, Message, Repeated, Text};

/// The message of a kind.
pub(super) fn of_kind(kind: &str) -> Option<&'static [Field]> {
    match kind {
        "Binding" => Some(BINDING),
        "ConfigMap" => Some(CONFIG_MAP),
        "ConfigMapList" => Some(CONFIG_MAP_LIST),
        "DeleteOptions" => Some(DELETE_OPTIONS),
        "Pod" => Some(POD),
        "PodList" => Some(POD_LIST),
        "Status" => Some(STATUS),
        _ => None,
    }
}

pub(super) const TYPE_META: &[Field] = &[(1, "apiVersion", Text), (2, "kind", Text)];

const OBJECT_META: Type = Message(&[
    (1, "name", Text),
    (2, "generateName", Text),
    (5, "uid", Text),
    (6, "resourceVersion", Text),
    (9, "deletionTimestamp", Message(&[(1, "seconds", Integer)])),
    (11, "labels", Map),
    (12, "annotations", Map),
]);

const LIST_META: Type = Message(&[(2, "resourceVersion", Text), (3, "continue", Text)]);

const STATUS: &[Field] = &[
    (2, "status", Text),
    (3, "message", Text),
    (4, "reason", Text),
    (5, "details", Message(&[(1, "name", Text), (3, "kind", Text), (6, "uid", Text)])),
    (6, "code", Integer),
];

const DELETE_OPTIONS: &[Field] = &[
    (1, "gracePeriodSeconds", Integer),
    (2, "preconditions", Message(&[(1, "uid", Text), (2, "resourceVersion", Text)])),
];

const CONFIG_MAP: &[Field] = &[(1, "metadata", OBJECT_META), (2, "data", Map)];
const CONFIG_MAP_LIST: &[Field] = &[(1, "metadata", LIST_META), (2, "items", Repeated(&Message(CONFIG_MAP)))];

const BINDING: &[Field] =
    &[(1, "metadata", OBJECT_META), (2, "target", Message(&[(1, "kind", Text), (3, "name", Text)]))];

const POD: &[Field] =
    &[(1, "metadata", OBJECT_META), (2, "spec", POD_SPEC), (3, "status", Message(&[(1, "phase", Text)]))];
const POD_LIST: &[Field] = &[(1, "metadata", LIST_META), (2, "items", Repeated(&Message(POD)))];

const POD_SPEC: Type = Message(&[
    (2, "containers", Repeated(&CONTAINER)),
    (4, "terminationGracePeriodSeconds", Integer),
    (8, "serviceAccountName", Text),
    (10, "nodeName", Text),
    (19, "schedulerName", Text),
    (21, "automountServiceAccountToken", Boolean),
]);

const CONTAINER: Type = Message(&[
    (1, "name", Text),
    (2, "image", Text),
    (14, "imagePullPolicy", Text),
    (15, "securityContext", SECURITY_CONTEXT),
]);

const SECURITY_CONTEXT: Type = Message(&[
    (1, "capabilities", Message(&[(2, "drop", Repeated(&Text))])),
    (5, "runAsNonRoot", Boolean),
    (7, "allowPrivilegeEscalation", Boolean),
    (11, "seccompProfile", Message(&[(1, "type", Text)])),
]);
