//! DefaultTolerationSeconds: lets pods tolerate the taints `not-ready` and `unreachable` for a limited time,
//! so that they are not evicted at once.

use super::TOLERATIONS;
use crate::{Attributes, Lister, Mutates, Rejection};
use pintle_catalog::fields::set_at;
use pintle_config::AdmissionConfig;
use pintle_meta::Value;

/// Taint effect that evicts pods.
const NO_EXECUTE: &str = "NoExecute";

/// Upstream: defaulttolerationseconds.Plugin
#[derive(Debug)]
pub(crate) struct DefaultTolerationSeconds {
    tolerations: [Value; 2],
}

impl DefaultTolerationSeconds {
    pub(crate) fn new(config: &AdmissionConfig) -> DefaultTolerationSeconds {
        let toleration = |key: &str, seconds: i64| {
            Value::from([
                ("key", key.into()),
                ("operator", "Exists".into()),
                ("effect", NO_EXECUTE.into()),
                ("tolerationSeconds", seconds.into()),
            ])
        };

        let tolerations = [
            toleration("node.kubernetes.io/not-ready", config.not_ready_toleration_seconds),
            toleration("node.kubernetes.io/unreachable", config.unreachable_toleration_seconds),
        ];
        DefaultTolerationSeconds { tolerations }
    }
}

impl Mutates for DefaultTolerationSeconds {
    fn mutate(&self, attributes: &Attributes<'_>, pod: &mut Value, _: &dyn Lister) -> Result<(), Rejection> {
        if !attributes.writes_object() {
            return Ok(());
        }

        let present = pod.items_at(&TOLERATIONS);
        let mut missing = Vec::new();
        for default in &self.tolerations {
            let taint = default.text_at(&["key"]);
            if !present.iter().any(|toleration| covers(toleration, taint)) {
                missing.push(default.clone());
            }
        }

        if !missing.is_empty() {
            let all: Value = present.iter().cloned().chain(missing).collect();
            set_at(attributes.schema, pod, &TOLERATIONS, all);
        }
        Ok(())
    }
}

fn covers(toleration: &Value, taint: &str) -> bool {
    let accepts = |member: &str, wanted: &str| {
        let text = toleration.text_at(&[member]);
        text.is_empty() || text == wanted
    };
    accepts("key", taint) && accepts("effect", NO_EXECUTE)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{FakeLister, TestRequest, json};

    #[test]
    fn missing_tolerations_are_added_with_default_seconds() {
        let config = AdmissionConfig { not_ready_toleration_seconds: 5, ..AdmissionConfig::default() };
        let plugin = DefaultTolerationSeconds::new(&config);

        let unreachable = "node.kubernetes.io/unreachable";
        let short = json!({"key": unreachable, "operator": "Exists", "tolerationSeconds": 7});
        for (tolerations, wanted) in [
            (json!([]), "not-ready:5 unreachable:300"),
            (json!([{"operator": "Exists"}]), ":0"),
            (json!([{"operator": "Exists", "effect": "NoSchedule"}]), ":0 not-ready:5 unreachable:300"),
            (json!([short]), "unreachable:7 not-ready:5"),
        ] {
            let request = TestRequest::pod(&json!({"tolerations": tolerations}));
            let pod = request.mutated(&plugin, &FakeLister::default()).unwrap();

            let text = |toleration: &Value| {
                let seconds = toleration["tolerationSeconds"].as_int().unwrap_or_default();
                format!(
                    "{}:{seconds}",
                    toleration.text_at(&["key"]).trim_start_matches("node.kubernetes.io/")
                )
            };
            let present: Vec<String> = pod.items_at(&TOLERATIONS).iter().map(text).collect();
            assert_eq!(present.join(" "), wanted);
        }
    }
}
