//! PodNodeSelector: gives pods the node selector of their namespace, and limits which ones they may have.

use crate::configuration_file::{PluginSettings, SettingsError};
use crate::plugins::namespace_lifecycle::namespace_of;
use crate::{Attributes, Lister, Mutates, Rejection, Validates};
use pintle_catalog::fields::set_at;
use pintle_meta::{Map, Object, Status, Str, Value, names};
use std::collections::HashMap;

const ANNOTATION: &str = "scheduler.alpha.kubernetes.io/node-selector";
/// Key of the settings.
const SETTINGS: &str = "podNodeSelectorPluginConfig";
/// Key of the selector for namespaces without the annotation.
const CLUSTER_DEFAULT: &str = "clusterDefaultNodeSelector";

/// Upstream: podnodeselector.Plugin
#[derive(Debug)]
pub(crate) struct PodNodeSelector {
    /// Labels that pods may select, by namespace; and [`CLUSTER_DEFAULT`].
    configured: HashMap<Str, Map>,
}

/// Invalid node selector in the settings, or in the annotation of a namespace.
#[derive(Debug, thiserror::Error)]
pub(crate) enum SelectorError {
    #[error("must be a text such as a=b,c=d")]
    NoText,
    /// Go prints the parts between the equals signs.
    #[error("invalid selector: [{}]", .0.replace('=', " "))]
    NoPair(String),
    #[error("invalid selector {label:?}: {why}")]
    Label { label: String, why: String },
}

impl PodNodeSelector {
    /// Upstream: podnodeselector.readConfig
    pub(crate) fn new(settings: &PluginSettings<'_>) -> Result<PodNodeSelector, SettingsError> {
        let mut configured = HashMap::new();
        for (key, selector) in settings.unversioned_of_all_documents(SETTINGS)?.iter() {
            if key != CLUSTER_DEFAULT && !names::name_is_dns_label(key, false).is_empty() {
                return Err(SettingsError::no_effect(format!(
                    "{SETTINGS}.{key} is neither {CLUSTER_DEFAULT} nor the name of a namespace"
                )));
            }

            let parsed = match selector {
                Value::Null => Ok(Map::new()),
                Value::String(text) => labels(text),
                _ => Err(SelectorError::NoText),
            };
            let selector = parsed.map_err(|error| SettingsError::NodeSelector { key: key.clone(), error })?;
            configured.insert(key.clone(), selector);
        }
        Ok(PodNodeSelector { configured })
    }

    /// Checks the selector of the pod. Returns it merged with that of the namespace if `merges`.
    fn checked(
        &self,
        attributes: &Attributes<'_>,
        pod: &Value,
        lister: &dyn Lister,
        merges: bool,
    ) -> Result<Map, Rejection> {
        let forbid = |why: &str| Rejection::from(Status::forbidden(&attributes.resource, pod.name(), why));
        let namespace = namespace_of(attributes, lister)?;
        let of_namespace = match namespace.at(&["metadata", "annotations", ANNOTATION]) {
            Some(text) => {
                let parsed = labels(text.as_str().unwrap_or_default());
                parsed.map_err(|error| Status::unclassified(error.to_string()))?
            }
            None => self.configured.get(CLUSTER_DEFAULT).cloned().unwrap_or_default(),
        };

        let mut selector = pod["spec"]["nodeSelector"].as_map().cloned().unwrap_or_default();
        for (key, value) in of_namespace.iter() {
            match selector.get(key) {
                Some(of_pod) if of_pod != value => {
                    return Err(forbid(
                        "pod node label selector conflicts with its namespace node label selector",
                    ));
                }
                None if merges => {
                    selector.insert(key.clone(), value.clone());
                }
                _ => {}
            }
        }

        let allowed = self.configured.get(attributes.namespace).filter(|allowed| !allowed.is_empty());
        let is_beyond = |allowed: &Map| selector.iter().any(|(key, value)| allowed.get(key) != Some(value));
        if allowed.is_some_and(is_beyond) {
            return Err(forbid("pod node label selector labels conflict with its namespace whitelist"));
        }

        selector.sort();
        Ok(selector)
    }
}

impl Mutates for PodNodeSelector {
    fn mutate(
        &self,
        attributes: &Attributes<'_>,
        pod: &mut Value,
        lister: &dyn Lister,
    ) -> Result<(), Rejection> {
        if attributes.creates_object() {
            let selector = self.checked(attributes, pod, lister, true)?;
            set_at(attributes.schema, pod, &["spec", "nodeSelector"], selector);
        }
        Ok(())
    }
}

impl Validates for PodNodeSelector {
    fn validate(
        &self,
        attributes: &Attributes<'_>,
        pod: &Value,
        lister: &dyn Lister,
    ) -> Result<(), Rejection> {
        if attributes.creates_object() {
            self.checked(attributes, pod, lister, false)?;
        }
        Ok(())
    }
}

/// Parses `a=b,c=d`. Upstream: labels.ConvertSelectorToLabelsMap
fn labels(text: &str) -> Result<Map, SelectorError> {
    let mut labels = Map::new();
    if text.is_empty() {
        return Ok(labels);
    }

    for label in text.split(',') {
        let parts: Vec<&str> = label.split('=').collect();
        let [key, value] = parts[..] else { return Err(SelectorError::NoPair(label.to_owned())) };
        let key = key.trim();
        let value = value.trim();

        if let Some(why) = names::qualified_name(key).into_iter().chain(names::label_value(value)).next() {
            return Err(SelectorError::Label { label: label.to_owned(), why });
        }
        labels.insert(key, value);
    }
    Ok(labels)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::started;

    #[test]
    fn all_documents_are_read_whatever_the_case_of_their_key() {
        let text = "---\n# licence\n---\npodNodeSelectorPluginConfig: {a: zone=a}\n\
                    ---\nPodNodeSelectorPluginConfig: {b: zone=b, c: null}\n";
        let configured = started(text, PodNodeSelector::new).unwrap().configured;
        for (namespace, selector) in [("a", "zone=a"), ("b", "zone=b"), ("c", "")] {
            assert_eq!(configured[namespace], labels(selector).unwrap());
        }

        let again = format!("{text}---\npodNodeSelectorPluginConfig: {{a: zone=c}}");
        assert!(started(&again, PodNodeSelector::new).unwrap_err().to_string().contains("a is set twice"));
    }
}
