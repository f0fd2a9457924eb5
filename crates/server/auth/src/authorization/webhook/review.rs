//! SubjectAccessReview: the request to a webhook, and its response.

use crate::authorization::Attributes;
use pintle_identity::User;
use pintle_meta::selector::{FieldRequirement, LabelOperator, LabelRequirement};
use pintle_meta::{Map, Str, Value};
use pintle_transport::WebhookError;

const KIND: &str = "SubjectAccessReview";
/// Responses for requests whose attributes have this length or more, in bytes, are not cached. The same limit
/// applies to the reason in a response.
const CACHEABLE_MAX: usize = 10_000;

/// `status` of a review.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct ReviewStatus {
    pub(super) is_allowed: bool,
    pub(super) is_denied: bool,
    pub(super) reason: String,
}

/// Webhook call without a valid SubjectAccessReview as its response.
#[derive(Debug, PartialEq, thiserror::Error)]
pub(super) enum ReviewError {
    #[error(transparent)]
    Call(#[from] WebhookError),
    #[error("the response of the webhook is not a SubjectAccessReview")]
    NotObject,
    #[error("the response of the webhook must have {field} {expected:?}")]
    OtherType { field: &'static str, expected: String },
    #[error("the response of the webhook has an invalid field status")]
    InvalidStatus,
    #[error("the response of the webhook has an invalid field status.{0}")]
    InvalidStatusField(&'static str),
}

/// `spec` of the review of a request, in `version` (`v1` or `v1beta1`).
///
/// Upstream: webhook.WebhookAuthorizer.Authorize
pub(super) fn spec(attributes: &Attributes<'_>, version: &str) -> Value {
    let mut spec = Map::new();
    if attributes.is_resource {
        spec.insert("resourceAttributes", resource(attributes));
    } else {
        let path = [("path", attributes.path), ("verb", attributes.verb)];
        spec.insert("nonResourceAttributes", non_empty(&path).collect::<Map>());
    }

    let User { name, uid, groups, extra, impersonator: _ } = attributes.user;
    if !name.is_empty() {
        spec.insert("user", name.as_str());
    }
    if !groups.is_empty() {
        let field = if version == "v1beta1" { "group" } else { "groups" };
        spec.insert(field, list(groups));
    }
    if !extra.is_empty() {
        let mut sorted: Map =
            extra.iter().map(|(key, values)| (Str::from(key.as_str()), list(values))).collect();
        sorted.sort();
        spec.insert("extra", sorted);
    }
    if !uid.is_empty() {
        spec.insert("uid", uid.as_str());
    }

    Value::Map(spec)
}

/// SubjectAccessReview with this `spec`, as kube-apiserver sends it.
pub(super) fn document(spec: Value, version: &str) -> Value {
    Value::from([
        ("kind", KIND.into()),
        ("apiVersion", api_version(version).into()),
        ("metadata", Value::map()),
        ("spec", spec),
        ("status", Value::from([("allowed", false.into())])),
    ])
}

/// Whether the response may be cached: the user chooses the attributes, and could fill the memory.
///
/// Upstream: webhook.shouldCache
pub(super) fn is_cacheable(attributes: &Attributes<'_>) -> bool {
    let Attributes { namespace, verb, group, version, resource, subresource, name, path, .. } = attributes;
    let chosen = [namespace, verb, group, version, resource, subresource, name, path];
    chosen.iter().map(|text| text.len()).sum::<usize>() < CACHEABLE_MAX
}

impl ReviewStatus {
    /// Reads the response of a webhook. `apiVersion` and `kind` may be missing.
    ///
    /// # Errors
    /// If it is no SubjectAccessReview of this version.
    pub(super) fn read(review: &Value, version: &str) -> Result<ReviewStatus, ReviewError> {
        check_type(review, version)?;

        let status = &review["status"];
        if !matches!(status, Value::Null | Value::Map(_)) {
            return Err(ReviewError::InvalidStatus);
        }

        let flag = |field: &'static str| match &status[field] {
            Value::Null => Ok(false),
            value => value.as_bool().ok_or(ReviewError::InvalidStatusField(field)),
        };
        let reason = match &status["reason"] {
            Value::Null => "",
            value => value.as_str().ok_or(ReviewError::InvalidStatusField("reason"))?,
        };

        Ok(ReviewStatus {
            is_allowed: flag("allowed")?,
            is_denied: flag("denied")?,
            reason: reason.to_owned(),
        })
    }

    /// Whether the response is small enough for the cache.
    pub(super) fn is_cacheable(&self) -> bool {
        self.reason.len() < CACHEABLE_MAX
    }
}

fn check_type(review: &Value, version: &str) -> Result<(), ReviewError> {
    if review.as_map().is_none() {
        return Err(ReviewError::NotObject);
    }

    for (field, expected) in [("apiVersion", api_version(version)), ("kind", KIND.to_owned())] {
        match &review[field] {
            Value::Null => {}
            Value::String(text) if text.is_empty() || *text == expected => {}
            _ => return Err(ReviewError::OtherType { field, expected }),
        }
    }
    Ok(())
}

fn api_version(version: &str) -> String {
    format!("authorization.k8s.io/{version}")
}

/// Upstream: webhook.resourceAttributesFrom
fn resource(attributes: &Attributes<'_>) -> Map {
    let texts = [
        ("namespace", attributes.namespace),
        ("verb", attributes.verb),
        ("group", attributes.group),
        ("version", attributes.version),
        ("resource", attributes.resource),
        ("subresource", attributes.subresource),
        ("name", attributes.name),
    ];
    let mut resource: Map = non_empty(&texts).collect();

    let fields: Value = attributes.field_selector.iter().map(field_requirement).collect();
    let labels: Value = attributes.label_selector.iter().filter_map(label_requirement).collect();
    for (selector, requirements) in [("fieldSelector", fields), ("labelSelector", labels)] {
        if !requirements.is_empty() {
            resource.insert(selector, Value::from([("requirements", requirements)]));
        }
    }
    resource
}

/// Upstream: webhook.fieldSelectorToAuthorizationAPI
fn field_requirement(requirement: &FieldRequirement) -> Value {
    let operator = if requirement.negated { "NotIn" } else { "In" };
    Value::from([
        ("key", requirement.field.clone().into()),
        ("operator", operator.into()),
        ("values", std::iter::once(Value::from(requirement.value.clone())).collect()),
    ])
}

/// Requirement in the API's form. `None` for `gt` and `lt`, which it lacks: without them the question is
/// about more objects.
///
/// Upstream: webhook.labelSelectorToAuthorizationAPI
fn label_requirement(requirement: &LabelRequirement) -> Option<Value> {
    let operator = match requirement.operator() {
        LabelOperator::In | LabelOperator::Equals | LabelOperator::DoubleEquals => "In",
        LabelOperator::NotIn | LabelOperator::NotEquals => "NotIn",
        LabelOperator::Exists => "Exists",
        LabelOperator::DoesNotExist => "DoesNotExist",
        LabelOperator::GreaterThan | LabelOperator::LessThan => return None,
    };

    let mut map: Map = non_empty(&[("key", requirement.key()), ("operator", operator)]).collect();
    if !requirement.values().is_empty() {
        map.insert("values", requirement.values().iter().cloned().map(Value::from).collect::<Value>());
    }
    Some(Value::Map(map))
}

/// The fields whose text is not empty, as Go's `omitempty` leaves them.
fn non_empty<'a>(fields: &'a [(&str, &str)]) -> impl Iterator<Item = (Str, Value)> + 'a {
    let set = fields.iter().filter(|(_, text)| !text.is_empty());
    set.map(|(name, text)| (Str::from(*name), Value::from(*text)))
}

fn list(texts: &[String]) -> Value {
    texts.iter().map(|text| Value::from(text.as_str())).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_context::RequestInfo;
    use pintle_meta::value::{parse, to_json};

    fn json(value: &Value) -> String {
        String::from_utf8(to_json(value)).unwrap()
    }

    #[test]
    fn reviews_have_all_attributes() {
        let user = User {
            name: "jane".into(),
            uid: "7".into(),
            groups: vec!["a".into()],
            extra: vec![("z".into(), vec!["1".into()]), ("b".into(), vec!["2".into()])],
            impersonator: None,
        };
        let info = RequestInfo {
            is_resource: true,
            verb: "list".into(),
            version: "v1".into(),
            resource: "pods".into(),
            namespace: "shop".into(),
            field_selector: "spec.nodeName=n1,metadata.name!=x".into(),
            label_selector: "app in (a,b),tier,!old,size>3".into(),
            ..RequestInfo::default()
        };
        let attributes = Attributes::of_request(&user, &info);

        let expected = concat!(
            r#"{"resourceAttributes":{"namespace":"shop","verb":"list","version":"v1","resource":"pods","#,
            r#""fieldSelector":{"requirements":[{"key":"metadata.name","operator":"NotIn","values":["x"]},"#,
            r#"{"key":"spec.nodeName","operator":"In","values":["n1"]}]},"#,
            r#""labelSelector":{"requirements":[{"key":"app","operator":"In","values":["a","b"]},"#,
            r#"{"key":"old","operator":"DoesNotExist"},{"key":"tier","operator":"Exists"}]}},"#,
            r#""user":"jane","groups":["a"],"extra":{"b":["2"],"z":["1"]},"uid":"7"}"#
        );
        assert_eq!(json(&spec(&attributes, "v1")), expected);
        assert_eq!(
            json(&spec(&attributes, "v1beta1")),
            expected.replace(r#""groups":["a"]"#, r#""group":["a"]"#)
        );

        let path = Attributes { is_resource: false, path: "/metrics", verb: "get", ..attributes };
        let review = document(spec(&path, "v1beta1"), "v1beta1");
        assert!(json(&review).starts_with(concat!(
            r#"{"kind":"SubjectAccessReview","apiVersion":"authorization.k8s.io/v1beta1","metadata":{},"#,
            r#""spec":{"nonResourceAttributes":{"path":"/metrics","verb":"get"},"user":"jane","#
        )));
    }

    #[test]
    fn only_valid_reviews_are_read() {
        let read = |text: &str| ReviewStatus::read(&parse(text.as_bytes()).unwrap(), "v1");

        let allowed = ReviewStatus { is_allowed: true, ..ReviewStatus::default() };
        assert_eq!(read(r#"{"status":{"allowed":true}}"#), Ok(allowed.clone()));
        let whole = r#"{"apiVersion":"authorization.k8s.io/v1","kind":"SubjectAccessReview","status":{"allowed":true}}"#;
        assert_eq!(read(whole), Ok(allowed));
        assert_eq!(read("{}"), Ok(ReviewStatus::default()));

        for (text, error) in [
            ("null", "is not a SubjectAccessReview"),
            (
                r#"{"apiVersion":"authorization.k8s.io/v1beta1"}"#,
                r#"must have apiVersion "authorization.k8s.io/v1""#,
            ),
            (r#"{"kind":"Status","status":"Success"}"#, r#"must have kind "SubjectAccessReview""#),
            (r#"{"status":"ok"}"#, "invalid field status"),
            (r#"{"status":{"allowed":"true"}}"#, "invalid field status.allowed"),
            (r#"{"status":{"allowed":true,"denied":1}}"#, "invalid field status.denied"),
            (r#"{"status":{"allowed":true,"reason":{}}}"#, "invalid field status.reason"),
        ] {
            let found = read(text).unwrap_err().to_string();
            assert!(found.contains(error), "{text}: {found}");
        }
    }

    #[test]
    fn responses_for_long_attributes_are_not_cached() {
        let user = User::default();
        let name = "x".repeat(CACHEABLE_MAX - "getpods*".len());
        let attributes = Attributes { name: &name, ..Attributes::of_resource(&user, "get", "", "pods") };
        assert!(!is_cacheable(&attributes));
        assert!(is_cacheable(&Attributes { name: &name[1..], ..attributes }));
    }
}
