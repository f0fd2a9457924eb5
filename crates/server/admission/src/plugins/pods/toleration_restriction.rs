//! PodTolerationRestriction: gives pods the default tolerations of their namespace, and limits which ones
//! they may have.

use super::{TOLERATIONS, tolerations};
use crate::configuration_file::{PluginSettings, SettingsError};
use crate::plugins::namespace_lifecycle::namespace_of;
use crate::{Attributes, Lister, Mutates, Rejection, Validates};
use pintle_catalog::fields::{canonical_names, definition, set_at};
use pintle_catalog::quality_of_service;
use pintle_config::ConfigurationKind;
use pintle_meta::value::{ParseError, parse};
use pintle_meta::{Status, Value};
use pintle_schema::decode::{self, DecodeError};

const KIND: ConfigurationKind = ConfigurationKind {
    group: "podtolerationrestriction.admission.k8s.io",
    versions: &["v1alpha1"],
    kind: "Configuration",
};
const TOLERATION: &str = "io.k8s.api.core.v1.Toleration";
const DEFAULTS: &str = "scheduler.alpha.kubernetes.io/defaultTolerations";
const ALLOWED: &str = "scheduler.alpha.kubernetes.io/tolerationsWhitelist";

/// The lists for namespaces that have no annotations.
#[derive(Debug)]
pub(crate) struct PodTolerationRestriction {
    defaults: Vec<Value>,
    allowed: Vec<Value>,
}

/// Invalid list of tolerations in the settings, or in the annotation of a namespace.
#[derive(Debug, thiserror::Error)]
pub(crate) enum TolerationsError {
    #[error(transparent)]
    Json(#[from] ParseError),
    #[error("must be a list of tolerations")]
    NoList,
    #[error(transparent)]
    Item(#[from] DecodeError),
}

impl PodTolerationRestriction {
    pub(crate) fn new(settings: &PluginSettings<'_>) -> Result<PodTolerationRestriction, SettingsError> {
        let configuration = settings.decode_with_metadata(KIND, "PodTolerationRestrictionConfiguration")?;

        let read = |field: &'static str| {
            let mut unknown = Vec::new();
            let tolerations = decoded(&configuration[field], &mut unknown)
                .map_err(|error| SettingsError::Tolerations { field, error })?;
            match unknown.first() {
                Some(error) => Err(SettingsError::no_effect(format!("toleration in {field}: {error}"))),
                None => Ok(tolerations),
            }
        };
        Ok(PodTolerationRestriction { defaults: read("default")?, allowed: read("whitelist")? })
    }
}

impl Mutates for PodTolerationRestriction {
    fn mutate(
        &self,
        attributes: &Attributes<'_>,
        pod: &mut Value,
        lister: &dyn Lister,
    ) -> Result<(), Rejection> {
        if !attributes.writes_object() {
            return Ok(());
        }

        let mut added = Vec::new();
        if attributes.is_create() {
            added = of_namespace(attributes, lister, DEFAULTS)?.unwrap_or_else(|| self.defaults.clone());
        }
        if quality_of_service(pod, attributes.gates) != "BestEffort" {
            added.push(tolerations::of_no_schedule("node.kubernetes.io/memory-pressure"));
        }

        if !added.is_empty() {
            let merged = tolerations::merged(pod.items_at(&TOLERATIONS), &added);
            set_at(attributes.schema, pod, &TOLERATIONS, merged);
        }
        self.validate(attributes, pod, lister)
    }
}

impl Validates for PodTolerationRestriction {
    fn validate(
        &self,
        attributes: &Attributes<'_>,
        pod: &Value,
        lister: &dyn Lister,
    ) -> Result<(), Rejection> {
        let present = pod.items_at(&TOLERATIONS);
        if !attributes.writes_object() || present.is_empty() {
            return Ok(());
        }

        let annotated = of_namespace(attributes, lister, ALLOWED)?;
        let allowed = annotated.as_ref().unwrap_or(&self.allowed);
        let is_allowed = |toleration| allowed.iter().any(|wide| tolerations::includes(wide, toleration));
        if allowed.is_empty() || present.iter().all(is_allowed) {
            return Ok(());
        }

        let scope = if annotated.is_some() { "namespace" } else { "cluster" };
        let why = format!(
            "pod tolerations (possibly merged with namespace default tolerations) conflict with its {scope} \
             whitelist"
        );
        Err(Status::unclassified(why).into())
    }
}

/// Tolerations in an annotation of the namespace, if it has the annotation.
fn of_namespace(
    attributes: &Attributes<'_>,
    lister: &dyn Lister,
    key: &str,
) -> Result<Option<Vec<Value>>, Rejection> {
    let namespace = namespace_of(attributes, lister)?;
    let Some(text) = namespace.at(&["metadata", "annotations", key]).and_then(Value::as_str) else {
        return Ok(None);
    };

    match of_annotation(text) {
        Ok(tolerations) => Ok(Some(tolerations)),
        Err(error) => Err(Status::unclassified(format!("annotation {key} of the namespace: {error}")).into()),
    }
}

/// Unlike in the settings, names of fields may have any case. Without its key, a toleration would match all
/// taints.
///
/// Upstream: podtolerationrestriction.extractNSTolerations
fn of_annotation(text: &str) -> Result<Vec<Value>, TolerationsError> {
    if text.is_empty() {
        return Ok(Vec::new());
    }

    let mut list = parse(text.as_bytes())?;
    if let Value::List(items) = &mut list {
        list = items.take().map(|item| canonical_names(item, definition(TOLERATION))).collect();
    }
    decoded(&list, &mut Vec::new())
}

/// Decodes a list of tolerations, and adds the errors about unknown fields to `unknown`.
fn decoded(list: &Value, unknown: &mut Vec<String>) -> Result<Vec<Value>, TolerationsError> {
    if !matches!(list, Value::List(_) | Value::Null) {
        return Err(TolerationsError::NoList);
    }

    let schema = definition(TOLERATION);
    let mut tolerations = Vec::new();
    for item in list.items_at(&[]) {
        let decoded = decode::value(item.clone(), schema)?;
        unknown.extend(decoded.strict);
        tolerations.push(decoded.value);
    }
    Ok(tolerations)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::WatchedResource;
    use crate::testing::{FakeLister, TestRequest, json};

    #[test]
    fn fields_in_annotations_may_have_any_case() {
        let allowed = r#"[{"Key":"a","operator":"Exists"},{"KEY":"b","Operator":"Exists"}]"#;
        let namespace = json!({"metadata": {"name": "ns", "annotations": {ALLOWED: allowed}}});
        let lister = FakeLister::default().with(WatchedResource::Namespaces, &namespace);
        let plugin = PodTolerationRestriction { defaults: Vec::new(), allowed: Vec::new() };

        for (key, is_allowed) in [("a", true), ("b", true), ("c", false)] {
            let request = TestRequest::pod(&json!({"tolerations": [{"key": key, "operator": "Exists"}]}));
            let result = request.validated(&plugin, &lister);
            assert_eq!(result.is_ok(), is_allowed, "{key}: {result:?}");
        }
    }
}
