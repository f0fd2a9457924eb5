//! Match conditions: CEL expressions that decide which requests a webhook gets.

use super::review;
use crate::authorization::Attributes;
use metrics::{counter, histogram};
use pintle_cel::{
    CALL_COST_MAX, CompileError, DeclaredKind, DeclaredObject, DeclaredType, Environment, Program, Type, Val,
};
use pintle_meta::Value;
use pintle_meta::field::aggregate;
use std::sync::{Arc, LazyLock};
use std::time::Duration;
use tokio::time::Instant;

/// String fields of `resourceAttributes`.
const RESOURCE_FIELDS: [&str; 7] =
    ["namespace", "verb", "group", "version", "resource", "subresource", "name"];

/// Environment with the variable `request`, the `spec` of a SubjectAccessReview.
static ENVIRONMENT: LazyLock<Environment> =
    LazyLock::new(|| Environment::kubernetes().with_variable("request", request_type().ty()));

/// Expression that is no valid match condition.
#[derive(Debug, thiserror::Error)]
pub(in crate::authorization) enum InvalidCondition {
    #[error("compilation failed: {0}")]
    Compile(#[from] CompileError),
    #[error("must evaluate to bool but got {0}")]
    NotBool(String),
}

/// Messages of all conditions whose evaluation failed.
#[derive(Debug, thiserror::Error)]
#[error("{}", aggregate(.0))]
pub(super) struct FailedConditions(Vec<String>);

pub(in crate::authorization) fn compile(text: &str) -> Result<Arc<Program>, InvalidCondition> {
    let program = ENVIRONMENT.compile(text)?;
    match program.ty() {
        Type::Bool => Ok(Arc::new(program)),
        other => Err(InvalidCondition::NotBool(other.to_string())),
    }
}

/// Whether a webhook gets a request. One condition that is false outweighs others that fail.
///
/// Upstream: cel.CELMatcher.Eval
pub(super) fn matches(
    conditions: &[Arc<Program>],
    attributes: &Attributes<'_>,
    webhook: &str,
) -> Result<bool, FailedConditions> {
    if conditions.is_empty() {
        return Ok(true);
    }

    let start = Instant::now();
    let mut errors = Vec::new();
    let is_excluded = any_is_false(conditions, &request(attributes), &mut errors);
    record_match_conditions(webhook, start.elapsed(), is_excluded, !errors.is_empty());

    if is_excluded {
        return Ok(false);
    }
    if errors.is_empty() { Ok(true) } else { Err(FailedConditions(errors)) }
}

/// Evaluates the conditions until one is false. Adds the failures before it to `errors`.
fn any_is_false(conditions: &[Arc<Program>], request: &Value, errors: &mut Vec<String>) -> bool {
    for condition in conditions {
        let variables = [("request", Val::from_json(request))];
        let mut budget = CALL_COST_MAX;

        match condition.evaluate(&variables, &mut budget) {
            Ok(value) if value.as_bool() == Some(false) => return true,
            Ok(_) => {}
            Err(error) => {
                let text = condition.text();
                errors.push(format!("cel evaluation error: expression '{text}' resulted in error: {error}"));
            }
        }
    }
    false
}

/// Upstream: cel.buildRequestType
fn request_type() -> DeclaredType {
    let text = || DeclaredType::from(DeclaredKind::String);
    let list = |item: DeclaredType| DeclaredType::from(DeclaredKind::List(item.into(), Default::default()));
    let object = |name: &str, texts: &[&str], others: Vec<(&str, DeclaredType)>| {
        let texts = texts.iter().map(|name| (*name, text()));
        let fields = texts.chain(others).map(|(name, ty)| (name.into(), ty));
        DeclaredType::from(DeclaredKind::Object(DeclaredObject::new(name, fields).into()))
    };

    let requirement =
        || object("kubernetes.SelectorRequirement", &["key", "operator"], vec![("values", list(text()))]);
    let selector = |name: &str| object(name, &["rawSelector"], vec![("requirements", list(requirement()))]);

    let resource = object(
        "kubernetes.ResourceAttributes",
        &RESOURCE_FIELDS,
        vec![
            ("fieldSelector", selector("kubernetes.FieldSelectorAttributes")),
            ("labelSelector", selector("kubernetes.LabelSelectorAttributes")),
        ],
    );
    let non_resource = object("kubernetes.NonResourceAttributes", &["path", "verb"], Vec::new());

    object(
        "kubernetes.SubjectAccessReviewSpec",
        &["user", "uid"],
        vec![
            ("resourceAttributes", resource),
            ("nonResourceAttributes", non_resource),
            ("groups", list(text())),
            ("extra", DeclaredKind::Map(list(text()).into()).into()),
        ],
    )
}

/// `spec` of the review with the empty texts and lists that the review omits, so that conditions need not
/// check whether they are set.
///
/// Upstream: cel.convertObjectToUnstructured
fn request(attributes: &Attributes<'_>) -> Value {
    let empty_list = || std::iter::empty::<Value>().collect::<Value>();
    let mut spec = review::spec(attributes, "v1");
    set_default(&mut spec, "user", "".into());
    set_default(&mut spec, "uid", "".into());
    set_default(&mut spec, "groups", empty_list());
    set_default(&mut spec, "extra", Value::map());

    if let Some(path) = member(&mut spec, "nonResourceAttributes") {
        set_default(path, "path", "".into());
        set_default(path, "verb", "".into());
    }

    if let Some(resource) = member(&mut spec, "resourceAttributes") {
        for name in RESOURCE_FIELDS {
            set_default(resource, name, "".into());
        }

        // Each requirement of a field selector has a value.
        let requirements =
            member(resource, "labelSelector").and_then(|selector| member(selector, "requirements"));
        if let Some(requirements) = requirements {
            let complete = |requirement: &Value| {
                let mut requirement = requirement.clone();
                set_default(&mut requirement, "values", empty_list());
                requirement
            };
            *requirements = requirements.items_at(&[]).iter().map(complete).collect();
        }
    }
    spec
}

fn member<'a>(object: &'a mut Value, name: &str) -> Option<&'a mut Value> {
    object.as_map_mut()?.get_mut(name)
}

fn set_default(object: &mut Value, name: &'static str, value: Value) {
    if let Some(map) = object.as_map_mut()
        && !map.contains_key(name)
    {
        map.insert(name, value);
    }
}

/// Records that the conditions of a webhook were evaluated for a request.
///
/// Upstream: cel.matcherMetrics
fn record_match_conditions(webhook: &str, duration: Duration, is_excluded: bool, has_failed: bool) {
    let labels = [("type", "Webhook".to_owned()), ("name", webhook.to_owned())];
    histogram!("apiserver_authorization_match_condition_evaluation_seconds", &labels).record(duration);

    if is_excluded {
        counter!("apiserver_authorization_match_condition_exclusions_total", &labels).increment(1);
    }
    if has_failed {
        counter!("apiserver_authorization_match_condition_evaluation_errors_total", &labels).increment(1);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_context::RequestInfo;
    use pintle_identity::User;

    fn check(conditions: &[&str], attributes: &Attributes<'_>) -> Result<bool, String> {
        let conditions: Vec<_> = conditions.iter().map(|text| compile(text).unwrap()).collect();
        matches(&conditions, attributes, "test").map_err(|error| error.to_string())
    }

    #[test]
    fn all_conditions_must_be_true() {
        let user = User { name: "jane".to_owned(), groups: vec!["dev".to_owned()], ..User::default() };
        let pods = Attributes { namespace: "shop", ..Attributes::of_resource(&user, "get", "", "pods") };
        let failing = "request.extra['a'] == ['b']";

        for (conditions, expected) in [
            (&[][..], Ok(true)),
            (
                &["has(request.resourceAttributes)", "request.resourceAttributes.namespace == 'shop'"],
                Ok(true),
            ),
            (
                &["request.resourceAttributes.name == '' && request.uid == ''", "'dev' in request.groups"],
                Ok(true),
            ),
            (&["'dev' in request.groups", "request.user == 'joe'"], Ok(false)),
            (&["has(request.nonResourceAttributes)"], Ok(false)),
            (&[failing, "false"], Ok(false)),
            (
                &[failing, "true"],
                Err(format!(
                    "cel evaluation error: expression '{failing}' resulted in error: no such key: a"
                )),
            ),
        ] {
            assert_eq!(check(conditions, &pods), expected, "{conditions:?}");
        }

        let path = Attributes { is_resource: false, path: "/metrics", ..pods };
        assert_eq!(check(&["request.nonResourceAttributes.path.startsWith('/m')"], &path), Ok(true));
    }

    #[test]
    fn requirements_have_all_fields() {
        let user = User::default();
        let info = RequestInfo {
            is_resource: true,
            label_selector: "a,!b,c=".into(),
            field_selector: "d=".into(),
            ..RequestInfo::default()
        };

        let conditions = [
            "request.resourceAttributes.labelSelector.requirements.map(r, r.values) == [[], [], ['']]",
            "request.resourceAttributes.fieldSelector.requirements.map(r, r.values) == [['']]",
            "!has(request.resourceAttributes.labelSelector.rawSelector)",
        ];
        assert_eq!(check(&conditions, &Attributes::of_request(&user, &info)), Ok(true));
    }

    #[test]
    fn invalid_conditions_are_errors() {
        let error = compile("request.user").unwrap_err().to_string();
        assert_eq!(error, "must evaluate to bool but got string");

        let error = compile("request.name == 'a'").unwrap_err().to_string();
        assert!(
            error.starts_with("compilation failed: ERROR: <input>:1:8: undefined field 'name'"),
            "{error}"
        );
    }
}
