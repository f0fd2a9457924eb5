//! Access reviews: whether a user may do something.
//!
//! Upstream: subjectaccessreview.REST, selfsubjectaccessreview.REST

use super::{WriteContext, with_status};
use crate::request::write::clients::controller;
use pintle_auth::{Attributes, Decision, Evaluation};
use pintle_identity::User;
use pintle_meta::selector::{
    FieldRequirement, FieldSelector, LabelOperator, LabelRequirement, LabelSelector,
};
use pintle_meta::{Map, Str, Value};

/// Whether the user in the document may do something.
pub(super) async fn subject(ctx: &WriteContext, document: Value) -> Value {
    let spec = document.get("spec").cloned().unwrap_or_default();
    let user = user_of(&spec);

    let (attributes, selector_errors) = attributes(&user, &spec);
    let evaluation = if controller::is_allowed_on_extension(&ctx.server, &attributes) {
        Evaluation::allow("default rights of a built-in controller")
    } else {
        ctx.server.access.authorization.evaluate(&attributes).await
    };
    with_status(document, status(evaluation, selector_errors))
}

fn user_of(spec: &Value) -> User {
    let texts = |list: &Value| -> Vec<String> { list.texts_at(&[]).map(str::to_owned).collect() };
    let extra = spec["extra"].as_map().into_iter().flat_map(Map::iter);

    User {
        name: spec.text_at(&["user"]).to_owned(),
        uid: spec.text_at(&["uid"]).to_owned(),
        groups: texts(&spec["groups"]),
        extra: extra.map(|(key, values)| (key.to_string(), texts(values))).collect(),
        impersonator: None,
    }
}

/// Whether the client may do something.
pub(super) async fn self_subject(ctx: &WriteContext, document: Value) -> Value {
    let spec = document.get("spec").cloned().unwrap_or_default();
    let (attributes, selector_errors) = attributes(&ctx.user, &spec);
    let evaluation = ctx.server.access.authorization.evaluate(&attributes).await;
    with_status(document, status(evaluation, selector_errors))
}

fn status(evaluation: Evaluation, selector_errors: Vec<String>) -> Value {
    let Evaluation { decision, reason, error, .. } = evaluation;
    let errors: Vec<String> = error.into_iter().chain(selector_errors).collect();

    let mut status = Map::new();
    status.insert("allowed", decision == Decision::Allow);
    if decision == Decision::Deny {
        status.insert("denied", true);
    }
    for (field, text) in [("reason", reason), ("evaluationError", errors.join("; "))] {
        if !text.is_empty() {
            status.insert(field, text);
        }
    }
    Value::Map(status)
}

/// Attributes of a valid spec, and the errors of its selectors.
///
/// Upstream: util.AuthorizationAttributesFrom
fn attributes<'a>(user: &'a User, spec: &'a Value) -> (Attributes<'a>, Vec<String>) {
    let Some(resource) = spec.get("resourceAttributes").filter(|resource| !resource.is_null()) else {
        let path = |field| spec.text_at(&["nonResourceAttributes", field]);
        let plain = Attributes::of_resource(user, path("verb"), "", "");
        return (Attributes { is_resource: false, path: path("path"), version: "", ..plain }, Vec::new());
    };

    let text = |field| resource.text_at(&[field]);
    let (field_selector, field_error) =
        selector(resource.get("fieldSelector"), "fieldSelector", raw_fields, field);
    let (label_selector, label_error) =
        selector(resource.get("labelSelector"), "labelSelector", raw_labels, label);

    let attributes = Attributes {
        version: if text("version").is_empty() { "*" } else { text("version") },
        namespace: text("namespace"),
        subresource: text("subresource"),
        name: text("name"),
        field_selector,
        label_selector,
        ..Attributes::of_resource(user, text("verb"), text("group"), text("resource"))
    };
    (attributes, field_error.into_iter().chain(label_error).collect())
}

/// Requirements of a selector, without those that are invalid: the rest selects more, and is authorized as
/// such.
///
/// Upstream: util.ResourceAttributesFrom, util.BuildEvaluationError
fn selector<T>(
    selector: Option<&Value>,
    name: &str,
    parse: fn(&str) -> Option<Vec<T>>,
    read: fn(&Value) -> Option<T>,
) -> (Vec<T>, Option<String>) {
    let Some(selector) = selector else { return (Vec::new(), None) };

    let requirements = selector.get("requirements").and_then(Value::as_list).filter(|list| !list.is_empty());
    let (found, is_complete) = match (requirements, selector.text_at(&["rawSelector"])) {
        (Some(requirements), _) => {
            let found: Vec<T> = requirements.iter().filter_map(read).collect();
            let is_complete = found.len() == requirements.len();
            (found, is_complete)
        }
        (None, "") => (Vec::new(), true),
        (None, raw) => match parse(raw) {
            Some(found) => (found, true),
            None => (Vec::new(), false),
        },
    };

    if is_complete {
        return (found, None);
    }

    let partially = if found.is_empty() { "" } else { "partially " };
    (found, Some(format!("spec.resourceAttributes.{name} {partially}ignored due to parse error")))
}

fn raw_fields(text: &str) -> Option<Vec<FieldRequirement>> {
    let selector = FieldSelector::parse(text).ok()?;
    Some(selector.requirements().to_vec())
}

fn raw_labels(text: &str) -> Option<Vec<LabelRequirement>> {
    let selector = LabelSelector::parse(text).ok()?;
    Some(selector.requirements().to_vec())
}

/// Upstream: util.fieldSelectorAsSelector
fn field(requirement: &Value) -> Option<FieldRequirement> {
    let values = requirement.get("values").and_then(Value::as_list)?;
    let [value] = &values[..] else { return None };
    let negated = match requirement.text_at(&["operator"]) {
        "In" => false,
        "NotIn" => true,
        _ => return None,
    };

    Some(FieldRequirement {
        field: requirement.text_at(&["key"]).into(),
        negated,
        value: value.as_str().unwrap_or_default().into(),
    })
}

/// Upstream: util.labelSelectorAsSelector
fn label(requirement: &Value) -> Option<LabelRequirement> {
    let operator = match requirement.text_at(&["operator"]) {
        "In" => LabelOperator::In,
        "NotIn" => LabelOperator::NotIn,
        "Exists" => LabelOperator::Exists,
        "DoesNotExist" => LabelOperator::DoesNotExist,
        _ => return None,
    };

    let values: Vec<Str> = requirement.texts_at(&["values"]).map(Str::from).collect();
    LabelRequirement::new(requirement.text_at(&["key"]), operator, values).ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_schema::yaml;

    #[test]
    fn invalid_selectors_are_ignored_and_reported() {
        let user = User::default();
        let of = |selector: &str| {
            let text = format!("{{resourceAttributes: {{resource: pods, {selector}}}}}");
            let spec = yaml::parse(text.as_bytes()).unwrap().value;
            let (attributes, errors) = attributes(&user, &spec);
            (attributes.field_selector.len(), attributes.label_selector.len(), errors)
        };
        assert_eq!(
            of("fieldSelector: {rawSelector: 'a=b,c!=d'}, labelSelector: {rawSelector: e}"),
            (2, 1, vec![])
        );

        let ignored = "spec.resourceAttributes.labelSelector ignored due to parse error".to_owned();
        assert_eq!(of("labelSelector: {rawSelector: 'a in'}"), (0, 0, vec![ignored]));

        let partially =
            "spec.resourceAttributes.fieldSelector partially ignored due to parse error".to_owned();
        let requirements = "{key: a, operator: In, values: [b]}, {key: a, operator: Like, values: [b]}";
        assert_eq!(
            of(&format!("fieldSelector: {{requirements: [{requirements}]}}")),
            (1, 0, vec![partially])
        );
    }

    #[test]
    fn paths_are_no_resources() {
        let user = User::default();
        let spec = "{nonResourceAttributes: {path: /x, verb: get}}";
        let spec = yaml::parse(spec.as_bytes()).unwrap().value;
        let (attributes, _) = attributes(&user, &spec);
        assert_eq!((attributes.is_resource, attributes.path, attributes.verb), (false, "/x", "get"));
    }
}
